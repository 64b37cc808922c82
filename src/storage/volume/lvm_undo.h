#pragma once
#include "storage/storage.h"

/* A logical volume beside a disk on thick LVM, for the blocks that replication overwrites there.
 * It is named like a snapshot, so it is not listed as a disk, and is removed with the disk. */

/** lvm_undo_path: (transfer full) (nullable): NULL unless @volid is on thick LVM, which the other
 *  functions require. */
char *lvm_undo_path(StorageSet *set, const char *volid);

/** lvm_undo_reserve: creates or extends the volume to at least @bytes. */
bool lvm_undo_reserve(StorageSet *set, const char *volid, uint64_t bytes, GError **error);

/* Both succeed if the volume does not exist. */
bool lvm_undo_activate(StorageSet *set, const char *volid, GError **error);
bool lvm_undo_remove(StorageSet *set, const char *volid, GError **error);
