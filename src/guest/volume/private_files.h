#pragma once
#include "guest/core/config.h"
#include "storage/storage.h"

/*
 * A qcow2 image can name a backing or data file that root opens only for a VM with `confine: 0`
 * (storage/files/confined_images.h). These checks read the headers as a start does, so they need a
 * node that has the images. A confined QEMU also cannot use an image on a FUSE mount without
 * allow_other.
 */

/**
 * guest_find_private_file: in the disks and the `args` of @section
 * @key: (out) (optional) (transfer full): the option that has the image
 *
 * Returns: (transfer full) (nullable): the cause for the first such image, with its remedy
 */
char *guest_find_private_file(StorageSet *set, uint32_t vmid, const GuestSection *section,
                              char **key);

/**
 * guest_check_private_files: whether a confined VM can have the images that @after adds to @before
 * @before: (nullable). If it has `confine: 0`, all images are checked.
 * @key: (out) (optional) (transfer full): the option to blame
 *
 * Errors: Q_ERROR_INVALID, whose text names the option that exempts the VM; a storage's error if
 *   @before has `confine: 0` and an image cannot be checked
 */
[[nodiscard]] bool guest_check_private_files(StorageSet *set, uint32_t vmid,
                                             const GuestSection *before, const GuestSection *after,
                                             char **key, GError **error);

/** guest_check_private_volume: the same for @volume, which VM @vmid is about to get, or to use as
 *  the base of a linked clone if @is_read_only */
[[nodiscard]] bool guest_check_private_volume(StorageSet *set, uint32_t vmid, const char *volume,
                                              bool is_read_only, GError **error);

/** guest_check_private_storage: the same for a copy of the disk @key of @section on @storage */
[[nodiscard]] bool guest_check_private_storage(StorageSet *set, const GuestSection *section,
                                               const char *key, const char *storage,
                                               GError **error);
