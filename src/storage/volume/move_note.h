#pragma once
#include "storage/storage.h"

/*
 * A note on the old volume of a disk that was moved. It is stored with the volume, so that it
 * outlives the cluster's configuration: as an extended attribute or a hidden file, a ZFS property,
 * an LVM tag, or RBD metadata. It stays if the volume is attached again, so only its time says
 * whether it applies to a given configuration.
 */

/** storage_move_note_write: @to: the ID of the new volume.
 *  Errors: Q_ERROR_UNSUPPORTED: the storage has no place for it */
bool storage_move_note_write(StorageSet *set, CfsClient *cfs, const char *volid, const char *to,
                             int64_t time_s, GError **error) Q_MUST_CHECK;

/** storage_move_note_read: (transfer full) (nullable): the new volume of the last move, if that was
 *  at @since_s or later. NULL also if the volume cannot be reached. */
char *storage_move_note_read(StorageSet *set, const char *volid, int64_t since_s);

/** storage_move_note_forget: before @volid is freed: removes a note that is a file of its own. */
void storage_move_note_forget(StorageSet *set, const char *volid);
