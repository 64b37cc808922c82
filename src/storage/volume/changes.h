#pragma once
#include "base/ranges.h"
#include "storage/storage.h"

/**
 * storage_changes:
 * @base: a snapshot of the volume; on ZFS it must not be newer than @snapshot
 * @written: (out) (transfer full): all possible changes that are not in @holes
 * @holes: (out) (transfer full): possible changes that read as zero in @snapshot. They may cover
 *   terabytes that were zero before.
 * @error: Q_ERROR_UNSUPPORTED unless the volume is a zvol, a file on zfs-fuse or a raw image on
 *   btrfs; Q_ERROR_NOT_FOUND for a missing snapshot; Q_ERROR_BUSY if g_cancellable_get_current()
 *   is cancelled
 *
 * Finds where a disk may differ between two of its snapshots, without reading unchanged data. A
 * byte in neither set is equal in both, where @base counts as zero beyond its end. The sets
 * (base/ranges.h) are disjoint, lie within the disk's size in @snapshot, and have at most 250,000
 * ranges each. If the image file was replaced, they cover the whole disk.
 */
bool storage_changes(StorageSet *set, const char *volid, const char *base, const char *snapshot,
                     GArray **written, GArray **holes, GError **error);
