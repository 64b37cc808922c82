#include "storage/disk_pool.h"
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include "base/text_lines.h"
#include "storage/core/disk_layout.h"
#include "storage/files/folder.h"
#include "storage/node/command.h"
#include "sys/file.h"
#include "sys/process.h"
#include "sys/service.h"

#define UNIT_DIR "/etc/systemd/system"

enum { DESTROY_TRIES = 5 };
enum { CREATE_STALL_MS = 30 * 60 * 1000 }; /* one request may discard a whole disk */

static bool
run_long(const char *const *argv, GError **error)
{
    return q_run_ok(argv, &(QRunOptions){ .stall_ms = CREATE_STALL_MS }, NULL, error);
}

/* Whether @path is @top or lies below it; both are paths, or both are datasets. */
static bool
is_below(const char *path, const char *top)
{
    size_t length = strlen(top);

    return strncmp(path, top, length) == 0 && (path[length] == '\0' || path[length] == '/');
}

static bool
has_path_below(const QSection *storage, const char *top)
{
    const char *path = q_section_get(storage, "path", NULL);
    g_autofree char *plain = path != NULL ? g_canonicalize_filename(path, "/") : NULL;

    return plain != NULL && is_below(plain, top);
}

/* The device of an inactive volume does not exist, so the names count too. */
static bool
resolves_below(const char *path, const char *top)
{
    g_autofree char *plain = g_canonicalize_filename(path, "/");
    g_autofree char *real = realpath(path, NULL), *real_top = realpath(top, NULL);

    return *top == '/'
           && (is_below(plain, top)
               || (real != NULL && real_top != NULL && is_below(real, real_top)));
}

/* ------------------------------------------------------------------ ZFS */

static bool
zfs_exists(const DiskPool *pool)
{
    g_autofree char *text = NULL;

    return storage_command(&text, NULL, "zpool", "list", "-H", "-o", "name", pool->name, NULL);
}

static bool
zfs_create(const DiskPool *pool, GPtrArray *disks, GError **error)
{
    g_auto(GStrv) devices = g_new0(char *, disks->len + 1);
    g_autofree char *ashift = g_strdup_printf("ashift=%d", pool->ashift);
    g_autofree char *compression = g_strconcat("compression=", pool->compression, NULL);

    for (guint i = 0; i < disks->len; i++) {
        const Disk *disk = disks->pdata[i];
        char *stable = disk_stable_path(disk->path);

        devices[i] = stable != NULL ? stable : g_strdup(disk->path);
    }
    g_auto(GStrv) vdevs = disk_layout_vdevs(pool->level, pool->draid, devices, error);
    if (vdevs == NULL) {
        return false;
    }
    g_autoptr(GStrvBuilder) words = g_strv_builder_new();
    g_strv_builder_add_many(words, "zpool", "create", "-o", ashift, "-O", compression, NULL);
    if (pool->mountpoint != NULL) {
        g_strv_builder_add_many(words, "-m", pool->mountpoint, NULL);
    }
    g_strv_builder_add(words, pool->name);
    g_strv_builder_addv(words, (const char **)vdevs);
    g_auto(GStrv) argv = g_strv_builder_end(words);
    return run_long((const char *const *)argv, error);
}

static void
zfs_describe(const DiskPool *pool, JsonObject *keys)
{
    json_object_set_string_member(keys, "pool", pool->name);
    q_json_set_optional(keys, "mountpoint", pool->mountpoint);
}

static bool
zfs_holds(const DiskPool *pool, const QSection *storage)
{
    g_autofree char *text = NULL;

    if (strcmp(q_section_type(storage), pool->kind->storage_type) == 0) {
        return is_below(q_section_get(storage, "pool", ""), pool->name);
    }
    storage_command(&text, NULL, "zfs", "list", "-Hr", "-o", "mountpoint", pool->name, NULL);
    g_auto(GStrv) points = q_text_lines(text != NULL ? text : "");
    for (char **point = points; *point != NULL; point++) {
        if (**point == '/' && has_path_below(storage, *point)) {
            return true;
        }
    }
    return false;
}

