#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <mntent.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include "base/property_string.h"
#include "storage/core/block_name.h"
#include "storage/files/folder.h"
#include "storage/node/command.h"
#include "storage/zfs/zfspool_fork.h"
#include "storage/zfs/zfspool_priv.h"
#include "storage/zfs/zvol.h"
#include "sys/process.h"

/*
 * Storage type zfspool. A volume is a zvol, or, where ZFS has none (zfs-fuse) or somebody wants
 * files, a mounted dataset with one file, disk.raw. What new ones are says the user property
 * quorate:volumes=zvol|file of the pool's dataset; what one is, its ZFS type. Snapshots, clones and
 * streams are the same for both.
 */

#define DISK_FILE "disk.raw"
#define TEMPLATE_SNAPSHOT "__base__"
#define COPY_PREFIX "copy-"
#define VOLUME_PROPERTIES "type,volsize,used,usedbyrefreservation,origin,creation"
#define MIB ((uint64_t)1 << 20)

const char *
zfs_pool(const QSection *section)
{
    return q_section_get(section, "pool", "");
}

/* "tank/vm-101-disk-0": a clone's base is not part of it */
char *
zfs_dataset(const QSection *section, const char *name)
{
    const char *slash = strchr(name, '/');

    return g_strdup_printf("%s/%s", zfs_pool(section), slash != NULL ? slash + 1 : name);
}

static char *
snapshot_of(const QSection *section, const char *name, const char *snapshot)
{
    g_autofree char *of = zfs_dataset(section, name);

    return g_strdup_printf("%s@%s", of, snapshot);
}

/* ------------------------------------------------------------------ asking */

uint64_t
zfs_number(GHashTable *values, const char *property)
{
    const char *text = g_hash_table_lookup(values, property);

    return text != NULL ? g_ascii_strtoull(text, NULL, 10) : 0;
}

/* (transfer full) (nullable): from the kernel's table, which is much cheaper than zfs(8) */
static char *
find_mount(const char *dataset)
{
    FILE *table = setmntent("/proc/self/mounts", "re");
    struct mntent entry;
    char line[2 * PATH_MAX];
    char *found = NULL;

    if (table == NULL) {
        return NULL;
    }
    while (found == NULL && getmntent_r(table, &entry, line, sizeof line) != NULL) {
        if (g_str_has_suffix(entry.mnt_type, "zfs") && strcmp(entry.mnt_fsname, dataset) == 0) {
            found = g_strdup(entry.mnt_dir);
        }
    }
    endmntent(table);
    return found;
}

char *
zfs_mount_point(const QSection *section)
{
    const char *known = q_section_get(section, "mountpoint", NULL);

    if (known != NULL) {
        return g_strdup(known);
    }
    g_autofree char *usual = g_strconcat("/", zfs_pool(section), NULL);
    char *found = access(usual, F_OK) != 0 ? find_mount(zfs_pool(section)) : NULL;
    return found != NULL ? found : g_steal_pointer(&usual);
}

static char *
disk_file(const QSection *section, const char *name)
{
    g_autofree char *root = zfs_mount_point(section);
    const char *slash = strchr(name, '/');

    return g_build_filename(root, slash != NULL ? slash + 1 : name, DISK_FILE, NULL);
}

/* A volume that exists tells by its type; else what new ones become. */
bool
zfs_is_file(const QSection *section, const char *name)
{
    g_autofree char *what = zfs_dataset(section, name);
    g_autofree char *device = zvol_path(what);

    if (access(device, F_OK) == 0) {
        return false;
    }
    /* Asked every second for each replica, so a mounted dataset is recognized without zfs(8). */
    g_autofree char *file = disk_file(section, name);
    g_autofree char *folder = g_path_get_dirname(file);
    if (storage_folder_is_mounted(folder)) {
        return true;
    }
    g_autofree char *type = zfs_get_one(what, "type", NULL);
    g_autofree char *mode =
        type == NULL ? zfs_get_one(zfs_pool(section), "quorate:volumes", NULL) : NULL;

    return type != NULL ? strcmp(type, "filesystem") == 0 : g_strcmp0(mode, "file") == 0;
}

