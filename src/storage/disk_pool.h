#pragma once
#include "base/json.h"
#include "base/section_config.h"
#include "storage/node/disk.h"

/* What a node builds on its disks for a storage: a ZFS pool, a volume group, a thin pool, or a
 * file system with a mount unit. The callers check that the disks or the pool are not in use. */
typedef struct DiskPoolKind DiskPoolKind;

typedef struct {
    const DiskPoolKind *kind;
    const char *name;
    const char *group;      /* of a thin pool */
    const char *filesystem; /* of a new directory */
    /* Of a new ZFS pool; see disk_layout_vdevs(). */
    const char *level, *draid, *compression;
    int ashift;
    const char *mountpoint; /* NULL: /NAME */
    const char *blocksize;  /* (nullable): for its storage; see disk_layout_blocksize() */
} DiskPool;

struct DiskPoolKind {
    const char *noun;
    const char *storage_type;
    bool (*exists)(const DiskPool *pool);
    /** create: @disks (element-type Disk). After a failure no pool is left. */
    bool (*create)(const DiskPool *pool, GPtrArray *disks, GError **error);
    /** describe: sets the keys that say where a storage on the pool is. */
    void (*describe)(const DiskPool *pool, JsonObject *keys);
    /** holds: whether destroying the pool would take the volumes of @storage with it. */
    bool (*holds)(const DiskPool *pool, const QSection *storage);
    /** destroy: @freed (nullable) (element-type utf8): gets the devices that are to be wiped. */
    bool (*destroy)(const DiskPool *pool, GPtrArray *freed, GError **error);
    /** holds_path: as holds(), for a file or device. @path may be a link. */
    bool (*holds_path)(const DiskPool *pool, const char *path);
};

extern const DiskPoolKind disk_pool_zfs, disk_pool_lvm, disk_pool_lvmthin, disk_pool_directory;

/** disk_pool_backs: whether the partition or disk @path belongs to the pool, volume group or mount
 *  unit of @storage, active or not. */
bool disk_pool_backs(const char *path, const QSection *storage);

/* As the API returns them. Empty without LVM. (transfer full) */
JsonObject *disk_pool_list_groups(GError **error);
JsonArray *disk_pool_list_thin(GError **error);
JsonArray *disk_pool_list_directories(void);