/* The label proves that a name in the status is a device of this pool. */
static bool
add_zfs_members(const char *name, GPtrArray *members, GError **error)
{
    g_autofree char *status = NULL;

    if (!storage_command(&status, NULL, "zpool", "status", "-PL", name, NULL)) {
        g_clear_pointer(&status, g_free);
        if (!storage_command(&status, error, "zpool", "status", name, NULL)) { /* zfs-fuse */
            return false;
        }
    }
    g_auto(GStrv) words = g_strsplit_set(status, " \t\n", -1);
    for (char **word = words; *word != NULL; word++) {
        g_autofree char *path =
            g_str_has_prefix(*word, "/dev/") ? g_strdup(*word) : g_strconcat("/dev/", *word, NULL);
        g_autoptr(Disk) disk = disk_find(path, NULL);
        g_autofree char *label = disk != NULL ? disk_read_tag(disk->path, "LABEL") : NULL;
        g_autofree char *part = label != NULL ? disk_read_tag(path, "PART_ENTRY_NAME") : NULL;
        g_autofree char *whole = NULL;

        if (disk == NULL || g_strcmp0(label, name) != 0) {
            continue;
        }
        /* zpool has given this name to a partition if it was given the whole disk. */
        if (part != NULL && g_str_has_prefix(part, "zfs-")
            && storage_command(&whole, NULL, "lsblk", "-ndpo", "PKNAME", path, NULL)) {
            g_ptr_array_add(members, g_strdup(g_strchomp(whole)));
        } else {
            g_ptr_array_add(members, g_strdup(disk->path));
        }
    }
    return true;
}

static bool
zfs_destroy(const DiskPool *pool, GPtrArray *freed, GError **error)
{
    const char *const argv[] = { "zpool", "destroy", pool->name, NULL };
    g_autofree char *datasets = NULL;

    /* Without this list, zfs_holds() has not seen the directory storages on the pool. */
    if (!storage_command(&datasets, error, "zfs", "list", "-Hr", "-o", "name", pool->name, NULL)) {
        return q_prefix_error(error, "cannot tell what pool '%s' holds: ", pool->name);
    }
    if (freed != NULL && !add_zfs_members(pool->name, freed, error)) {
        return false;
    }
    /* A probe of its storage, or an unmount that is not complete, keeps a pool busy for a moment.
     */
    for (int try = 1; try < DESTROY_TRIES; try++) {
        if (run_long(argv, NULL)) {
            return true;
        }
        g_usleep(G_USEC_PER_SEC);
    }
    return run_long(argv, error);
}

static bool
zfs_holds_path(const DiskPool *pool, const char *path)
{
    g_autofree char *text = NULL;

    storage_command(&text, NULL, "zfs", "list", "-Hr", "-o", "name,mountpoint", pool->name, NULL);
    g_auto(GStrv) words = g_strsplit_set(text != NULL ? text : "", "\t\n", -1);
    for (char **row = words; row[0] != NULL && row[1] != NULL; row += 2) {
        g_autofree char *device = g_strconcat("/dev/zvol/", row[0], NULL);

        if (resolves_below(path, device) || resolves_below(path, row[1])) {
            return true;
        }
    }
    return false;
}

const DiskPoolKind disk_pool_zfs = {
    "ZFS pool",   "zfspool", zfs_exists,  zfs_create,
    zfs_describe, zfs_holds, zfs_destroy, zfs_holds_path,
};

/* ------------------------------------------------------------------ LVM */

/* (transfer full): the rows of `pvs`, `vgs` or `lvs` that match @selection; none without LVM */
static JsonArray *
select_rows(const char *program, const char *columns, const char *selection, GError **error)
{
    g_autofree char *found = g_find_program_in_path(program);
    g_autofree char *kind = g_strndup(program, 2);
    g_autofree char *option = g_strconcat("--select=", selection, NULL);

    return found != NULL
               ? storage_lvm_report(program, kind, columns, *selection != '\0' ? option : "", error)
               : json_array_new();
}

/* (transfer full): rows of the volume group @group, and if @condition is not empty, that meet it */
static JsonArray *
group_rows(const char *program, const char *columns, const char *group, const char *condition,
           GError **error)
{
    g_autofree char *selection =
        g_strdup_printf("vg_name=\"%s\"%s%s", group, *condition != '\0' ? " && " : "", condition);

    return select_rows(program, columns, selection, error);
}

static JsonObject *
first_row(JsonArray *rows)
{
    return rows != NULL && json_array_get_length(rows) > 0 ? json_array_get_object_element(rows, 0)
                                                           : NULL;
}

static bool
lvm_exists(const DiskPool *pool)
{
    g_autoptr(JsonArray) rows = group_rows("vgs", "vg_name", pool->name, "", NULL);

    return first_row(rows) != NULL;
}

