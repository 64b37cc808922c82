#pragma once
#include "storage/storage.h"

/* Creating and deleting volumes. */

/** storage_check_makes_images: whether storage_alloc() can make images on @id, on any node. */
[[nodiscard]] bool storage_check_makes_images(StorageSet *set, const char *id, GError **error);

/**
 * storage_alloc:
 * @name: (nullable): NULL: the lowest free "vm-VMID-disk-N"
 * @format: (nullable): NULL: the storage's default
 *
 * Under the storage's lock (a cfs lease if shared). Refused before anything is made if the file
 * system has no room for the image.
 *
 * Returns: (transfer full): the volume id
 */
char *storage_alloc(StorageSet *set, CfsClient *cfs, const char *id, uint32_t vmid,
                    const char *name, const char *format, uint64_t size_bytes, GError **error);

/** storage_alloc_replica: likewise, and @name may be that of a template's base image. */
char *storage_alloc_replica(StorageSet *set, CfsClient *cfs, const char *id, uint32_t vmid,
                            const char *name, const char *format, uint64_t size_bytes,
                            GError **error);

/** storage_free: deletes one volume. Q_ERROR_NOT_FOUND if it is not there; refuses what it does not
 *  understand as a volume of this storage. */
bool storage_free(StorageSet *set, CfsClient *cfs, const char *volid, GError **error);
