#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/btrfs.h>
#include <linux/magic.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>
#include "storage/files/folder.h"
#include "storage/files/open.h"
#include "storage/plugins/btrfs_priv.h"
#include "sys/process.h"

/*
 * Storage type btrfs. A raw image is a subvolume with one file, images/100/vm-100-disk-0/disk.raw;
 * its snapshot is the read-only subvolume vm-100-disk-0@NAME beside it. Everything else that lies
 * there is as on a storage of type dir.
 */

#define COMMAND_MS 60000

void
btrfs_subvolume_clear(Subvolume *subvolume)
{
    file_volume_clear(&subvolume->parsed);
    g_free(subvolume->folder);
    g_free(subvolume->stem);
    g_free(subvolume->path);
}

static bool
stays_beneath(const QSection *section, const Subvolume *subvolume)
{
    g_autofree char *root = storage_untrusted_root(section);
    g_autofree char *disk = g_build_filename(subvolume->path, BTRFS_DISK_FILE, NULL);
    g_auto(StoragePin) pin = { 0 };
    int failed = storage_pin(root, disk, &pin);

    return failed == 0 || failed == ENOENT;
}

/* Names the subvolume of a raw image; false without an error for volumes of other kinds, and for a
 * link that leads out of an untrusted storage. */
bool
btrfs_locate(const QSection *section, const char *name, Subvolume *found)
{
    if (!file_volume_parse(name, &found->parsed, NULL)
        || strcmp(found->parsed.content, "images") != 0
        || strcmp(found->parsed.format, "raw") != 0) {
        return false;
    }
    g_autofree char *file = dir_volume_path(section, &found->parsed);
    found->folder = g_path_get_dirname(file);
    found->path = g_strndup(file, strlen(file) - strlen(".raw"));
    found->stem = g_path_get_basename(found->path);
    return stays_beneath(section, found);
}

static bool
exists(const QSection *section, const char *name, const Subvolume *subvolume, GError **error)
{
    return access(subvolume->path, F_OK) == 0
           || q_set_error(error, Q_ERROR_NOT_FOUND, "volume '%s:%s' does not exist",
                          q_section_id(section), name);
}

char *
btrfs_snapshot_path(const Subvolume *subvolume, const char *snapshot)
{
    return g_strdup_printf("%s@%s", subvolume->path, snapshot);
}

/* btrfs WORD…: up to five of them */
bool
btrfs_run(GError **error, const char *a, const char *b, const char *c, const char *d, const char *e)
{
    const char *const argv[] = { "btrfs", a, b, c, d, e, NULL };

    return q_run_ok(argv, &(QRunOptions){ .stall_ms = COMMAND_MS }, NULL, error);
}

bool
btrfs_delete(const char *path, GError **error)
{
    return btrfs_run(error, "subvolume", "delete", path, NULL, NULL);
}

/* ------------------------------------------------------------------ state and names */

/* The btrfs tool takes only names, so nobody else may be able to change what they mean. */
static bool
check_only_root_writes(const QSection *section, GError **error)
{
    g_autofree char *root = storage_untrusted_root(section);
    g_autofree char *path = root != NULL ? storage_section_folder(section, "images") : NULL;
    struct stat found;

    for (char *slash; path != NULL && (slash = strrchr(path, '/')) != NULL; *slash = '\0') {
        if (stat(path, &found) == 0
            && (found.st_uid != 0
                || ((found.st_mode & (S_IWGRP | S_IWOTH)) != 0
                    && (storage_path_beneath(root, path) != NULL || !(found.st_mode & S_ISVTX))))) {
            return q_set_error(error, Q_ERROR_DENIED,
                               "on an untrusted btrfs storage, only root may be able to write to "
                               "'%s': change its owner and mode",
                               path);
        }
    }
    return true;
}