/* ------------------------------------------------------------------ state and names */

/* zfs-fuse lacks the options that print only the value. */
static char *
read_guid(const char *pool, GError **error)
{
    g_autofree char *text = NULL;

    if (!storage_command(&text, error, "zpool", "get", "guid", pool, NULL)) {
        return NULL;
    }
    g_auto(GStrv) parts = g_regex_split_simple("\\sguid\\s+(\\d+)\\s", text, 0, 0);
    return g_strdup(g_strv_length(parts) > 1 ? parts[1] : "");
}

static char *
zfs_activate(const QSection *section, GError **error)
{
    g_autofree char *top = g_strndup(zfs_pool(section), strcspn(zfs_pool(section), "/"));
    bool is_imported = zvol_pool_is_imported(top);
    char *guid = read_guid(top, is_imported ? error : NULL);

    if (guid != NULL || is_imported) {
        return guid;
    }
    return storage_command(NULL, error, "zpool", "import", "-d", "/dev/disk/by-id", "-o",
                           "cachefile=none", top, NULL)
                   && ZFS(error, "mount", "-a")
               ? read_guid(top, error)
               : NULL;
}

static void
zfs_status(const QSection *section, StorageStatus *status)
{
    g_autoptr(GError) error = NULL;
    g_autoptr(GHashTable) found = zfs_get(zfs_pool(section), "used,available", false, &error);
    GHashTable *values = found != NULL ? g_hash_table_lookup(found, zfs_pool(section)) : NULL;

    if (values == NULL) {
        status->why = g_strdup(error != NULL ? error->message : "there is no such pool");
        return;
    }
    status->active = true;
    status->used_bytes = zfs_number(values, "used");
    status->avail_bytes = zfs_number(values, "available");
    status->total_bytes = status->used_bytes + status->avail_bytes;
}

static char *
zfs_path(const QSection *section, const char *name, char **format, uint32_t *vmid, char **content,
         GError **error)
{
    g_auto(BlockName) parsed = { 0 };

    if (!block_name_describe(name, &parsed, format, vmid, content, error)) {
        return NULL;
    }
    g_autofree char *what = zfs_dataset(section, name);
    return zfs_is_file(section, name) ? disk_file(section, name) : zvol_path(what);
}

/* "tank/base-100-disk-0@__base__" -> "base-100-disk-0", of a linked clone */
static char *
base_of(const QSection *section, const char *origin)
{
    g_autofree char *prefix = g_strconcat(zfs_pool(section), "/base-", NULL);

    return origin != NULL && g_str_has_prefix(origin, prefix)
                   && g_str_has_suffix(origin, "@" TEMPLATE_SNAPSHOT)
               ? g_strndup(origin + strlen(zfs_pool(section)) + 1,
                           strcspn(origin + strlen(zfs_pool(section)) + 1, "@"))
               : NULL;
}

static StorageVolume *
describe(const QSection *section, const BlockName *name, GHashTable *values)
{
    g_autofree char *base = base_of(section, g_hash_table_lookup(values, "origin"));
    StorageVolume *volume =
        storage_raw_volume(section, base, name->name, name->vmid, zfs_number(values, "volsize"));
    struct stat info;

    volume->used_bytes = zfs_number(values, "used");
    volume->reserved_bytes = zfs_number(values, "usedbyrefreservation");
    volume->ctime_s = zfs_number(values, "creation");
    g_autofree char *file = disk_file(section, name->name);
    if (volume->size_bytes == 0 && stat(file, &info) == 0) {
        volume->size_bytes = info.st_size;
    }
    return volume;
}

static bool
zfs_list(const QSection *section, const char *content, uint32_t vmid, GPtrArray *volumes,
         GError **error)
{
    g_autoptr(GHashTable) found = zfs_get(zfs_pool(section), VOLUME_PROPERTIES, true, error);
    g_autofree char *prefix = g_strconcat(zfs_pool(section), "/", NULL);
    GHashTableIter iter;
    gpointer what, values;

    if (found == NULL || (content != NULL && strcmp(content, "images") != 0)) {
        return found != NULL;
    }
    g_hash_table_iter_init(&iter, found);
    while (g_hash_table_iter_next(&iter, &what, &values)) {
        const char *own = g_str_has_prefix(what, prefix) ? (const char *)what + strlen(prefix) : "";
        g_auto(BlockName) name = { 0 };

        if (strpbrk(own, "/@") == NULL && block_name_parse(own, &name, NULL)
            && (vmid == 0 || name.vmid == vmid)) {
            g_ptr_array_add(volumes, describe(section, &name, values));
        }
    }
    return true;
}

