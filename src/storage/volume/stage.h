#pragma once
#include "storage/core/snapshot.h"
#include "storage/plugins/stream.h"
#include "storage/storage.h"

/* More about the stage of a volume (volume.h): what it does to snapshots, and first transfers. */

/** storage_stage_mode: @base: (nullable) */
StorageStageMode storage_stage_mode(StorageSet *set, const char *volid, const char *base);

/** storage_stage_sweep: removes earlier stages that a hold or a clone no longer keeps. */
void storage_stage_sweep(StorageSet *set, const char *volid);

/** storage_stage_sweep_all: the same on all storages of this node that respond, also for volumes
 *  that get no more runs or no longer exist. */
void storage_stage_sweep_all(StorageSet *set);

/** storage_free_replica: as storage_free(). A ZFS volume with a snapshot that another tool holds or
 *  has cloned is renamed instead, and is removed by a later sweep. */
bool storage_free_replica(StorageSet *set, CfsClient *cfs, const char *volid, GError **error);

/*
 * A first transfer creates the volume. Its stage needs no storage_stage_begin(), and may be left
 * after an interruption for a later process to continue. It ends with a commit, a drop or
 * storage_free().
 */

/**
 * storage_first_snapshots:
 * @token: (out) (transfer full): for storage_send_rest(); "" if no stream is unfinished; NULL if
 *   the storage cannot resume a stream
 *
 * Returns: (transfer full) (element-type StorageSnapshot): those that are complete, oldest first
 */
GPtrArray *storage_first_snapshots(StorageSet *set, const char *volid, char **token,
                                   GError **error);

/** storage_first_receive: as storage_stage_receive(). */
bool storage_first_receive(StorageSet *set, const char *volid, const StorageStream *stream, int fd,
                           GError **error);

/** storage_first_file: (transfer full): the path of a file for the caller, which is removed with
 *  the stage. On btrfs and zfs-fuse it is on that storage. Its directory need not exist. */
char *storage_first_file(StorageSet *set, const char *volid, GError **error);

/** storage_send_rest: what the target with @token lacks of a storage_send() of @volid. */
bool storage_send_rest(StorageSet *set, const char *volid, const char *token, int fd,
                       GError **error);