static bool
btrfs_activate(const QSection *section, GError **error)
{
    g_autofree char *path = storage_section_path(section);
    struct statfs fs;

    if (!storage_folder_activate(section, error) || !check_only_root_writes(section, error)) {
        return false;
    }
    if (statfs(path, &fs) < 0) {
        return q_set_error_errno(error, errno, "'%s'", path);
    }
    return fs.f_type == BTRFS_SUPER_MAGIC
           || q_set_error(error, Q_ERROR_INVALID, "'%s' is not on a btrfs file system", path);
}

static char *
btrfs_path(const QSection *section, const char *name, char **format, uint32_t *vmid, char **content,
           GError **error)
{
    g_auto(Subvolume) subvolume = { 0 };
    char *path = dir_path(section, name, format, vmid, content, error);

    if (path != NULL && btrfs_locate(section, name, &subvolume)) {
        g_free(path);
        return g_build_filename(subvolume.path, BTRFS_DISK_FILE, NULL);
    }
    return path;
}

static StorageVolume *
btrfs_stat(const QSection *section, const char *name, GError **error)
{
    g_auto(Subvolume) subvolume = { 0 };
    struct stat info;

    if (!btrfs_locate(section, name, &subvolume)) {
        return dir_stat(section, name, error);
    }
    g_autofree char *path = g_build_filename(subvolume.path, BTRFS_DISK_FILE, NULL);
    if (stat(path, &info) < 0) {
        if (errno == ENOENT) {
            q_set_error(error, Q_ERROR_NOT_FOUND, "volume '%s:%s' does not exist",
                        q_section_id(section), name);
        } else {
            q_set_error_errno(error, errno, "volume '%s:%s'", q_section_id(section), name);
        }
        return NULL;
    }
    StorageVolume *volume =
        storage_raw_volume(section, NULL, name, subvolume.parsed.vmid, info.st_size);
    volume->used_bytes = (uint64_t)info.st_blocks * 512;
    volume->ctime_s = info.st_ctime;
    return volume;
}

static void
list_guest(const QSection *section, const char *images, uint32_t vmid, GPtrArray *volumes)
{
    g_autofree char *folder = g_strdup_printf("%s/%u", images, vmid);
    DIR *dir = opendir(folder);

    for (struct dirent *entry; dir != NULL && (entry = readdir(dir)) != NULL;) {
        g_autofree char *name = g_strdup_printf("%u/%s.raw", vmid, entry->d_name);
        StorageVolume *volume =
            entry->d_name[0] != '.' && entry->d_type == DT_DIR && strchr(name, '@') == NULL
                ? btrfs_stat(section, name, NULL)
                : NULL;

        if (volume != NULL) {
            g_ptr_array_add(volumes, volume);
        }
    }
    if (dir != NULL) {
        closedir(dir);
    }
}

static bool
btrfs_list(const QSection *section, const char *content, uint32_t vmid, GPtrArray *volumes,
           GError **error)
{
    g_auto(GStrv) contents = storage_section_content(section);
    g_autofree char *images = storage_section_folder(section, "images");

    if (!dir_list(section, content, vmid, volumes, error)) {
        return false;
    }
    if (content != NULL ? strcmp(content, "images") != 0
                        : !g_strv_contains((const char *const *)contents, "images")) {
        return true;
    }
    if (vmid != 0) {
        list_guest(section, images, vmid, volumes);
        return true;
    }
    DIR *dir = opendir(images);
    for (struct dirent *entry; dir != NULL && (entry = readdir(dir)) != NULL;) {
        guint64 owner;

        if (g_ascii_string_to_unsigned(entry->d_name, 10, 100, 999999999, &owner, NULL)) {
            list_guest(section, images, owner, volumes);
        }
    }
    if (dir != NULL) {
        closedir(dir);
    }
    return true;
}

/* ------------------------------------------------------------------ making and removing */

