#include "api/nodes/disk_setup.h"
#include <string.h>
#include "api/nodes/disk_sharing.h"
#include "api/nodes/disk_users.h"
#include "api/replication/removal.h"
#include "storage/core/disk_layout.h"
#include "storage/disk_pool.h"
#include "sys/file.h"
#include "sys/paths.h"

/* Creating and destroying a node's storage. Each task checks again under the lock what was checked
 * before it started. */

#define DISKS "/nodes/{node}/disks"
#define LOCK_FILE Q_RUN_DIR "/disks.lock"

enum { LOCK_WAIT_MS = 10 * 60 * 1000, DEVICES_MAX = 255 };

typedef struct {
    char *node, *name, *disk, *uuid, *group, *filesystem, *raidlevel, *draid, *compression;
    char *mountpoint;
    char **devices;
    int64_t ashift;
    bool add_storage, cleanup_config, cleanup_disks, force, dry_run;
} SetupArgs;

static DiskPool
pool_of(const ApiCall *call, const SetupArgs *args)
{
    const char *route = call->method->path + strlen(DISKS "/");

    return (DiskPool){
        .kind = g_str_has_prefix(route, "zfs")       ? &disk_pool_zfs
                : g_str_has_prefix(route, "lvmthin") ? &disk_pool_lvmthin
                : g_str_has_prefix(route, "lvm")     ? &disk_pool_lvm
                                                     : &disk_pool_directory,
        .name = args->name,
        .group = args->group,
        .filesystem = args->filesystem,
        .level = args->raidlevel,
        .draid = args->draid,
        .compression = args->compression,
        .ashift = (int)args->ashift,
        .mountpoint = args->mountpoint,
    };
}

static Disk *
find_unused(ApiCall *call, const char *path, GError **error)
{
    g_autoptr(Disk) disk = disk_find(path, error);

    return disk != NULL && disk_users_check_disk(call, disk, error) && disk_check_idle(disk, error)
               ? g_steal_pointer(&disk)
               : NULL;
}

static bool
wipe(ApiCall *call, const char *path, GError **error)
{
    g_autoptr(Disk) disk = find_unused(call, path, error);

    if (disk != NULL) {
        api_log(call, "wiping %s", disk->path);
    }
    return disk != NULL && disk_wipe(disk, error);
}

/* ------------------------------------------------------------------ single disks */

static void
name_task(ApiCall *call, const Disk *disk)
{
    api_set_task(call, NULL, strrchr(disk->path, '/') + 1);
}

static bool
wipe_prepare(ApiCall *call, const void *data, GError **error)
{
    const SetupArgs *args = data;
    g_autoptr(Disk) disk = find_unused(call, args->disk, error);

    if (disk != NULL && !call->is_task) {
        name_task(call, disk);
    }
    return disk != NULL && disk_sharing_check(call, disk, args->force, error)
           && disk_users_check_wipe(call, disk, args->force, error);
}

static JsonNode *
wipe_run(ApiCall *call, const void *data, GError **error)
{
    const SetupArgs *args = data;
    g_autoptr(QFileLock) lock = q_file_lock(LOCK_FILE, LOCK_WAIT_MS, error);

    if (lock == NULL || !wipe_prepare(call, args, error)) {
        return NULL;
    }
    if (args->dry_run) {
        api_log(call, "dry run: %s can be wiped", args->disk);
    }
    return args->dry_run || wipe(call, args->disk, error) ? q_json_node_null() : NULL;
}

static Disk *
find_for_gpt(ApiCall *call, const SetupArgs *args, GError **error)
{
    g_autoptr(Disk) disk = find_unused(call, args->disk, error);

    if (disk != NULL && disk->is_partition) {
        api_blame(error, "disk", "%s is a partition", disk->path);
        return NULL;
    }
    return disk != NULL && disk_check_empty(disk, error)
                   && disk_sharing_check(call, disk, true, error)
               ? g_steal_pointer(&disk)
               : NULL;
}

static bool
gpt_prepare(ApiCall *call, const void *data, GError **error)
{
    g_autoptr(Disk) disk = find_for_gpt(call, data, error);

    if (disk != NULL) {
        name_task(call, disk);
    }
    return disk != NULL;
}

