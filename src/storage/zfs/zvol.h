#pragma once
#include "base/error.h"

/* The block devices of ZFS volumes (zvols). Nothing here runs a command. */

/** zvol_pool_is_imported: whether the kernel module has the pool of @dataset. False with zfs-fuse.
 */
bool zvol_pool_is_imported(const char *dataset);

/** zvol_path: (transfer full): "/dev/zvol/tank/vm-100-disk-0" */
char *zvol_path(const char *dataset);

/** zvol_is_ready: whether zvol_path() leads to the device of @dataset and to no other. */
bool zvol_is_ready(const char *dataset);

/**
 * zvol_wait:
 *
 * Waits until zvol_is_ready(). `zfs create`, `clone`, `rename` and `receive` return before udev has
 * updated the links, so a link may be missing or lead to the volume that had the name before.
 *
 * Errors: Q_ERROR_TIMEOUT
 */
bool zvol_wait(const char *dataset, GError **error);

/** zvol_holders: (transfer full) (nullable): the devices that the host has stacked on the zvol or
 *  on its partitions, such as the logical volumes of a guest: "rhel-root, rhel-swap". */
char *zvol_holders(const char *dataset);