static bool
make_disk(const Subvolume *subvolume, bool nocow, GError **error)
{
    g_autofree char *path = g_build_filename(subvolume->path, BTRFS_DISK_FILE, NULL);

    if (!btrfs_run(error, "subvolume", "create", subvolume->path, NULL, NULL)) {
        return false;
    }
    if (nocow) { /* inherited by files made below, and only while they are empty */
        const char *const argv[] = { "chattr", "+C", subvolume->path, NULL };
        if (!q_run_ok(argv, &(QRunOptions){ .timeout_ms = COMMAND_MS }, NULL, error)) {
            return false;
        }
    }
    int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0640);
    if (fd < 0) {
        return q_set_error_errno(error, errno, "cannot create '%s'", path);
    }
    close(fd);
    return true;
}

/* A free name for a raw image of @vmid, found in @images. Under the lock. */
static char *
choose_name(const QSection *section, uint32_t vmid, const char *wanted, Subvolume *subvolume,
            GError **error)
{
    g_autofree char *images = storage_section_folder(section, "images");
    g_autofree char *folder = g_strdup_printf("%s/%u", images, vmid);

    g_autoptr(Files) files = files_open(section, error);
    if (files == NULL || (wanted != NULL && !dir_check_wanted(wanted, "raw", error))
        || !dir_make_folder(files, folder, error)) {
        return NULL;
    }
    g_autofree char *file =
        wanted != NULL ? g_strdup(wanted) : dir_free_name(files, folder, vmid, "raw", error);
    g_autofree char *name = file != NULL ? g_strdup_printf("%u/%s", vmid, file) : NULL;
    if (name == NULL) {
        return NULL;
    }
    if (strchr(file, '@') != NULL || !btrfs_locate(section, name, subvolume)) {
        q_set_error(error, Q_ERROR_INVALID, "illegal name '%s'", file);
        return NULL;
    }
    if (access(subvolume->path, F_OK) == 0) {
        q_set_error(error, Q_ERROR_EXISTS, "disk image '%s' already exists", subvolume->path);
        return NULL;
    }
    return g_steal_pointer(&name);
}

static char *
btrfs_reserve(const QSection *section, uint32_t vmid, const char *wanted, const char *format,
              uint64_t size_bytes, GError **error)
{
    g_auto(Subvolume) subvolume = { 0 };

    if (strcmp(format, "raw") != 0) {
        return dir_reserve(section, vmid, wanted, format, size_bytes, error);
    }
    g_autofree char *name = choose_name(section, vmid, wanted, &subvolume, error);
    if (name != NULL
        && !make_disk(&subvolume, q_section_get_bool(section, "nocow", false), error)) {
        btrfs_delete(subvolume.path, NULL); /* if it came so far */
        return NULL;
    }
    return g_steal_pointer(&name);
}

static bool
btrfs_resize(const QSection *section, const char *name, uint64_t size_bytes, GError **error)
{
    g_auto(Subvolume) subvolume = { 0 };

    if (!btrfs_locate(section, name, &subvolume)) {
        return dir_resize(section, name, size_bytes, error);
    }
    g_autofree char *path = g_build_filename(subvolume.path, BTRFS_DISK_FILE, NULL);
    return truncate(path, size_bytes) == 0
           || q_set_error_errno(error, errno, "cannot resize '%s' to %" G_GUINT64_FORMAT " bytes",
                                path, size_bytes);
}

static bool
btrfs_make(const QSection *section, const char *name, const char *format, uint64_t size_bytes,
           GError **error)
{
    return strcmp(format, "raw") == 0 ? btrfs_resize(section, name, size_bytes, error)
                                      : dir_make(section, name, format, size_bytes, error);
}

static bool btrfs_snapshots(const QSection *section, const char *name, GPtrArray *found,
                            GError **error);

/* Where btrfs_adopt() prepares a volume. */
static char *
fresh_path(const Subvolume *subvolume)
{
    return g_strdup_printf("%s/.%s.new", subvolume->folder, subvolume->stem);
}

