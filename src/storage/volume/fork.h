#pragma once
#include "storage/storage.h"

/*
 * A fork is a second volume that shares its blocks with the first: a clone on ZFS, a thin snapshot
 * on LVM-thin. It takes no time, and space only for later writes. Unlike a template and its linked
 * clone, either volume can be written, renamed or freed without regard for the other.
 */

bool storage_can_fork(StorageSet *set, const char *volid);

/**
 * storage_fork:
 * @from: a volume that nothing writes to
 * @snapshot: (nullable): of @from, only on ZFS. NULL forks its present content.
 * @to: the ID of the new volume, on the same storage
 *
 * With @snapshot, that snapshot and all earlier ones move to @to and keep their IDs, so that @to
 * can receive increments. If @to exists, the call only completes an interrupted one.
 */
bool storage_fork(StorageSet *set, CfsClient *cfs, const char *from, const char *snapshot,
                  const char *to, GError **error);

/** storage_fork_shrink: discards all of @volid beyond @size_bytes, so it must not be a VM's disk.
 *  Errors: Q_ERROR_UNSUPPORTED on a storage without forks */
bool storage_fork_shrink(StorageSet *set, const char *volid, uint64_t size_bytes, GError **error);

/** storage_referenced_bytes: the data of a ZFS volume, including what it shares with its origin and
 *  what therefore is not in its used_bytes. 0 on other storages, and if it is unknown. */
uint64_t storage_referenced_bytes(StorageSet *set, const char *volid);

/** storage_fork_reclaim: @volid was set aside and is a VM's disk again. It gets back its
 *  reservation, and the snapshots that it has lost to forks which are now set aside themselves. */
bool storage_fork_reclaim(StorageSet *set, const char *volid, GError **error);
