#pragma once
#include "cfs/client/client.h"
#include "ha/core/model/env.h"

/*
 * What the managers look at in the cluster filesystem, kept current by watching: files of ha/, each
 * node's options, lrm_status and guest configurations, datacenter.cfg, corosync.conf, run records,
 * leases, members, quorum. All of it committed (safety.md S13). Never waits.
 */
typedef struct HaMirror HaMirror;

typedef struct {
    char *text;
    uint64_t version;
    gpointer derived; /* what a reader made of the text; NULL: nothing yet */
    GDestroyNotify derived_free;
} HaFile;

/** ha_file_derive: keeps @derived (transfer full) with this version of the file. */
void ha_file_derive(const HaFile *file, gpointer derived, GDestroyNotify free_func);

/** HaMirrorNews: everything that was asked for is here. @differs: and something of it is not what
 * it was last time; else only ha_mirror_sequence() is newer */
typedef void (*HaMirrorNews)(bool differs, gpointer data);

/** ha_mirror_new: @client is borrowed and must outlive the mirror; call ha_mirror_connected() and
 *  ha_mirror_lost() from its callbacks. */
HaMirror *ha_mirror_new(CfsClient *client, HaMirrorNews news, gpointer data);
void ha_mirror_free(HaMirror *mirror);
void ha_mirror_connected(HaMirror *mirror);
void ha_mirror_lost(HaMirror *mirror);

/** ha_mirror_settled: nothing asked for is under way, and everything was read at least once since
 *  the connection was made. */
bool ha_mirror_settled(const HaMirror *mirror);

bool ha_mirror_alive(const HaMirror *mirror); /* connected, and was settled since */

/** ha_mirror_sequence: of the newest committed update that was told. */
uint64_t ha_mirror_sequence(const HaMirror *mirror);

/** ha_mirror_only_edits: in the last news, nothing but VM files and ha/resources.cfg differed */
bool ha_mirror_only_edits(const HaMirror *mirror);

#define HA_MIRROR_RECORDS ":records"
#define HA_MIRROR_MEMBERS ":members" /* or the quorum */
/** ha_mirror_take_changes: Returns: (transfer full): a set of what has changed since the last call:
 *  paths, "NODE KEY" of status keys, and the two names above. NULL at the first call. */
GHashTable *ha_mirror_take_changes(HaMirror *mirror);

/* All borrowed, valid until the main loop runs again; NULL if there is none. */
const HaFile *ha_mirror_file(const HaMirror *mirror, const char *path);
GPtrArray *ha_mirror_paths(const HaMirror *mirror);  /* (transfer container) sorted */
GHashTable *ha_mirror_files(const HaMirror *mirror); /* path -> HaFile */
bool ha_is_guest_path(const char *path);             /* nodes/NODE/qemu-server/VMID.conf, or lxc/ */
/* Why a node takes no lease, told by its quorate-lrmd; empty: it does. */
#define HA_REFUSAL_KEY "ha-refusal"
/* "SECONDS BOOT": for how long a node may be cut off (ha/planned_outage.h). */
#define HA_PLANNED_OUTAGE_KEY "planned-outage"
/* What a node has copies of, told by its quorate-schedd: {VMID: {time, max_loss, doubt}}. */
#define HA_COPIES_KEY "replica"

/** ha_mirror_figures: status key @key of @node, as quorate-schedd told it; of "storage" only the
 * ids of those that are lost, blanks between; of "halted" only its disk faults; %NULL: none */
const char *ha_mirror_figures(const HaMirror *mirror, const char *node, const char *key);
JsonArray *ha_mirror_records(const HaMirror *mirror);
GPtrArray *ha_mirror_lease_names(const HaMirror *mirror); /* (transfer container) sorted */
JsonObject *ha_mirror_lease(const HaMirror *mirror, const char *name);
JsonObject *ha_mirror_members(const HaMirror *mirror); /* as .members */
/* The record of a node's last fence run: node, boot, manager, deadline, state. */
JsonObject *ha_mirror_off(const HaMirror *mirror, const char *node);
JsonArray *ha_mirror_offs(const HaMirror *mirror);
const char *ha_mirror_boot(const HaMirror *mirror, const char *node); /* that it acted under last */
bool ha_mirror_online(const HaMirror *mirror, const char *node);
bool ha_mirror_quorate(const HaMirror *mirror);
bool ha_mirror_grace(const HaMirror *mirror);                    /* S59 */
bool ha_mirror_awaits(const HaMirror *mirror, const char *node); /* since an outage */
uint64_t ha_mirror_lineage(const HaMirror *mirror);
bool ha_mirror_witness(const HaMirror *mirror);                    /* one is in force */
int ha_mirror_commit_ms(const HaMirror *mirror, const char *node); /* 0: less than a second */

/** ha_mirror_look: asks for members, quorum and leases now, without waiting for the next look. */
void ha_mirror_look(HaMirror *mirror);

/** ha_mirror_catch_up: there will be news, even if nothing differs, when all is here that this node
 * shows now. Returns: false: not connected, and no news will come of it */
bool ha_mirror_catch_up(HaMirror *mirror);

HaLeaseTimes ha_mirror_lease_times(JsonObject *lease); /* of a response to lease.get */