static StorageVolume *
zfs_stat(const QSection *section, const char *name, GError **error)
{
    g_autofree char *what = zfs_dataset(section, name);
    g_autofree char *volid = g_strdup_printf("%s:%s", q_section_id(section), name);
    g_auto(BlockName) parsed = { 0 };

    if (block_name_parse(name, &parsed, NULL)) {
        g_autoptr(GHashTable) found =
            zfs_get_existing(section, (const char *[]){ what, NULL }, VOLUME_PROPERTIES, error);
        if (found == NULL) {
            return NULL;
        }
        GHashTable *values = g_hash_table_lookup(found, what);
        g_autoptr(StorageVolume) volume =
            values != NULL ? describe(section, &parsed, values) : NULL;
        /* The replica of a linked clone on another node has no base. */
        if (volume != NULL && (volume->parent == NULL || strcmp(volume->volid, volid) == 0)) {
            return g_steal_pointer(&volume);
        }
    }
    q_set_error(error, Q_ERROR_NOT_FOUND, "volume '%s' does not exist", volid);
    return NULL;
}

/* Mounts a volume of file mode; waits for the device of a zvol. */
bool
zfs_open(const QSection *section, const char *name, GError **error)
{
    g_autofree char *what = zfs_dataset(section, name);

    if (zvol_is_ready(what)) {
        return true;
    }
    g_autoptr(GError) cause = NULL;
    g_autofree char *mounted = zfs_get_one(what, "mounted", &cause);
    if (cause != NULL) {
        g_propagate_error(error, g_steal_pointer(&cause));
        return false;
    }
    if (g_strcmp0(mounted, "no") == 0) {
        return ZFS(error, "mount", what);
    }
    bool is_zvol = g_strcmp0(mounted, "-") == 0 && zvol_pool_is_imported(what);
    g_autofree char *mode = is_zvol ? zfs_get_one(what, "volmode", NULL) : NULL;
    if (g_strcmp0(mode, "none") == 0) {
        return q_set_error(error, Q_ERROR_INVALID,
                           "the zvol has no device; run: zfs set volmode=dev %s", what);
    }
    return !is_zvol || zvol_wait(what, error);
}

/* ------------------------------------------------------------------ making and removing */

static char *
choose(const QSection *section, uint32_t vmid, const char *wanted, GError **error)
{
    g_autoptr(GHashTable) found = zfs_get(zfs_pool(section), "type", true, error);
    g_autoptr(GPtrArray) used = g_ptr_array_new();
    GHashTableIter iter;
    gpointer what;

    if (found == NULL) {
        return NULL;
    }
    g_hash_table_iter_init(&iter, found);
    while (g_hash_table_iter_next(&iter, &what, NULL)) {
        const char *slash = strrchr(what, '/');
        g_ptr_array_add(used, (gpointer)(slash != NULL ? slash + 1 : what));
    }
    return block_name_choose(used, vmid, wanted, error);
}

static bool
set_file_size(const QSection *section, const char *name, uint64_t size_bytes, GError **error)
{
    g_autofree char *path = disk_file(section, name);
    int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0640);
    bool ok = fd >= 0 && ftruncate(fd, size_bytes) == 0 && fsync(fd) == 0;

    if (!ok) {
        q_set_error_errno(error, errno, "cannot resize '%s' to %" G_GUINT64_FORMAT " bytes", path,
                          size_bytes);
    }
    if (fd >= 0) {
        close(fd);
    }
    return ok;
}

static char *
whole_mib(uint64_t size_bytes)
{
    return g_strdup_printf("%" G_GUINT64_FORMAT "m", (size_bytes + MIB - 1) / MIB);
}

