#pragma once
#include "base/ranges.h"
#include "guest/core/config.h"
#include "storage/volume/volume.h"

/*
 * Twin snapshots. A synchronous job writes blocks, so its target cannot receive the source's
 * snapshots: it takes its own at the same point of the stream. The storage gives that one another
 * ID, so the target records whose twin it is, in /var/lib/quorate/twins/VMID.json. A twin that was
 * taken while the VM ran may differ in the ranges that were written meanwhile; the record has them.
 */

/* In the place of a base, if the two volumes share none: all blocks are compared. No snapshot can
 * have this name. */
#define TWINS_NO_BASE "@"

enum { TWINS_RANGES_MAX = 250000 }; /* so many fit into a message */

/* The names of two snapshots that exist only during a resynchronization. (transfer full) */
char *twins_undo_name(const char *job); /* of the replica before it */
char *twins_scan_name(const char *job); /* of the source, to find its changes */

/** twins_chain: (transfer full): the snapshots of @volid with their `twin`, without those two.
 *  @config: (nullable): only points, and the snapshots that it has */
GPtrArray *twins_chain(StorageSet *set, uint32_t vmid, const char *volid, const GuestConfig *config,
                       GError **error);

/** twins_assign: sets `twin` and `is_received` in @chain, whose snapshots @volid has or had. */
void twins_assign(uint32_t vmid, const char *volid, GPtrArray *chain);

/** twins_set_received: of the snapshots of @volid, runs have brought @snapshots to this node. */
void twins_set_received(uint32_t vmid, const char *volid, const GPtrArray *snapshots);

/** twins_add: the snapshot @name of @volid equals the one with the ID @twin outside of @uncertain
 *  (nullable). The caller has the replica lock. */
bool twins_add(StorageSet *set, uint32_t vmid, const char *volid, const char *name,
               const char *twin, const GArray *uncertain, GError **error);
void twins_forget(uint32_t vmid);

/* A stream keeps the IDs of snapshots, so the records of a volume migrate with it. */
/** twins_export: (transfer full) (nullable): NULL if it has none, or they exceed @max_bytes */
JsonObject *twins_export(uint32_t vmid, const char *volid, size_t max_bytes);
bool twins_import(uint32_t vmid, const char *volid, JsonObject *records, GError **error);

/** twins_changes: (transfer full): where the snapshot @name may differ from the content that @base
 *  shares with its twin, as the members "written" and "holes" (storage/volume/changes.h). */
JsonObject *twins_changes(StorageSet *set, uint32_t vmid, const char *volid, const char *base,
                          const char *name, GError **error);

/** twins_candidates: (transfer full): where two volumes may differ, by their twins_changes(). */
GArray *twins_candidates(JsonObject *ours, JsonObject *theirs, GError **error);