static JsonNode *
gpt_run(ApiCall *call, const void *data, GError **error)
{
    const SetupArgs *args = data;
    g_autoptr(QFileLock) lock = q_file_lock(LOCK_FILE, LOCK_WAIT_MS, error);
    g_autoptr(Disk) disk = lock != NULL ? find_for_gpt(call, args, error) : NULL;

    return disk != NULL && disk_init_gpt(disk, args->uuid, error) ? q_json_node_null() : NULL;
}

/* ------------------------------------------------------------------ creating */

static bool
add_empty_disk(ApiCall *call, GPtrArray *disks, const char *path, GError **error)
{
    for (guint i = 0; i < disks->len; i++) {
        if (disk_overlaps(disks->pdata[i], path)) {
            return api_blame(error, "devices", "%s is given twice", path);
        }
    }
    Disk *disk = find_unused(call, path, error);
    if (disk != NULL) {
        g_ptr_array_add(disks, disk);
    }
    return disk != NULL && disk_check_empty(disk, error)
           && disk_sharing_check(call, disk, true, error);
}

/* Returns: (transfer full) (element-type Disk) */
static GPtrArray *
check_create(ApiCall *call, const SetupArgs *args, GError **error)
{
    DiskPool pool = pool_of(call, args);
    char *one[] = { args->disk, NULL };
    char **paths = args->devices != NULL ? args->devices : one;
    g_autoptr(GPtrArray) disks = g_ptr_array_new_with_free_func((GDestroyNotify)disk_free);

    if (args->mountpoint != NULL && !api_is_root(call)) {
        q_set_error(error, Q_ERROR_DENIED, "only root can set 'mountpoint'");
        return NULL;
    }
    if (g_strv_length(paths) > DEVICES_MAX) {
        api_blame(error, "devices", "at most %d devices are allowed", DEVICES_MAX);
        return NULL;
    }
    g_auto(GStrv) vdevs =
        pool.level != NULL ? disk_layout_vdevs(pool.level, pool.draid, paths, error) : NULL;
    if ((pool.level != NULL && vdevs == NULL)
        || (args->add_storage && !disk_users_check_storage(call, &pool, error))) {
        return NULL;
    }
    if (pool.kind->exists(&pool)) {
        q_set_error(error, Q_ERROR_EXISTS, "%s '%s' already exists on node '%s'",
                    pool.kind == &disk_pool_lvmthin ? disk_pool_lvm.noun : pool.kind->noun,
                    pool.name, call->node);
        return NULL;
    }
    // NOLINTNEXTLINE(clang-analyzer-security.ArrayBound): no callee overwrites the final NULL
    for (char **path = paths; *path != NULL; path++) {
        if (!add_empty_disk(call, disks, *path, error)) {
            return NULL;
        }
    }
    return g_steal_pointer(&disks);
}

static bool
create_prepare(ApiCall *call, const void *data, GError **error)
{
    g_autoptr(GPtrArray) disks = check_create(call, data, error);

    return disks != NULL;
}

/* The disks were empty, and so the request can be repeated. */
static void
roll_back(ApiCall *call, GPtrArray *disks)
{
    for (guint i = 0; i < disks->len; i++) {
        g_autoptr(GError) error = NULL;
        g_autoptr(Disk) now = disk_find(((Disk *)disks->pdata[i])->path, NULL);

        if (now != NULL && !disk_check_empty(now, NULL) && !wipe(call, now->path, &error)) {
            api_warn(call, "cannot clean up: %s", error->message);
        }
    }
}