static bool
lvm_create(const DiskPool *pool, GPtrArray *disks, GError **error)
{
    const Disk *disk = disks->pdata[0];

    /* LVM ignores a disk that has a partition table, even an empty one. */
    return disk_wipe(disk, error)
           && storage_command(NULL, error, "vgcreate", pool->name, disk->path, NULL);
}

static void
lvm_describe(const DiskPool *pool, JsonObject *keys)
{
    json_object_set_string_member(keys, "vgname", pool->name);
}

static bool
lvm_holds(const DiskPool *pool, const QSection *storage)
{
    return strcmp(q_section_get(storage, "vgname", ""), pool->name) == 0;
}

/* LVM removes volumes one by one, and would stop only at the first open one. */
static bool
check_closed(const char *group, const char *thin_pool, GError **error)
{
    g_autofree char *condition =
        thin_pool != NULL ? g_strdup_printf("lv_device_open=1 && pool_lv=\"%s\"", thin_pool)
                          : g_strdup("lv_device_open=1 && segtype!=\"thin-pool\"");
    g_autoptr(JsonArray) rows = group_rows("lvs", "lv_name", group, condition, error);

    return rows != NULL
           && (first_row(rows) == NULL
               || q_set_error(error, Q_ERROR_BUSY, "logical volume %s/%s is open", group,
                              q_json_string(first_row(rows), "lv_name", "")));
}

static bool
remove_group(const char *group, GPtrArray *freed, GError **error)
{
    g_autoptr(JsonArray) rows = group_rows("pvs", "pv_name", group, "", error);

    for (guint i = 0; freed != NULL && rows != NULL && i < json_array_get_length(rows); i++) {
        JsonObject *row = json_array_get_object_element(rows, i);

        g_ptr_array_add(freed, g_strdup(q_json_string(row, "pv_name", "")));
    }
    return rows != NULL && storage_command(NULL, error, "vgremove", "--yes", group, NULL);
}

static bool
lvm_destroy(const DiskPool *pool, GPtrArray *freed, GError **error)
{
    return check_closed(pool->name, NULL, error) && remove_group(pool->name, freed, error);
}

static bool
is_logical_volume(const char *path, const char *group, const char *condition)
{
    g_autoptr(JsonArray) rows = group_rows("lvs", "lv_path,lv_dm_path", group, condition, NULL);

    for (guint i = 0; rows != NULL && i < json_array_get_length(rows); i++) {
        JsonObject *row = json_array_get_object_element(rows, i);

        if (resolves_below(path, q_json_string(row, "lv_path", ""))
            || resolves_below(path, q_json_string(row, "lv_dm_path", ""))) {
            return true;
        }
    }
    return rows == NULL; /* unknown */
}

static bool
lvm_holds_path(const DiskPool *pool, const char *path)
{
    return is_logical_volume(path, pool->name, "");
}

const DiskPoolKind disk_pool_lvm = {
    "volume group", "lvm",     lvm_exists,  lvm_create,
    lvm_describe,   lvm_holds, lvm_destroy, lvm_holds_path,
};

/* A new thin pool has a volume group of its own name. */
static const char *
group_of(const DiskPool *pool)
{
    return pool->group != NULL ? pool->group : pool->name;
}

static bool
thin_exists(const DiskPool *pool)
{
    g_autofree char *condition =
        g_strdup_printf("lv_name=\"%s\" && segtype=\"thin-pool\"", pool->name);
    g_autoptr(JsonArray) rows =
        pool->group != NULL ? group_rows("lvs", "lv_name", pool->group, condition, NULL) : NULL;

    return pool->group != NULL ? first_row(rows) != NULL : lvm_exists(pool);
}

static bool
create_thin_volume(const char *name, GError **error)
{
    g_autoptr(JsonArray) rows = group_rows("vgs", "vg_free", name, "", error);

    if (rows == NULL) {
        return false;
    }
    uint64_t bytes = first_row(rows) != NULL ? q_json_int(first_row(rows), "vg_free", 0) : 0;
    g_autofree char *size =
        g_strdup_printf("%" G_GUINT64_FORMAT "b", disk_layout_thin_metadata_bytes(bytes));
    return storage_command(NULL, error, "lvcreate", "--yes", "--type", "thin-pool", "--extents",
                           "100%FREE", "--poolmetadatasize", size, "--name", name, name, NULL);
}

