#pragma once
#include "storage/config/set.h"
#include "storage/core/storage_cfg.h"

/*
 * The lock of one storage: a file of this node, and a cfs lease if it is shared. It covers the
 * choice of a name and metadata, never the copying of data.
 */
typedef struct StorageLock StorageLock;

#define STORAGE_LOCK_WAIT_MS 60000
enum { STORAGE_COMMAND_MS = 60000 }; /* how long a tool may make no progress (node/command.h) */

/** storage_lock: @cfs NULL: for this node alone.
 *  Errors: Q_ERROR_BUSY "… got lock request timeout", Q_ERROR_NO_QUORUM */
StorageLock *storage_lock(CfsClient *cfs, const QSection *section, int wait_ms, GError **error);

/** storage_lock_replica_space: a cluster lock, held from a check of the room for a new replica
 *  until its job exists. Errors: as storage_lock() */
StorageLock *storage_lock_replica_space(CfsClient *cfs, int wait_ms, GError **error);

/** storage_lock_volume: held while a volume is freed, renamed or attached (guest/volume/attach.h),
 * and taken before the lock of its storage. Errors: as storage_lock() */
StorageLock *storage_lock_volume(StorageSet *set, CfsClient *cfs, const char *volid, int wait_ms,
                                 GError **error);

/** storage_volume_lock_name: (transfer full): depends only on the volume's own name, so that two
 *  storages on one directory or pool use the same lock */
char *storage_volume_lock_name(const char *volid);

/** storage_lock_renew: if this thread holds the lock of a shared LVM storage or volume, makes sure
 *  that no other node gets it within STORAGE_COMMAND_MS. storage_command() calls it before each
 *  command. */
bool storage_lock_renew(GError **error);

void storage_unlock(StorageLock *lock);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(StorageLock, storage_unlock)
