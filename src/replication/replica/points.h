#pragma once
#include "guest/core/config.h"
#include "replication/core/replica.h"
#include "storage/volume/volume.h"

/* Snapshots of the disks of a guest that is copied: replication's own (points), and the guest's. */

typedef void (*PointsSay)(const char *line, gpointer data);

/** points_kind: (transfer full): what both nodes must say of @volid, whose image is at @path, for
 *  it to go as snapshots. NULL: it goes as blocks */
char *points_kind(StorageSet *set, const char *volid, const char *path);

/** points_remove: a failure only costs room, and is logged. Returns: it is gone */
bool points_remove(StorageSet *set, const char *volid, const char *snapshot);

/** points_release: the holds that an interrupted transfer may have left on @chain (nullable). */
void points_release(StorageSet *set, const char *volid, const GPtrArray *chain);

/** points_forget: removes those of @job from @volumes (element-type utf8) (nullable). */
void points_forget(StorageSet *set, GPtrArray *volumes, const char *job);

/** points_remove_unknown: the snapshots of @volid that @config does not have, or has only
 *  as a newer one with the same name. Nobody has it open. */
void points_remove_unknown(StorageSet *set, const GuestConfig *config, const char *volid);

/** points_warn_if_any: @volid is copied as blocks: says what that means if it has snapshots. */
void points_warn_if_any(const GuestConfig *config, const char *volid, PointsSay say, gpointer data);

/** points_warn_staying: says which disks of guest @vmid are copied without their snapshots. */
void points_warn_staying(CfsClient *cfs, uint32_t vmid, PointsSay say, gpointer data);

/** points_warn_missing: says which snapshots of @config @replica lacks. */
void points_warn_missing(StorageSet *set, const GuestConfig *config, const Replica *replica,
                         PointsSay say, gpointer data);