static bool
thin_create(const DiskPool *pool, GPtrArray *disks, GError **error)
{
    if (!lvm_create(pool, disks, error)) {
        return false;
    }
    if (!create_thin_volume(pool->name, error)) {
        remove_group(pool->name, NULL, NULL);
        return false;
    }
    return true;
}

static void
thin_describe(const DiskPool *pool, JsonObject *keys)
{
    json_object_set_string_member(keys, "vgname", group_of(pool));
    json_object_set_string_member(keys, "thinpool", pool->name);
}

static bool
thin_holds(const DiskPool *pool, const QSection *storage)
{
    return strcmp(q_section_get(storage, "vgname", ""), group_of(pool)) == 0
           && strcmp(q_section_get(storage, "thinpool", ""), pool->name) == 0;
}

/* The volume group stays if it has other volumes. */
static bool
thin_destroy(const DiskPool *pool, GPtrArray *freed, GError **error)
{
    g_autofree char *volume = g_strdup_printf("%s/%s", pool->group, pool->name);

    if (!check_closed(pool->group, pool->name, error)
        || !storage_command(NULL, error, "lvremove", "--yes", volume, NULL)) {
        return false;
    }
    g_autoptr(JsonArray) left = group_rows("lvs", "lv_name", pool->group, "", error);
    return left != NULL
           && (freed == NULL || first_row(left) != NULL || remove_group(pool->group, freed, error));
}

static bool
thin_holds_path(const DiskPool *pool, const char *path)
{
    g_autofree char *condition = g_strdup_printf("pool_lv=\"%s\"", pool->name);

    return is_logical_volume(path, group_of(pool), condition);
}

const DiskPoolKind disk_pool_lvmthin = {
    "thin pool",   "lvmthin",  thin_exists,  thin_create,
    thin_describe, thin_holds, thin_destroy, thin_holds_path,
};

/* @prefix: "vg" or "pv" */
static JsonObject *
tree_row(JsonObject *report, const char *prefix)
{
    g_autofree char *name = g_strconcat(prefix, "_name", NULL);
    g_autofree char *size = g_strconcat(prefix, "_size", NULL);
    g_autofree char *unused = g_strconcat(prefix, "_free", NULL);
    JsonObject *row = json_object_new();

    json_object_set_string_member(row, "name", q_json_string(report, name, ""));
    json_object_set_int_member(row, "size", q_json_int(report, size, 0));
    json_object_set_int_member(row, "free", q_json_int(report, unused, 0));
    json_object_set_int_member(row, "leaf", strcmp(prefix, "pv") == 0);
    return row;
}

JsonObject *
disk_pool_list_groups(GError **error)
{
    g_autoptr(JsonArray) rows = select_rows(
        "pvs", "pv_name,pv_size,pv_free,vg_name,vg_uuid,vg_size,vg_free,lv_count", "", error);
    g_autoptr(GHashTable) by_uuid = g_hash_table_new(g_str_hash, g_str_equal);

    if (rows == NULL) {
        return NULL;
    }
    JsonArray *groups = json_array_new();
    for (guint i = 0; i < json_array_get_length(rows); i++) {
        JsonObject *report = json_array_get_object_element(rows, i);
        const char *uuid = q_json_string(report, "vg_uuid", "");
        JsonObject *group = g_hash_table_lookup(by_uuid, uuid);

        if (*q_json_string(report, "vg_name", "") == '\0') {
            continue;
        }
        if (group == NULL) {
            group = tree_row(report, "vg");
            json_object_set_int_member(group, "lvcount", q_json_int(report, "lv_count", 0));
            json_object_set_array_member(group, "children", json_array_new());
            json_array_add_object_element(groups, group);
            g_hash_table_insert(by_uuid, (gpointer)uuid, group);
        }
        json_array_add_object_element(q_json_array(group, "children"), tree_row(report, "pv"));
    }
    JsonObject *tree = json_object_new();
    json_object_set_int_member(tree, "leaf", 0);
    json_object_set_array_member(tree, "children", groups);
    return tree;
}

static int64_t
used_bytes(JsonObject *report, const char *size, const char *percent)
{
    return (int64_t)((double)q_json_int(report, size, 0)
                     * g_ascii_strtod(q_json_string(report, percent, ""), NULL) / 100);
}

