#pragma once
#include "guest/config/call.h"
#include "storage/storage.h"

/**
 * guest_import:
 * @source: a volume ("nas:import/web.qcow2", or another guest's disk) or the absolute path of a
 * file
 * @storage: where the new volume is made, @format (nullable): its format
 *
 * Copies an image into a new volume of @call's guest. A file from outside is not trusted: what
 * refers to other files is refused. The caller holds the guest's gate (S52).
 *
 * Returns: (transfer full): the new volume id
 */
char *guest_import(const GuestCall *call, StorageSet *set, const char *source, const char *storage,
                   const char *format, GError **error);

/** guest_import_disk: into @key of the guest, or, with NULL, as an unused disk.
 *  Returns: (transfer full): "unused0: successfully imported disk 'VOLUME'" */
char *guest_import_disk(const GuestCall *call, const char *source, const char *storage,
                        const char *format, const char *key, GError **error);