static JsonNode *
create_run(ApiCall *call, const void *data, GError **error)
{
    const SetupArgs *args = data;
    DiskPool pool = pool_of(call, args);
    g_autoptr(QFileLock) lock = q_file_lock(LOCK_FILE, LOCK_WAIT_MS, error);
    g_autoptr(GPtrArray) disks = lock != NULL ? check_create(call, args, error) : NULL;

    if (disks == NULL) {
        return NULL;
    }
    api_log(call, "creating %s '%s'", pool.kind->noun, pool.name);
    if (!pool.kind->create(&pool, disks, error)) {
        roll_back(call, disks);
        return NULL;
    }
    disk_settle();
    if (pool.kind == &disk_pool_zfs) {
        pool.blocksize = disk_layout_blocksize(pool.level, pool.draid, disks->len, pool.ashift);
    }
    if (pool.blocksize != NULL) {
        api_log(call, "a storage on this pool should have the blocksize %s", pool.blocksize);
    }
    if (args->add_storage && !disk_users_add_storage(call, &pool, error)) {
        q_prefix_error(error,
                       "%s '%s' was created, but its storage was not added: ", pool.kind->noun,
                       pool.name);
        return NULL;
    }
    g_autoptr(GError) refused = NULL;
    if (!disk_users_adopt(call, &pool, &refused)) {
        api_warn(call, "%s; then run: pvesm adopt %s --node %s", refused->message, pool.name,
                 call->node);
    }
    return q_json_node_null();
}

/* ------------------------------------------------------------------ destroying */

static bool
destroy_prepare(ApiCall *call, const void *data, GError **error)
{
    const SetupArgs *args = data;
    DiskPool pool = pool_of(call, args);

    if (args->cleanup_config && !api_require(call, "Datastore.Allocate", error, "/storage")) {
        return false;
    }
    if (!pool.kind->exists(&pool)) {
        return q_set_error(error, Q_ERROR_NOT_FOUND, "%s '%s' does not exist on node '%s'",
                           pool.kind->noun, pool.name, call->node);
    }
    /* Unlike a ZFS pool or a mount, a volume group appears on every node that sees its disks. */
    bool is_lvm = pool.kind == &disk_pool_lvm || pool.kind == &disk_pool_lvmthin;
    const char *group = pool.group != NULL ? pool.group : pool.name;
    return disk_users_check_pool(call, &pool, args->force, error)
           && (!is_lvm || disk_users_is_shared(call, &pool)
               || disk_sharing_check_group(call, group, args->force, error));
}

static JsonNode *
destroy_run(ApiCall *call, const void *data, GError **error)
{
    const SetupArgs *args = data;
    DiskPool pool = pool_of(call, args);
    g_autoptr(QFileLock) lock = q_file_lock(LOCK_FILE, LOCK_WAIT_MS, error);
    g_autoptr(GPtrArray) freed = g_ptr_array_new_with_free_func(g_free);

    if (lock == NULL || !destroy_prepare(call, args, error)) {
        return NULL;
    }
    api_log(call, "removing %s '%s'", pool.kind->noun, pool.name);
    if (!pool.kind->destroy(&pool, args->cleanup_disks ? freed : NULL, error)
        || (args->cleanup_config && !disk_users_remove_storages(call, &pool, error))) {
        return NULL;
    }
    disk_settle();
    for (guint i = 0; i < freed->len; i++) {
        g_autoptr(Disk) disk = disk_find(freed->pdata[i], error);

        api_log(call, "wiping %s", (char *)freed->pdata[i]);
        if (disk == NULL || !disk_check_idle(disk, error) || !disk_wipe(disk, error)) {
            return NULL;
        }
    }
    return q_json_node_null();
}

/* ------------------------------------------------------------------ lists */

static JsonNode *
groups_run(ApiCall *call, const void *data, GError **error)
{
    JsonObject *tree = disk_pool_list_groups(error);

    return tree != NULL ? q_json_node_object(tree) : NULL;
}

static JsonNode *
thin_run(ApiCall *call, const void *data, GError **error)
{
    JsonArray *rows = disk_pool_list_thin(error);

    return rows != NULL ? q_json_node_array(rows) : NULL;
}

static JsonNode *
directories_run(ApiCall *call, const void *data, GError **error)
{
    return q_json_node_array(disk_pool_list_directories());
}

/* ------------------------------------------------------------------ the methods */

/* clang-format off */
#define PARAM_NODE API_PARAM(SetupArgs, node, API_NODE, .doc = "Node that has the disks.")
#define PARAM_DISK(NAME) API_PARAM(SetupArgs, disk, API_STRING, API_NAME(NAME), .max_length = 1024, .doc = "Block device.")
#define PARAMS_CREATE PARAM_NODE, \
    API_PARAM(SetupArgs, name, API_STORAGE, .max_length = 100, .doc = "Its name, which is also the ID of its storage."), \
    API_PARAM(SetupArgs, add_storage, API_BOOLEAN, .optional = true, .def = "0", \
              .doc = "Define the storage, or add this node to it. Needs Datastore.Allocate on /storage.")