/* What interrupted work has left: nobody looks for it once the volume is gone. */
static void
clear_beside(const QSection *section, const char *name, const Subvolume *subvolume)
{
    g_autofree char *fresh = fresh_path(subvolume);

    if (access(fresh, F_OK) == 0) {
        btrfs_delete(fresh, NULL);
    }
    btrfs_stage.drop(section, name, NULL);
}

static bool
btrfs_free(const QSection *section, const char *name, GError **error)
{
    g_auto(Subvolume) subvolume = { 0 };
    g_autoptr(GPtrArray) snapshots = storage_snapshots_new();

    if (!btrfs_locate(section, name, &subvolume)) {
        return dir_free(section, name, error);
    }
    clear_beside(section, name, &subvolume);
    if (!exists(section, name, &subvolume, error)
        || !btrfs_snapshots(section, name, snapshots, error)) {
        return false;
    }
    for (guint i = 0; i < snapshots->len; i++) {
        const StorageSnapshot *snapshot = snapshots->pdata[i];
        g_autofree char *path = btrfs_snapshot_path(&subvolume, snapshot->name);

        if (!btrfs_delete(path, error)) {
            return false;
        }
    }
    if (!btrfs_delete(subvolume.path, error)) {
        return false;
    }
    rmdir(subvolume.folder); /* only if that was the guest's last image */
    return true;
}

/* ------------------------------------------------------------------ snapshots */

static char *
uuid_text(const uint8_t *uuid)
{
    GString *text = g_string_new(NULL);

    for (int i = 0; i < BTRFS_UUID_SIZE; i++) {
        g_string_append_printf(text, "%02x", uuid[i]);
    }
    return g_string_free(text, FALSE);
}

/* A snapshot counts only if it is read-only, and, if it was received, received in full: until then
 * it has no UUID of its sender, and can be written. */
StorageSnapshot *
btrfs_read_snapshot(const char *path, const char *name)
{
    static const uint8_t none[BTRFS_UUID_SIZE];
    struct btrfs_ioctl_get_subvol_info_args info = { 0 };
    int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    bool known = fd >= 0 && ioctl(fd, BTRFS_IOC_GET_SUBVOL_INFO, &info) >= 0
                 && (info.flags & 1) != 0; /* BTRFS_ROOT_SUBVOL_RDONLY */

    if (fd >= 0) {
        close(fd);
    }
    if (!known) {
        return NULL;
    }
    bool received = memcmp(info.received_uuid, none, sizeof none) != 0;
    StorageSnapshot *snapshot = g_new0(StorageSnapshot, 1);
    snapshot->name = g_strdup(name);
    snapshot->id = uuid_text(received ? info.received_uuid : info.uuid);
    snapshot->created_s = info.otime.sec;
    snapshot->order = info.otransid;
    return snapshot;
}

static bool
btrfs_snapshots(const QSection *section, const char *name, GPtrArray *found, GError **error)
{
    g_auto(Subvolume) subvolume = { 0 };

    if (!btrfs_locate(section, name, &subvolume)) {
        return dir_snapshots(section, name, found, error);
    }
    g_autofree char *prefix = g_strconcat(subvolume.stem, "@", NULL);
    DIR *dir = opendir(subvolume.folder);
    for (struct dirent *entry; dir != NULL && (entry = readdir(dir)) != NULL;) {
        g_autofree char *path = g_build_filename(subvolume.folder, entry->d_name, NULL);
        StorageSnapshot *snapshot = g_str_has_prefix(entry->d_name, prefix)
                                        ? btrfs_read_snapshot(path, entry->d_name + strlen(prefix))
                                        : NULL;

        if (snapshot != NULL) {
            g_ptr_array_add(found, snapshot);
        }
    }
    if (dir != NULL) {
        closedir(dir);
    }
    return true;
}