JsonArray *
disk_pool_list_thin(GError **error)
{
    g_autoptr(JsonArray) rows =
        select_rows("lvs", "lv_name,vg_name,lv_size,lv_metadata_size,data_percent,metadata_percent",
                    "segtype=\"thin-pool\"", error);
    JsonArray *pools = rows != NULL ? json_array_new() : NULL;

    for (guint i = 0; rows != NULL && i < json_array_get_length(rows); i++) {
        JsonObject *report = json_array_get_object_element(rows, i);
        JsonObject *row = json_object_new();

        json_object_set_string_member(row, "lv", q_json_string(report, "lv_name", ""));
        json_object_set_string_member(row, "vg", q_json_string(report, "vg_name", ""));
        json_object_set_int_member(row, "lv_size", q_json_int(report, "lv_size", 0));
        json_object_set_int_member(row, "used", used_bytes(report, "lv_size", "data_percent"));
        json_object_set_int_member(row, "metadata_size", q_json_int(report, "lv_metadata_size", 0));
        json_object_set_int_member(row, "metadata_used",
                                   used_bytes(report, "lv_metadata_size", "metadata_percent"));
        json_array_add_object_element(pools, row);
    }
    return pools;
}

/* ------------------------------------------------------------------ directories */

static char *
mount_point(const DiskPool *pool)
{
    return g_strconcat("/mnt/pve/", pool->name, NULL);
}

static char *
unit_path(const DiskPool *pool)
{
    g_autofree char *unit = disk_layout_unit_name(pool->name);

    return g_build_filename(UNIT_DIR, unit, NULL);
}

static JsonObject *
read_unit(const char *path)
{
    static const char *const keys[][2] = {
        { "path", "Where" }, { "device", "What" }, { "type", "Type" }, { "options", "Options" }
    };
    g_autoptr(GKeyFile) file = g_key_file_new();
    JsonObject *row = json_object_new();

    g_key_file_load_from_file(file, path, G_KEY_FILE_NONE, NULL);
    json_object_set_string_member(row, "unitfile", path);
    for (size_t i = 0; i < G_N_ELEMENTS(keys); i++) {
        g_autofree char *value = g_key_file_get_value(file, "Mount", keys[i][1], NULL);

        json_object_set_string_member(row, keys[i][0], value != NULL ? value : "");
    }
    return row;
}

JsonArray *
disk_pool_list_directories(void)
{
    g_autoptr(GPtrArray) names = q_dir_names(UNIT_DIR, "mnt-pve-*.mount");
    JsonArray *rows = json_array_new();

    for (guint i = 0; i < names->len; i++) {
        g_autofree char *path = g_build_filename(UNIT_DIR, names->pdata[i], NULL);

        json_array_add_object_element(rows, read_unit(path));
    }
    return rows;
}

static bool
directory_exists(const DiskPool *pool)
{
    g_autofree char *unit = unit_path(pool);

    return access(unit, F_OK) == 0;
}

/* Without systemd nothing reads the unit, and the mount lasts until the node is rebooted. */
static bool
start_mount(const DiskPool *pool, const char *device, GError **error)
{
    g_autofree char *unit = disk_layout_unit_name(pool->name), *point = mount_point(pool);

    if (!q_service_has_systemd()) {
        return storage_command(NULL, error, "mount", device, point, NULL);
    }
    /* udev learns the new UUID from the event that follows mkfs. */
    disk_settle();
    return storage_command(NULL, error, "systemctl", "enable", "--now", unit, NULL);
}

static bool
remove_mount(const DiskPool *pool, GError **error)
{
    g_autofree char *unit = disk_layout_unit_name(pool->name), *path = unit_path(pool);
    g_autofree char *point = mount_point(pool);
    bool systemd = q_service_has_systemd();

    if ((storage_folder_is_mounted(point) && !storage_command(NULL, error, "umount", point, NULL))
        || (systemd && !storage_command(NULL, error, "systemctl", "disable", unit, NULL))) {
        return false;
    }
    if (unlink(path) != 0) {
        return q_set_error_errno(error, errno, "cannot remove %s", path);
    }
    rmdir(point);
    return !systemd || storage_command(NULL, error, "systemctl", "daemon-reload", NULL);
}

