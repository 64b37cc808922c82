#pragma once
#include "base/error.h"

/*
 * A confined QEMU can write the header of its qcow2 or VMDK image, and a header can name any other
 * file. So root follows only some of these names, for that QEMU and for its own tools.
 */

/** storage_confined_user: the ID of the confined VM that uses the image at @path; 0 if there is
 *  none. While cfsd cannot be reached, a VM counts as confined. */
uint32_t storage_confined_user(const char *path);

/**
 * storage_confined_may_open: whether the header of @image, which VM @vmid uses, may name @target
 * @image, @target: absolute and canonical
 *
 * Allowed are the files in the VM's own directory. For reading there are also the storage's
 * templates, its images that belong to no VM, and the files that all users can read.
 *
 * Errors: Q_ERROR_DENIED, with @target as its quote
 */
[[nodiscard]] bool storage_confined_may_open(uint32_t vmid, const char *image, const char *target,
                                             bool writes, GError **error);