static char *
zfs_reserve(const QSection *section, uint32_t vmid, const char *wanted, const char *format,
            uint64_t size_bytes, GError **error)
{
    const char *block = q_section_get(section, "blocksize", NULL);
    g_autofree char *size = whole_mib(size_bytes);

    if (strcmp(format, "raw") != 0) {
        q_set_error(error, Q_ERROR_INVALID, "unsupported format '%s'", format);
        return NULL;
    }
    g_autofree char *name = choose(section, vmid, wanted, error);
    if (name == NULL) {
        return NULL;
    }
    g_autofree char *what = zfs_dataset(section, name);
    if (zfs_is_file(section, name)) {
        if (!ZFS(error, "create", what)) {
            return NULL;
        }
        if (!set_file_size(section, name, size_bytes, error)) {
            ZFS(NULL, "destroy", what);
            return NULL;
        }
        return g_steal_pointer(&name);
    }
    return ZFS(error, "create", q_section_get_bool(section, "sparse", false) ? "-s" : "",
               block != NULL ? "-b" : "", block != NULL ? block : "", "-o", ZFS_NO_PARTITIONS, "-V",
               size, what)
               ? g_steal_pointer(&name)
               : NULL;
}

bool
zfs_destroy(const char *what, GError **error)
{
    g_autoptr(GError) cause = NULL;

    if (ZFS(NULL, "destroy", "-r", what)) {
        return true;
    }
    g_autofree char *dataset = g_strndup(what, strcspn(what, "@"));
    zfs_release_all(dataset); /* those of an interrupted transfer */
    if (zfs_insist("destroy", "-r", what, &cause)) {
        return true;
    }
    if (zfs_fork_depends_on(what)) {
        return zfs_fork_detach(what, error)
               && (strchr(what, '@') != NULL || zfs_destroy(what, error));
    }
    q_propagate_error(error, &cause);
    g_autofree char *holders = zvol_holders(what);
    return holders != NULL
           && q_prefix_error(error,
                             "the host has activated %s inside %s; deactivate that (vgchange -an, "
                             "mdadm --stop): ",
                             holders, what);
}

bool
zfs_clone_dataset(const char *snapshot, const char *to, bool is_file, GError **error)
{
    return ZFS(error, "clone", is_file ? "" : "-o", is_file ? "" : ZFS_NO_PARTITIONS, snapshot, to);
}

static bool
free_dataset(const QSection *section, const char *name, bool is_replica, GError **error)
{
    g_autofree char *what = zfs_dataset(section, name);

    /* What interrupted work has left may stand on it, and nobody looks for that later. */
    zfs_stage.drop(section, name, NULL);
    g_autoptr(GHashTable) found =
        zfs_get_existing(section, (const char *[]){ what, NULL }, "type", error);
    if (found == NULL) {
        return false;
    }
    if (!g_hash_table_contains(found, what)) {
        return q_set_error(error, Q_ERROR_NOT_FOUND, "volume '%s:%s' does not exist",
                           q_section_id(section), name);
    }
    return storage_has_no_clones(section, zfs_list, name, error)
           && zfs_fork_free(section, what, is_replica, error);
}

static bool
zfs_free(const QSection *section, const char *name, GError **error)
{
    return free_dataset(section, name, false, error);
}

static bool
zfs_free_replica(const QSection *section, const char *name, GError **error)
{
    return free_dataset(section, name, true, error);
}

static bool
zfs_unreserve(const QSection *section, const char *name, GError **error)
{
    g_autofree char *what = zfs_dataset(section, name);

    return ZFS(error, "set", "refreservation=none", what);
}

static bool
zfs_resize(const QSection *section, const char *name, uint64_t size_bytes, GError **error)
{
    g_autofree char *what = zfs_dataset(section, name);
    g_autofree char *size = whole_mib(size_bytes);
    g_autofree char *value = g_strconcat("volsize=", size, NULL);

    return zfs_is_file(section, name) ? set_file_size(section, name, size_bytes, error)
                                      : ZFS(error, "set", value, what);
}

/* ------------------------------------------------------------------ snapshots */

