#pragma once
#include "storage/files/handle.h"

/*
 * Activation of volumes on this node. storage_path() only computes a name; code that reads or
 * writes a volume gets the path from here, or calls storage_open() first.
 */

/** storage_open_path: activates the storage and the volume and waits for its device. Arguments and
 *  result as for storage_path(). The volume stays active until storage_close(). */
char *storage_open_path(StorageSet *set, const char *volid, char **format, char **content,
                        GError **error);

/** storage_close: deactivates the volumes of VM @vmid on shared storages, except those that a
 *  process has open. Does not contact a storage. Local volumes stay active: no other node can
 *  change them. */
void storage_close(StorageSet *set, uint32_t vmid);

/* A volume that is active for the length of one copy. Other tasks cannot deactivate it meanwhile.
 */
typedef struct StorageUse StorageUse;

/** storage_use: @set must outlive the result. */
StorageUse *storage_use(StorageSet *set, const char *volid, GError **error);
const char *storage_use_path(const StorageUse *use); /* as storage_handle_address() */
const StorageHandle *storage_use_handle(const StorageUse *use);
/** storage_use_end: deactivates the volume as storage_close() does. NULL is fine. */
void storage_use_end(StorageUse *use);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(StorageUse, storage_use_end)