static bool
btrfs_snapshot(const QSection *section, const char *name, const char *snapshot, GError **error)
{
    g_auto(Subvolume) subvolume = { 0 };

    if (!btrfs_locate(section, name, &subvolume)) {
        return dir_snapshot(section, name, snapshot, error);
    }
    g_autofree char *path = btrfs_snapshot_path(&subvolume, snapshot);
    return exists(section, name, &subvolume, error)
           && btrfs_run(error, "subvolume", "snapshot", "-r", subvolume.path, path);
}

static bool
btrfs_snapshot_remove(const QSection *section, const char *name, const char *snapshot,
                      GError **error)
{
    g_auto(Subvolume) subvolume = { 0 };

    if (!btrfs_locate(section, name, &subvolume)) {
        return dir_snapshot_remove(section, name, snapshot, error);
    }
    g_autofree char *path = btrfs_snapshot_path(&subvolume, snapshot);
    return btrfs_delete(path, error);
}

/* The volume becomes a writable copy of a snapshot, at once: whoever dies in between leaves the old
 * content or the new one, and a folder whose name begins with a dot. */
bool
btrfs_adopt(const Subvolume *subvolume, const char *snapshot, GError **error)
{
    g_autofree char *fresh = fresh_path(subvolume);
    bool replaces = access(subvolume->path, F_OK) == 0;

    if (access(fresh, F_OK) == 0 && !btrfs_delete(fresh, error)) {
        return false;
    }
    if (!btrfs_run(error, "subvolume", "snapshot", snapshot, fresh, NULL)) {
        return false;
    }
    if (renameat2(AT_FDCWD, fresh, AT_FDCWD, subvolume->path,
                  replaces ? RENAME_EXCHANGE : RENAME_NOREPLACE)
        < 0) {
        q_set_error_errno(error, errno, "cannot rename '%s' to '%s'", fresh, subvolume->path);
        btrfs_delete(fresh, NULL);
        return false;
    }
    return !replaces || btrfs_delete(fresh, error);
}

static bool
btrfs_rollback(const QSection *section, const char *name, const char *snapshot, GError **error)
{
    g_auto(Subvolume) subvolume = { 0 };

    if (!btrfs_locate(section, name, &subvolume)) {
        return dir_rollback(section, name, snapshot, error);
    }
    g_autofree char *path = btrfs_snapshot_path(&subvolume, snapshot);
    return btrfs_adopt(&subvolume, path, error);
}

static char *
btrfs_open_snapshot(const QSection *section, const char *name, const char *snapshot, char **inside,
                    GError **error)
{
    g_auto(Subvolume) subvolume = { 0 };

    if (!btrfs_locate(section, name, &subvolume)) {
        return dir_open_snapshot(section, name, snapshot, inside, error);
    }
    g_autofree char *path = btrfs_snapshot_path(&subvolume, snapshot);
    return g_build_filename(path, BTRFS_DISK_FILE, NULL);
}

/* ------------------------------------------------------------------ templates, clones, names */

static char *
btrfs_clone(const QSection *section, const char *name, const char *snapshot, uint32_t vmid,
            GError **error)
{
    g_auto(Subvolume) source = { 0 }, clone = { 0 };

    if (!btrfs_locate(section, name, &source)) {
        return dir_clone(section, name, snapshot, vmid, error);
    }
    g_autofree char *path =
        snapshot != NULL ? btrfs_snapshot_path(&source, snapshot) : g_strdup(source.path);
    g_autofree char *made = exists(section, name, &source, error)
                                ? choose_name(section, vmid, NULL, &clone, error)
                                : NULL;
    return made != NULL && btrfs_run(error, "subvolume", "snapshot", path, clone.path, NULL)
               ? g_steal_pointer(&made)
               : NULL;
}

/* A subvolume goes to another name with its snapshots. Read-only ones cannot change their folder,
 * so that they are made anew there, in their order; in the same folder they keep their ids. */
