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

/**
 * disk_layout_blocksize:
 * @disks: their number; disk_layout_vdevs() has accepted the layout
 *
 * RAIDZ adds parity and padding to each block, and dRAID fills up a whole stripe. Small blocks
 * therefore lose much of the capacity that the disks promise.
 *
 * Returns: (nullable): the option `blocksize` of a storage on such a pool: the smallest from 16k to
 *   128k that loses at most a tenth. NULL if the default of ZFS loses nothing.
 */
const char *disk_layout_blocksize(const char *level, const char *draid, guint disks, int ashift);

/** disk_layout_is_wasteful: whether @blocksize is below @derived. NULL is the default of ZFS. */
bool disk_layout_is_wasteful(const char *blocksize, const char *derived);

/** disk_layout_thin_metadata_bytes: for a thin pool that fills a volume group of @group_bytes */
uint64_t disk_layout_thin_metadata_bytes(uint64_t group_bytes);

/* The systemd unit that mounts /mnt/pve/@name. Results are (transfer full). */
char *disk_layout_unit_name(const char *name);
char *disk_layout_unit_text(const char *name, const char *uuid, const char *filesystem);
