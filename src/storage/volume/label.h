#pragma once
#include "storage/storage.h"

/*
 * A short text that is stored with a volume, so that it shares the fate of the data: a user
 * property on ZFS, and an extended attribute of an image file. Setting it changes a file's ctime.
 *
 * Errors, of reading and writing it: Q_ERROR_UNSUPPORTED: the storage has no place for it
 */

/** storage_label_read: (transfer full): "" if the volume has none. */
char *storage_label_read(StorageSet *set, const char *volid, GError **error);

/** storage_label_write: @text is on disk when this returns. */
bool storage_label_write(StorageSet *set, const char *volid, const char *text,
                         GError **error) Q_MUST_CHECK;

/** storage_volume_uuid: what tells the volume from any other that has had its name: the UUID of a
 *  logical volume, or the GUID of a ZFS dataset. A copy has another, even if it has the label.
 *  Returns: (transfer full): "" on other storages */
char *storage_volume_uuid(StorageSet *set, const char *volid, GError **error);

/** storage_is_written_since: whether ZFS reports that the volume differs from its @snapshot. */
bool storage_is_written_since(StorageSet *set, const char *volid, const char *snapshot);