bool
zfs_list_snapshots(const char *what, GPtrArray *found, GError **error)
{
    g_autofree char *prefix = g_strconcat(what, "@", NULL);
    g_autoptr(GHashTable) all =
        zfs_get(what, "guid,creation,createtxg,userrefs,defer_destroy", true, error);
    GHashTableIter iter;
    gpointer key, values;

    if (all == NULL) {
        return false;
    }
    g_hash_table_iter_init(&iter, all);
    while (g_hash_table_iter_next(&iter, &key, &values)) {
        if (!g_str_has_prefix(key, prefix) || zfs_fork_hides((char *)key + strlen(prefix))
            || g_strcmp0(g_hash_table_lookup(values, "defer_destroy"), "on") == 0) {
            continue;
        }
        StorageSnapshot *snapshot = g_new0(StorageSnapshot, 1);
        snapshot->name = g_strdup((char *)key + strlen(prefix));
        snapshot->id = g_strdup(g_hash_table_lookup(values, "guid"));
        snapshot->created_s = zfs_number(values, "creation");
        snapshot->order = zfs_number(values, "createtxg");
        snapshot->is_held = zfs_number(values, "userrefs") > 0;
        g_ptr_array_add(found, snapshot);
    }
    return true;
}

static bool
zfs_snapshots(const QSection *section, const char *name, GPtrArray *found, GError **error)
{
    g_autofree char *what = zfs_dataset(section, name);

    return zfs_list_snapshots(what, found, error);
}

static bool
zfs_snapshot(const QSection *section, const char *name, const char *snapshot, GError **error)
{
    g_autofree char *what = snapshot_of(section, name, snapshot);
    g_autoptr(GError) cause = NULL;

    if (ZFS(&cause, "snapshot", what)) {
        return true;
    }
    return zfs_free_deferred_name(what) ? ZFS(error, "snapshot", what)
                                        : q_propagate_error(error, &cause);
}

/* One `zfs snapshot` is atomic within a pool. zfs-fuse, which has no zvols, takes one name only. */
static char *
zfs_snapshot_group(const QSection *section, const char *name)
{
    const char *pool = zfs_pool(section);

    return zfs_is_file(section, name) ? NULL : g_strndup(pool, strcspn(pool, "/"));
}

static bool
zfs_snapshot_together(const QSection *const *sections, const char *const *names, guint count,
                      const char *snapshot, GError **error)
{
    g_autoptr(GPtrArray) argv = g_ptr_array_new_null_terminated(count + 2, g_free, TRUE);

    g_ptr_array_add(argv, g_strdup("zfs"));
    g_ptr_array_add(argv, g_strdup("snapshot"));
    for (guint i = 0; i < count; i++) {
        g_ptr_array_add(argv, snapshot_of(sections[i], names[i], snapshot));
    }
    g_autoptr(GError) cause = NULL;
    bool has_freed = false;
    if (zfs_run((const char *const *)argv->pdata, NULL, &cause)) {
        return true;
    }
    for (guint i = 2; i < argv->len; i++) {
        has_freed = zfs_free_deferred_name(argv->pdata[i]) || has_freed;
    }
    return has_freed ? zfs_run((const char *const *)argv->pdata, NULL, error)
                     : q_propagate_error(error, &cause);
}

/* A snapshot is read through a clone: neither zvols nor datasets show theirs everywhere. */
static char *
copy_name(const char *name, const char *snapshot)
{
    const char *slash = strchr(name, '/');

    return g_strdup_printf(COPY_PREFIX "%s-%s", slash != NULL ? slash + 1 : name, snapshot);
}

static bool
zfs_snapshot_remove(const QSection *section, const char *name, const char *snapshot, GError **error)
{
    g_autofree char *what = snapshot_of(section, name, snapshot);
    g_autofree char *copy = copy_name(name, snapshot), *clone = zfs_dataset(section, copy);

    /* A reader that was killed leaves its clone. Nothing else reads a point. */
    if (storage_is_point(snapshot)) {
        if (ZFS(NULL, "destroy", what)) {
            return true;
        }
        ZFS(NULL, "destroy", "-r", clone);
    }
    return zfs_destroy(what, error);
}

