#pragma once
#include "base/error.h"

/* A disk or partition of this node, for the commands that overwrite it. */
typedef struct {
    char *path;
    bool is_partition;
    GPtrArray *parts; /* char *: @path, then its partitions */
} Disk;

/** disk_find: @path may be a link. Errors: Q_ERROR_INVALID unless it is a disk, a multipath or loop
 *  device, or a partition; so the volumes of VMs are refused. */
Disk *disk_find(const char *path, GError **error);
void disk_free(Disk *disk);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(Disk, disk_free)

/** disk_overlaps: @path is the disk, one of its partitions, or the disk that it is a part of. */
bool disk_overlaps(const Disk *disk, const char *path);

/** disk_check_idle: Errors: Q_ERROR_BUSY if the disk or a partition is mounted, swap, a member of
 * an active pool, array or device-mapper device, or open in a process. */
[[nodiscard]] bool disk_check_idle(const Disk *disk, GError **error);

/** disk_check_empty: Errors: Q_ERROR_BUSY if it has a partition or a known signature. */
[[nodiscard]] bool disk_check_empty(const Disk *disk, GError **error);

/** disk_read_tag: (transfer full) (nullable): a tag of blkid(8), read from the device itself */
char *disk_read_tag(const char *path, const char *tag);

char *disk_stable_path(const char *path); /* (transfer full) (nullable): in /dev/disk/by-id */

/** disk_identity: (transfer full): a name of the disk or partition that is the same on all nodes
 *  that see it, from its WWID or else the UUIDs on it. NULL if it has neither. */
char *disk_identity(const Disk *disk);
/** disk_find_identical: (transfer full) (element-type Disk): this node's devices for @identity. */
GPtrArray *disk_find_identical(const char *identity);
char *disk_wwid(const Disk *disk); /* (transfer full) (nullable): as udev writes that of a LUN */
bool disk_is_on_san(const Disk *disk); /* iSCSI, Fibre Channel or multipath */

/* These check nothing. */
bool disk_wipe(const Disk *disk, GError **error); /* signatures and partitions, not the data */
bool disk_init_gpt(const Disk *disk, const char *uuid, GError **error); /* @uuid: (nullable) */
/** disk_partition: (transfer full): a new partition that fills the disk; a partition stays as it is
 */
char *disk_partition(const Disk *disk, GError **error);

void disk_settle(void); /* waits for udev, if the node has it */