static bool
move_subvolume(const QSection *section, const char *name, const Subvolume *from,
               const Subvolume *to, GError **error)
{
    g_autoptr(GPtrArray) snapshots = storage_snapshots_new();

    if (!btrfs_snapshots(section, name, snapshots, error)) {
        return false;
    }
    storage_snapshots_sort(snapshots);
    if (rename(from->path, to->path) < 0) {
        return q_set_error_errno(error, errno, "cannot rename '%s' to '%s'", from->path, to->path);
    }
    for (guint i = 0; i < snapshots->len; i++) {
        const StorageSnapshot *snapshot = snapshots->pdata[i];
        g_autofree char *old = btrfs_snapshot_path(from, snapshot->name);
        g_autofree char *new = btrfs_snapshot_path(to, snapshot->name);

        if (strcmp(from->folder, to->folder) == 0 && rename(old, new) == 0) {
            continue;
        }
        if (!btrfs_run(error, "subvolume", "snapshot", "-r", old, new)
            || !btrfs_delete(old, error)) {
            return false;
        }
    }
    rmdir(from->folder); /* only if that was the guest's last image */
    return true;
}

static char *
btrfs_rename(const QSection *section, const char *name, uint32_t vmid, const char *wanted,
             GError **error)
{
    g_auto(Subvolume) from = { 0 }, to = { 0 };

    if (!btrfs_locate(section, name, &from)) {
        return dir_rename(section, name, vmid, wanted, error);
    }
    g_autofree char *given =
        exists(section, name, &from, error) ? choose_name(section, vmid, wanted, &to, error) : NULL;
    return given != NULL && move_subvolume(section, name, &from, &to, error)
               ? g_steal_pointer(&given)
               : NULL;
}

static char *
btrfs_make_template(const QSection *section, const char *name, GError **error)
{
    g_auto(Subvolume) subvolume = { 0 }, template = { 0 };

    if (!btrfs_locate(section, name, &subvolume)) {
        return dir_make_template(section, name, error);
    }
    if (!g_str_has_prefix(subvolume.stem, "vm-")) {
        q_set_error(error, Q_ERROR_INVALID, "only images named vm-… can become templates");
        return NULL;
    }
    g_autofree char *file = g_strdup_printf("base-%s.raw", subvolume.stem + 3);
    g_autofree char *made = btrfs_rename(section, name, subvolume.parsed.vmid, file, error);
    return made != NULL && btrfs_locate(section, made, &template)
                   && btrfs_run(error, "property", "set", template.path, "ro", "true")
               ? g_steal_pointer(&made)
               : NULL;
}

static void
btrfs_names(const QSection *section, const char *name, GPtrArray *names)
{
    g_autofree char *path = dir_path(section, name, NULL, NULL, NULL, NULL);

    if (path != NULL && g_str_has_suffix(path, ".raw")) {
        g_ptr_array_add(
            names, g_strdup_printf("%.*s/disk.raw", (int)(strlen(path) - strlen(".raw")), path));
    }
}

/* clang-format off */
const StoragePlugin storage_btrfs = {
    .type = "btrfs",
    .attach = storage_folder_attach,
    .activate = btrfs_activate,
    .status = storage_folder_status,
    .list = btrfs_list,
    .path = btrfs_path,
    .stat = btrfs_stat,
    .names = btrfs_names,
    .reserve = btrfs_reserve,
    .make = btrfs_make,
    .free = btrfs_free,
    .snapshots = btrfs_snapshots,
    .snapshot = btrfs_snapshot,
    .snapshot_remove = btrfs_snapshot_remove,
    .rollback = btrfs_rollback,
    .resize = btrfs_resize,
    .make_template = btrfs_make_template,
    .clone = btrfs_clone,
    .rename = btrfs_rename,
    .open_snapshot = btrfs_open_snapshot,
    .send = btrfs_send,
    .receive = btrfs_receive,
    .stage = &btrfs_stage,
    .changes = btrfs_changes,
};
/* clang-format on */
