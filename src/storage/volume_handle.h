#pragma once
#include "storage/files/handle.h"
#include "storage/storage.h"

/* Handles (files/handle.h) of volumes that are named by their IDs. */

/** storage_handle_of: as storage_handle_open(). @volid: or an absolute path */
StorageHandle *storage_handle_of(StorageSet *set, const char *volid, GError **error);
/** storage_handle_at: likewise, for a caller that has the volume's @address. Finding that again
 *  would run commands on some storages. */
StorageHandle *storage_handle_at(StorageSet *set, const char *volid, const char *address,
                                 GError **error);

/** storage_handle_fill: copies the host's raw file @source into the existing image @volid.
 *  @options: for qemu-img */
bool storage_handle_fill(StorageSet *set, const char *volid, const char *source,
                         const QRunOptions *options, GError **error);

/** storage_check_beneath: whether storage_handle_open() accepts @path, a file on the storage of
 *  @volid, or it does not exist. @path: (nullable): NULL for the volume itself */
[[nodiscard]] bool storage_check_beneath(StorageSet *set, const char *volid, const char *path,
                                         const char *format, GError **error);

/** storage_read_volume: as q_file_read(), for a small volume such as a snippet */
char *storage_read_volume(StorageSet *set, const char *volid, size_t max_bytes, size_t *length,
                          GError **error);
