#pragma once
#include "storage/volume/volume.h"

/*
 * Volumes as streams, in the formats that `pvesm export` and `import` know:
 *
 * - raw+size, qcow2+size, vmdk+size: 8 bytes, little-endian: the disk's size; then the raw disk, or
 *   the file, with the snapshots that are inside it
 * - tar+size: likewise, of a folder (format subvol); its size is 0
 * - btrfs, zfs: what the file system sends: a snapshot. Without a name one is made for the way
 *
 * Whatever comes is hostile until it is looked at: no stream replaces a volume, and one that ends
 * too early, or not where it should, leaves none.
 */
typedef struct {
    const char *format;
    const char *snapshot; /* (nullable): as the volume was then; only btrfs, zfs */
    const char *base;     /* (nullable): btrfs, zfs: only what changed since */
    bool with_snapshots;  /* refuse what would lose them */
    /* (nullable): btrfs, zfs: snapshots that travel before @snapshot, oldest first. The receiver
     * names the same. One that ends between two leaves an existing volume at the older of them. */
    const char *const *older;
} StorageTransfer;

bool storage_export(StorageSet *set, const char *volid, const StorageTransfer *transfer, int fd,
                    GError **error);

/** storage_import: @allow_rename: another number where @volid exists. On failure the new volume is
 *  removed. Returns: (transfer full): the volume's id */
char *storage_import(StorageSet *set, CfsClient *cfs, const char *volid,
                     const StorageTransfer *transfer, bool allow_rename, int fd, GError **error);