#define PARAM_NAME(FIELD, ...) API_PARAM(SetupArgs, FIELD, API_STRING, .pattern = "[A-Za-z0-9][A-Za-z0-9_.-]*", .max_length = 255, __VA_ARGS__)
#define PARAMS_DESTROY PARAM_NODE, PARAM_NAME(name, .doc = "Its name."), \
    API_PARAM(SetupArgs, cleanup_config, API_BOOLEAN, API_NAME("cleanup-config"), .optional = true, .def = "0", \
              .doc = "Remove this node from its storages, and a storage that has no other node. Needs Datastore.Allocate on /storage."), \
    API_PARAM(SetupArgs, cleanup_disks, API_BOOLEAN, API_NAME("cleanup-disks"), .optional = true, .def = "0", \
              .doc = "Also wipe its disks."), \
    API_PARAM_FORCE_REMOVAL(SetupArgs)

static const ApiParam node_params[] = { PARAM_NODE, { 0 } };
static const ApiParam wipe_params[] = {
    PARAM_NODE, PARAM_DISK("disk"),
    API_PARAM(SetupArgs, force, API_BOOLEAN, .optional = true, .def = "0",
              .doc = "Wipe it even if it has the newest copy of a VM's disks, or a node that may use it cannot be asked."),
    API_PARAM(SetupArgs, dry_run, API_BOOLEAN, API_NAME("dry-run"), .optional = true, .def = "0", .doc = "Make all checks, and change nothing."),
    { 0 },
};
static const ApiParam gpt_params[] = {
    PARAM_NODE, PARAM_DISK("disk"),
    API_PARAM(SetupArgs, uuid, API_STRING, .optional = true, .max_length = 36,
              .pattern = "[a-fA-F0-9]{8}(-[a-fA-F0-9]{4}){3}-[a-fA-F0-9]{12}", .doc = "UUID of the partition table."),
    { 0 },
};
static const ApiParam lvm_params[] = { PARAMS_CREATE, PARAM_DISK("device"), { 0 } };
static const ApiParam directory_params[] = {
    PARAMS_CREATE, PARAM_DISK("device"),
    API_PARAM(SetupArgs, filesystem, API_ENUM, .optional = true, .def = "ext4", API_VALUES("ext4", "xfs"), .doc = "File system."),
    { 0 },
};
static const ApiParam zfs_params[] = {
    PARAMS_CREATE,
    API_PARAM(SetupArgs, devices, API_LIST, .doc = "Block devices. With raid10, each two in a row form a mirror."),
    API_PARAM(SetupArgs, raidlevel, API_ENUM, .doc = "RAID level.",
              API_VALUES("single", "mirror", "raid10", "raidz", "raidz2", "raidz3", "draid", "draid2", "draid3")),
    API_PARAM(SetupArgs, ashift, API_INTEGER, .optional = true, .def = "12", API_MIN(9), API_MAX(16),
              .doc = "Sector size, as a power of two."),
    API_PARAM(SetupArgs, compression, API_ENUM, .optional = true, .def = "on", .doc = "Compression.",
              API_VALUES("on", "off", "gzip", "lz4", "lzjb", "zle", "zstd")),
    API_PARAM(SetupArgs, draid, API_STRING, API_NAME("draid-config"), .optional = true, .max_length = 64,
              .doc = "data=N,spares=N: the data disks of each dRAID group, and the distributed spares."),
    API_PARAM(SetupArgs, mountpoint, API_STRING, .optional = true, .max_length = 255, .pattern = "(/[A-Za-z0-9][A-Za-z0-9_.-]*)+",
              .doc = "Where the pool is mounted, instead of /NAME. Only for root."),
    { 0 },
};
static const ApiParam destroy_params[] = { PARAMS_DESTROY, { 0 } };
static const ApiParam destroy_thin_params[] = {
    PARAMS_DESTROY, PARAM_NAME(group, API_NAME("volume-group"), .doc = "Its volume group."), { 0 },
};