/* ZFS changes a mounted dataset below the page cache, which goes on showing the old content. */
static bool
unmounted(const QSection *section, const char *name,
          bool (*work)(const char *what, gpointer data, GError **error), gpointer data,
          GError **error)
{
    g_autofree char *what = zfs_dataset(section, name);
    g_autofree char *mounted = zfs_get_one(what, "mounted", NULL);

    if (g_strcmp0(mounted, "yes") == 0 && !zfs_insist("unmount", what, NULL, error)) {
        return false;
    }
    bool ok = work(what, data, error);
    g_autofree char *after = zfs_get_one(what, "mounted", NULL);
    return (g_strcmp0(after, "no") != 0 || ZFS(ok ? error : NULL, "mount", what)) && ok;
}

static bool
do_rollback(const char *what, gpointer snapshot, GError **error)
{
    return zfs_insist("rollback", snapshot, NULL, error);
}

static bool
zfs_rollback(const QSection *section, const char *name, const char *snapshot, GError **error)
{
    g_autofree char *what = snapshot_of(section, name, snapshot);
    g_autofree char *dataset = zfs_dataset(section, name);
    g_autoptr(GError) cause = NULL;

    if (unmounted(section, name, do_rollback, what, &cause)) {
        return true;
    }
    return zfs_fork_blocks_rollback(dataset, snapshot)
               ? zfs_fork_roll_back(section, name, snapshot, error)
               : q_propagate_error(error, &cause);
}

/* ------------------------------------------------------------------ templates, clones, names */

/* Left to itself, ZFS unmounts, finds it still busy, and mounts it again: each time. */
static bool
zfs_move(const char *from, const char *to, GError **error)
{
    g_autofree char *mounted = zfs_get_one(from, "mounted", NULL);
    bool is_mounted = g_strcmp0(mounted, "yes") == 0;

    if (is_mounted && !zfs_insist("unmount", from, NULL, error)) {
        return false;
    }
    bool moved = zfs_fork_rename(from, to, is_mounted || g_strcmp0(mounted, "no") == 0, error);
    if (is_mounted) {
        zfs_insist("mount", moved ? to : from, NULL, NULL); /* else who opens it does */
    }
    return moved;
}

static char *
zfs_rename(const QSection *section, const char *name, uint32_t vmid, const char *wanted,
           GError **error)
{
    g_autofree char *given = choose(section, vmid, wanted, error);

    if (given == NULL) {
        return NULL;
    }
    g_autofree char *from = zfs_dataset(section, name), *to = zfs_dataset(section, given);
    return zfs_move(from, to, error) ? block_name_renamed(name, given) : NULL;
}

static char *
zfs_make_template(const QSection *section, const char *name, GError **error)
{
    g_autofree char *base = block_name_of_template(name, error);

    if (base == NULL) {
        return NULL;
    }
    g_autofree char *from = zfs_dataset(section, name), *to = zfs_dataset(section, base);
    return zfs_move(from, to, error) && zfs_snapshot(section, base, TEMPLATE_SNAPSHOT, error)
               ? g_steal_pointer(&base)
               : NULL;
}

static char *
zfs_clone(const QSection *section, const char *name, const char *snapshot, uint32_t vmid,
          GError **error)
{
    g_autofree char *made = choose(section, vmid, NULL, error);
    g_autofree char *from = snapshot_of(section, name, TEMPLATE_SNAPSHOT);
    const char *slash = strchr(name, '/');

    if (made == NULL) {
        return NULL;
    }
    g_autofree char *to = zfs_dataset(section, made);
    bool is_file = zfs_is_file(section, name);
    g_autoptr(GError) cause = NULL;
    /* A template that was replicated or migrated here has no snapshot yet. */
    bool done = zfs_clone_dataset(from, to, is_file, &cause)
                || (ZFS(NULL, "snapshot", from) ? zfs_clone_dataset(from, to, is_file, error)
                                                : q_propagate_error(error, &cause));
    return done ? g_strdup_printf("%s/%s", slash != NULL ? slash + 1 : name, made) : NULL;
}

