#pragma once
#include "base/error.h"

/* How a new storage is laid out on a node's disks. */

/**
 * disk_layout_vdevs:
 * @level: single, mirror, raid10, raidz, raidz2, raidz3, draid, draid2 or draid3
 * @draid: (nullable): "data=N,spares=N"
 *
 * Errors: Q_ERROR_INVALID if the number of @devices does not fit @level.
 * Returns: (transfer full): the words of `zpool create` after the pool's name
 */
char **disk_layout_vdevs(const char *level, const char *draid, char **devices, GError **error);

/** disk_layout_thin_metadata_bytes: for a thin pool that fills a volume group of @group_bytes */
uint64_t disk_layout_thin_metadata_bytes(uint64_t group_bytes);

/* The systemd unit that mounts /mnt/pve/@name. Results are (transfer full). */
char *disk_layout_unit_name(const char *name);
char *disk_layout_unit_text(const char *name, const char *uuid, const char *filesystem);