static const ApiColumn group_columns[] = {
    { "leaf", API_BOOLEAN, .doc = "Always 0." },
    { "children", API_ROWS, .doc = "Volume groups: name, size, free, lvcount, and their physical volumes as children." },
    { 0 },
};
static const ApiColumn thin_columns[] = {
    { "lv", API_STRING, .doc = "Thin pool." },
    { "vg", API_STRING, .doc = "Its volume group." },
    { "lv_size", API_INTEGER, .renderer = "bytes", .doc = "Size." },
    { "used", API_INTEGER, .renderer = "bytes", .doc = "Used space." },
    { "metadata_size", API_INTEGER, .renderer = "bytes", .doc = "Size of the metadata." },
    { "metadata_used", API_INTEGER, .renderer = "bytes", .doc = "Used space of the metadata." },
    { 0 },
};
static const ApiColumn directory_columns[] = {
    { "path", API_STRING, .doc = "Mount point." },
    { "device", API_STRING, .doc = "Mounted device." },
    { "type", API_STRING, .doc = "File system." },
    { "options", API_STRING, .doc = "Mount options." },
    { "unitfile", API_STRING, .doc = "Path of the mount unit." },
    { 0 },
};

#define LIST(PATH, RETURNS, COLUMNS, RUN, DOC) &(const ApiMethod){ \
    .verb = API_GET, .path = DISKS PATH, .doc = (DOC), .params = node_params, .returns = (RETURNS), .columns = (COLUMNS), \
    .access = "perm(/, Sys.Audit)", .on_node = "node", .as_root = true, .run = (RUN) }
/* Without quorum, the configuration that says which disks are in use may be out of date. */
#define TASK(VERB, PATH, TYPE, PARAMS, STEPS, ...) &(const ApiMethod){ \
    .verb = (VERB), .path = DISKS PATH, .params = (PARAMS), .returns = API_UPID, .task = (TYPE), .on_node = "node", \
    .as_root = true, .needs_quorum = true, .prepare = STEPS##_prepare, .run = STEPS##_run, __VA_ARGS__ }
#define NAMED .task_id = "name", .access = "perm(/, Sys.Modify)+"

const ApiMethod *const api_nodes_disk_setup_methods[] = {
    &api_nodes_disk_usage,
    LIST("/lvm", API_OBJECT, group_columns, groups_run, "Volume groups of a node."),
    LIST("/lvmthin", API_ROWS, thin_columns, thin_run, "Thin pools of a node."),
    LIST("/directory", API_ROWS, directory_columns, directories_run, "File systems that have a mount unit for /mnt/pve."),
    TASK(API_POST, "/initgpt", "diskinit", gpt_params, gpt, .access = "perm(/, Sys.Modify)",
         .doc = "Write an empty GPT to an unused disk."),
    TASK(API_PUT, "/wipedisk", "wipedisk", wipe_params, wipe, .access = "root",
         .doc = "Remove the partitions and signatures of a disk or partition that is not in use."),
    TASK(API_POST, "/zfs", "zfscreate", zfs_params, create, NAMED, .doc = "Create a ZFS pool on unused disks."),
    TASK(API_POST, "/lvm", "lvmcreate", lvm_params, create, NAMED, .doc = "Create a volume group on an unused disk."),
    TASK(API_POST, "/lvmthin", "lvmthincreate", lvm_params, create, NAMED,
         .doc = "Create a volume group and a thin pool that fills it, on an unused disk."),
    TASK(API_POST, "/directory", "dircreate", directory_params, create, NAMED,
         .doc = "Create a file system on an unused disk, and mount it at /mnt/pve/NAME."),
    TASK(API_DELETE, "/zfs/{name}", "zfsremove", destroy_params, destroy, NAMED, .doc = "Destroy a ZFS pool that no VM uses."),
    TASK(API_DELETE, "/lvm/{name}", "lvmremove", destroy_params, destroy, NAMED, .doc = "Destroy a volume group that no VM uses."),
    TASK(API_DELETE, "/lvmthin/{name}", "lvmthinremove", destroy_thin_params, destroy, NAMED,
         .doc = "Destroy a thin pool that no VM uses."),
    TASK(API_DELETE, "/directory/{name}", "dirremove", destroy_params, destroy, NAMED,
         .doc = "Unmount a file system that no VM uses, and remove its mount unit."),
    NULL,
};
/* clang-format on */