static void
zfs_close_snapshot(const QSection *section, const char *name, const char *snapshot)
{
    g_autofree char *copy = copy_name(name, snapshot);
    g_autofree char *what = zfs_dataset(section, copy);

    zfs_discard(section, what, NULL);
}

static char *
zfs_open_snapshot(const QSection *section, const char *name, const char *snapshot, char **inside,
                  GError **error)
{
    g_autofree char *copy = copy_name(name, snapshot);
    g_autofree char *from = snapshot_of(section, name, snapshot), *to = zfs_dataset(section, copy);
    g_autofree char *old = zfs_get_one(to, "type", NULL); /* of one that was killed */
    bool is_file = zfs_is_file(section, name);

    if ((old != NULL && !zfs_discard(section, to, error))
        || !zfs_clone_dataset(from, to, is_file, error)) {
        return NULL;
    }
    if (!zfs_open(section, copy, error)) {
        zfs_destroy(to, NULL);
        return NULL;
    }
    return is_file ? disk_file(section, copy) : zvol_path(to);
}

/* ------------------------------------------------------------------ between nodes */

bool
zfs_send(const QSection *section, const char *name, const char *base, const char *snapshot, int fd,
         GError **error)
{
    g_autofree char *what = snapshot_of(section, name, snapshot);
    g_autofree char *from = base != NULL ? g_strconcat("@", base, NULL) : NULL;
    const char *const argv[] = { "zfs", "send", from != NULL ? "-i" : what, from, what, NULL };

    return zfs_check_send(section, name, error)
           && zfs_run(argv, &(QRunOptions){ .output_fd = fd }, error);
}

static bool
do_receive(const char *what, gpointer fd, GError **error)
{
    const char *const argv[] = { "zfs", "receive", "-F", what, NULL };

    return zfs_run(argv, &(QRunOptions){ .input_fd = *(int *)fd }, error);
}

static bool
zfs_receive(const QSection *section, const char *name, const char *base, const char *snapshot,
            int fd, GError **error)
{
    g_autofree char *what = snapshot_of(section, name, snapshot);

    if (!unmounted(section, name, do_receive, &fd, error)) {
        return false;
    }
    g_autofree char *type = zfs_get_one(what, "type", NULL);
    return type != NULL
           || q_set_error(error, Q_ERROR_INVALID, "the stream held no snapshot '%s'", snapshot);
}

static void
zfspool_names(const QSection *section, const char *name, GPtrArray *names)
{
    const char *pool = q_section_get(section, "pool", "");
    g_autofree char *root = zfs_mount_point(section);

    g_ptr_array_add(names, g_build_filename("/dev/zvol", pool, name, NULL));
    g_ptr_array_add(names, g_build_filename("/", root, name, DISK_FILE, NULL));
}

/* clang-format off */
const StoragePlugin storage_zfspool = {
    .type = "zfspool",
    .activate_pool = zfs_activate,
    .status = zfs_status,
    .list = zfs_list,
    .path = zfs_path,
    .stat = zfs_stat,
    .names = zfspool_names,
    .open = zfs_open,
    .reserve = zfs_reserve,
    .free = zfs_free,
    .free_replica = zfs_free_replica,
    .unreserve = zfs_unreserve,
    .resize = zfs_resize,
    .snapshots = zfs_snapshots,
    .snapshot = zfs_snapshot,
    .snapshot_group = zfs_snapshot_group,
    .snapshot_together = zfs_snapshot_together,
    .snapshot_remove = zfs_snapshot_remove,
    .snapshot_defer = zfs_defer,
    .hold = zfs_hold,
    .release = zfs_release,
    .rollback = zfs_rollback,
    .rolls_back_to_newest = true,
    .make_template = zfs_make_template,
    .clone = zfs_clone,
    .rename = zfs_rename,
    .fork = zfs_fork,
    .shrink = zfs_resize,
    .reclaim = zfs_fork_reclaim,
    .open_snapshot = zfs_open_snapshot,
    .close_snapshot = zfs_close_snapshot,
    .check_send = zfs_check_send,
    .send = zfs_send,
    .receive = zfs_receive,
    .stage = &zfs_stage,
    .changes = zfs_changes,
};
/* clang-format on */