static bool
directory_create(const DiskPool *pool, GPtrArray *disks, GError **error)
{
    g_autofree char *point = mount_point(pool), *unit = unit_path(pool);
    g_autoptr(GPtrArray) hidden = q_dir_names(point, "*");

    if (hidden->len > 0 || storage_folder_is_mounted(point)) {
        return q_set_error(error, Q_ERROR_EXISTS, "%s is a mount point or is not empty", point);
    }
    g_autofree char *device = disk_partition(disks->pdata[0], error);
    g_autofree char *uuid = g_uuid_string_random(), *option = g_strconcat("uuid=", uuid, NULL);
    g_autofree char *text = disk_layout_unit_text(pool->name, uuid, pool->filesystem);
    const char *const ext4[] = { "mkfs.ext4", "-q", "-F", "-U", uuid, device, NULL };
    const char *const xfs[] = { "mkfs.xfs", "-q", "-f", "-m", option, device, NULL };

    if (device == NULL || !run_long(strcmp(pool->filesystem, "xfs") == 0 ? xfs : ext4, error)
        || !q_file_make_dir(point, 0755, error) || !q_file_make_dir(UNIT_DIR, 0755, error)
        || !q_file_write_atomic(unit, text, strlen(text), 0644, error)) {
        return false;
    }
    if (!start_mount(pool, device, error)) {
        remove_mount(pool, NULL);
        return false;
    }
    return true;
}

static void
directory_describe(const DiskPool *pool, JsonObject *keys)
{
    g_autofree char *point = mount_point(pool);

    json_object_set_string_member(keys, "path", point);
}

static bool
directory_holds(const DiskPool *pool, const QSection *storage)
{
    g_autofree char *point = mount_point(pool);

    return has_path_below(storage, point);
}

static bool
directory_destroy(const DiskPool *pool, GPtrArray *freed, GError **error)
{
    g_autofree char *path = unit_path(pool), *device = NULL;
    g_autoptr(JsonObject) unit = read_unit(path);
    const char *what = q_json_string(unit, "device", "");

    if (freed != NULL && g_str_has_prefix(what, "/dev/disk/by-uuid/") && access(what, F_OK) != 0) {
        g_autofree char *tag = g_strconcat("UUID=", strrchr(what, '/') + 1, NULL);

        storage_command(&device, NULL, "findfs", tag, NULL); /* without udev */
    }
    if (freed != NULL) {
        g_ptr_array_add(freed,
                        g_strchomp(g_strdup(device != NULL && *device != '\0' ? device : what)));
    }
    return remove_mount(pool, error);
}

static bool
directory_holds_path(const DiskPool *pool, const char *path)
{
    g_autofree char *point = mount_point(pool);

    return resolves_below(path, point);
}

const DiskPoolKind disk_pool_directory = {
    "directory",        "dir",           directory_exists,  directory_create,
    directory_describe, directory_holds, directory_destroy, directory_holds_path,
};

/* ------------------------------------------------------------------ from a disk to its storages */

static bool
is_mounted_for(const char *uuid, const QSection *storage)
{
    g_autoptr(JsonArray) units = disk_pool_list_directories();

    for (guint i = 0; i < json_array_get_length(units); i++) {
        JsonObject *unit = json_array_get_object_element(units, i);

        if (g_str_has_suffix(q_json_string(unit, "device", ""), uuid)
            && has_path_below(storage, q_json_string(unit, "path", "-"))) {
            return true;
        }
    }
    return false;
}

bool
disk_pool_backs(const char *path, const QSection *storage)
{
    const char *group = q_section_get(storage, "vgname", NULL);

    if (group != NULL) {
        /* By UUID: LVM names only one of the paths to a LUN. */
        g_autofree char *uuid = disk_read_tag(path, "UUID");
        g_autoptr(JsonArray) rows =
            uuid != NULL ? group_rows("pvs", "pv_uuid", group, "", NULL) : json_array_new();

        for (guint i = 0; rows != NULL && i < json_array_get_length(rows); i++) {
            JsonObject *row = json_array_get_object_element(rows, i);

            if (g_strcmp0(q_json_string(row, "pv_uuid", ""), uuid) == 0) {
                return true;
            }
        }
        return rows == NULL; /* unknown */
    }
    if (strcmp(q_section_type(storage), disk_pool_zfs.storage_type) == 0) {
        g_autofree char *label = disk_read_tag(path, "LABEL");

        return label != NULL && is_below(q_section_get(storage, "pool", ""), label);
    }
    g_autofree char *uuid =
        q_section_get(storage, "path", NULL) != NULL ? disk_read_tag(path, "UUID") : NULL;
    return uuid != NULL && is_mounted_for(uuid, storage);
}
