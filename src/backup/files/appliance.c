#include "backup/files/appliance.h"
#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <stdatomic.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/utsname.h>
#include "base/property_string.h"
#include "sys/clock.h"
#include "sys/file.h"
#include "sys/library.h"
#include "sys/process.h"

#define INPUTS "/usr/lib/*/guestfs/supermin.d"
/* supermin copies only packaged files, but a compiler from outside Debian may have redirected this
 * library's link. The appliance would then not start. */
#define MORE_FILES "/usr/lib/*/libstdc++.so.6*\n"

constexpr int MEMORY_MIB = 768;
constexpr int BUILD_TIMEOUT_MS = 600000;
constexpr int64_t READ_MAX_BYTES = 2 << 20; /* the protocol allows messages of 4 MiB */
constexpr int64_t STUB_MAX_BYTES = 1 << 20; /* of an extended or BIOS boot partition */

/* The library's stable ABI, as guestfs(3) documents it. Its headers would make the whole library a
 * build dependency. */
typedef struct Handle Handle;
enum { DRIVE_READONLY = 0, DRIVE_FORMAT = 1, DRIVE_PROTOCOL = 5, DRIVE_SERVER = 6 };

typedef struct {
    int64_t dev, ino, mode, nlink, uid, gid, rdev, size, blksize, blocks, atime_s, atime_ns,
        mtime_s, mtime_ns, ctime_s, ctime_ns, spare[6];
} Stat;

typedef struct {
    uint32_t length;
    Stat *items;
} StatList;

typedef struct {
    uint32_t length;
    struct {
        char *name;
        uint32_t length;
        char *value;
    } * items;
} XattrList;

#define FUNCTIONS(F)                                                                               \
    F(Handle *, create, void)                                                                      \
    F(void, set_error_handler, Handle *, void *, void *)                                           \
    F(const char *, last_error, Handle *)                                                          \
    F(int, last_errno, Handle *)                                                                   \
    F(int, set_memsize, Handle *, int)                                                             \
    F(int, set_recovery_proc, Handle *, int)                                                       \
    F(int, config, Handle *, const char *, const char *)                                           \
    F(int, add_drive_opts, Handle *, const char *, ...)                                            \
    F(int, launch, Handle *)                                                                       \
    F(int, ping_daemon, Handle *)                                                                  \
    F(char **, list_devices, Handle *)                                                             \
    F(char **, list_partitions, Handle *)                                                          \
    F(char **, list_md_devices, Handle *)                                                          \
    F(char **, lvs, Handle *)                                                                      \
    F(char *, vfs_type, Handle *, const char *)                                                    \
    F(int64_t, blockdev_getsize64, Handle *, const char *)                                         \
    F(int, mkmountpoint, Handle *, const char *)                                                   \
    F(int, mount_options, Handle *, const char *, const char *, const char *)                      \
    F(char **, ls, Handle *, const char *)                                                         \
    F(Stat *, lstatns, Handle *, const char *)                                                     \
    F(StatList *, lstatnslist, Handle *, const char *, char *const *)                              \
    F(char *, readlink, Handle *, const char *)                                                    \
    F(XattrList *, lgetxattrs, Handle *, const char *)                                             \
    F(char *, pread, Handle *, const char *, int, int64_t, size_t *)                               \
    F(void, free_statns, Stat *)                                                                   \
    F(void, free_statns_list, StatList *)                                                          \
    F(void, free_xattr_list, XattrList *)

#define DECLARE(result, name, ...) result (*name)(__VA_ARGS__);
#define SYMBOL(result, name, ...) { "guestfs_" #name, (void **)&guestfs.name },

static struct {
    FUNCTIONS(DECLARE)
} guestfs;

struct Appliance {
    Handle *handle;
    GMutex lock;
    _Atomic int64_t busy_since_ms;
    GPtrArray *volumes;
};

/* ------------------------------------------------------------------ on the host */

static char *
find_inputs(GError **error)
{
    glob_t found = {};
    char *path = glob(INPUTS, 0, nullptr, &found) == 0 ? g_strdup(found.gl_pathv[0]) : nullptr;

    globfree(&found);
    if (path == nullptr) {
        q_set_error(error, Q_ERROR_UNSUPPORTED,
                    "restoring single files needs libguestfs on this node. Run: apt install "
                    "libguestfs0 libguestfs-xfs");
    }
    return path;
}

bool
appliance_check_installed(GError **error)
{
    g_autofree char *inputs = find_inputs(error);

    return inputs != nullptr;
}

static bool
create_once(const char *path, const char *text, GError **error)
{
    return g_file_test(path, G_FILE_TEST_EXISTS)
           || q_file_write_atomic(path, text, strlen(text), 0644, error);
}

bool
appliance_build(const char *directory, GError **error)
{
    g_autofree char *inputs = find_inputs(error);
    g_autofree char *lock_path = g_strconcat(directory, ".lock", nullptr);
    g_autofree char *more = g_strconcat(directory, ".files", nullptr);
    g_autofree char *marker = g_build_filename(directory, "README.fixed", nullptr);
    g_autofree char *parent = g_path_get_dirname(directory);
    g_autofree char *attempts = g_strconcat(strrchr(directory, '/') + 1, ".????????", nullptr);
    g_autofree char *complaint = nullptr;
    struct utsname host;

    if (inputs == nullptr) {
        return false;
    }
    g_autoptr(QFileLock) lock = q_file_lock(lock_path, BUILD_TIMEOUT_MS, error);
    if (lock == nullptr || !create_once(more, MORE_FILES, error)) {
        return false;
    }
    g_autoptr(GPtrArray) leftovers = q_dir_names(parent, attempts); /* of interrupted builds */
    for (guint i = 0; i < leftovers->len; i++) {
        g_autofree char *path = g_build_filename(parent, leftovers->pdata[i], nullptr);

        q_dir_remove(path);
    }
    uname(&host);
    const char *const argv[] = { "supermin", "--build", "--if-newer", "--copy-kernel",
                                 "--format", "ext2",    "--host-cpu", host.machine,
                                 inputs,     more,      "-o",         directory,
                                 nullptr };
    int status =
        q_run(argv, &(QRunOptions){ .timeout_ms = BUILD_TIMEOUT_MS }, nullptr, &complaint, error);
    if (status != 0) {
        return status > 0
               && q_set_error(error, Q_ERROR_IO,
                              "cannot build the appliance of libguestfs, which needs a kernel in "
                              "/boot and free space in %s: %.*s",
                              parent, (int)strcspn(complaint, "\n"), complaint);
    }
    /* supermin copies the kernel with its old date, and would find it outdated each time. */
    g_autofree char *kernel = g_build_filename(directory, "kernel", nullptr);
    utimensat(AT_FDCWD, kernel, nullptr, 0);
    /* With this file, libguestfs uses the directory as it is. */
    return create_once(marker, "", error);
}

/* ------------------------------------------------------------------ calls */

typedef Appliance Turn;

static Turn *
turn_begin(Appliance *appliance)
{
    g_mutex_lock(&appliance->lock);
    appliance->busy_since_ms = q_clock_mono_ms();
    return appliance;
}

static void
turn_end(Turn *turn)
{
    turn->busy_since_ms = 0;
    g_mutex_unlock(&turn->lock);
}

G_DEFINE_AUTOPTR_CLEANUP_FUNC(Turn, turn_end)

static bool
fail(const Turn *turn, GError **error)
{
    int number = guestfs.last_errno(turn->handle);
    const char *text = number != 0 ? g_strerror(number) : guestfs.last_error(turn->handle);
    bool is_missing = number == ENOENT || number == ENOTDIR;

    text = text != nullptr ? text : "unknown error";
    return q_set_error(error, is_missing ? Q_ERROR_NOT_FOUND : Q_ERROR_IO, "%.*s",
                       (int)strcspn(text, "\n"), text);
}

int64_t
appliance_busy_ms(Appliance *appliance)
{
    int64_t since_ms = appliance->busy_since_ms;

    return since_ms != 0 ? q_clock_mono_ms() - since_ms : 0;
}

bool
appliance_responds(Appliance *appliance)
{
    g_autoptr(Turn) turn = turn_begin(appliance);

    return guestfs.ping_daemon(turn->handle) == 0;
}

/* ------------------------------------------------------------------ volumes */

static const char *
obstacle_of(const char *type)
{
    if (q_is_word_of("crypto_LUKS BitLocker", type)) {
        return "it is encrypted";
    }
    if (*type == '\0') {
        return "it has no known file system";
    }
    return g_str_has_suffix(type, "_member") ? "its format is not supported" : nullptr;
}

/* @name: (transfer full) */
static void
add_volume(Appliance *appliance, const char *device, char *name)
{
    char *type = guestfs.vfs_type(appliance->handle, device);
    ApplianceVolume volume = { name, type != nullptr ? type : g_strdup(""),
                               guestfs.blockdev_getsize64(appliance->handle, device) };

    if (q_is_word_of("LVM2_member linux_raid_member swap", volume.type)
        || (*volume.type == '\0' && volume.size_bytes >= 0
            && volume.size_bytes <= STUB_MAX_BYTES)) {
        g_free(volume.type);
        g_free(name);
        return;
    }
    volume.obstacle = obstacle_of(volume.type);
    volume.device = g_strdup(device);
    volume.mount_point = g_strdup_printf("/quorate-volume-%u", appliance->volumes->len);
    g_ptr_array_add(appliance->volumes, g_memdup2(&volume, sizeof volume));
}

/* The device itself, unless it has partitions. */
static void
add_device(Appliance *appliance, const char *device, const char *name, char **partitions)
{
    bool has_partitions = false;

    for (char **partition = partitions; *partition != nullptr; partition++) {
        const char *rest = g_str_has_prefix(*partition, device) ? *partition + strlen(device) : "";
        bool has_letter = g_str_has_prefix(device, "/dev/md");

        if (q_matches(has_letter ? "p[0-9]+" : "[0-9]+", rest)) {
            add_volume(appliance, *partition,
                       g_strconcat(name, "-part", rest + has_letter, nullptr));
            has_partitions = true;
        }
    }
    if (!has_partitions) {
        add_volume(appliance, device, g_strdup(name));
    }
}

static bool
find_volumes(Appliance *appliance, char **exports, GError **error)
{
    g_auto(GStrv) disks = nullptr, partitions = nullptr, arrays = nullptr, logical = nullptr;

    if ((disks = guestfs.list_devices(appliance->handle)) == nullptr
        || (partitions = guestfs.list_partitions(appliance->handle)) == nullptr
        || (arrays = guestfs.list_md_devices(appliance->handle)) == nullptr
        || (logical = guestfs.lvs(appliance->handle)) == nullptr) {
        return fail(appliance, error);
    }
    if (g_strv_length(disks) != g_strv_length(exports)) {
        return q_set_error(error, Q_ERROR_IO, "it has found %u of %u disks", g_strv_length(disks),
                           g_strv_length(exports));
    }
    for (size_t i = 0; disks[i] != nullptr; i++) {
        add_device(appliance, disks[i], exports[i] + strlen("drive-"), partitions);
    }
    for (char **array = arrays; *array != nullptr; array++) {
        g_autofree char *name = g_path_get_basename(*array);

        add_device(appliance, *array, name, partitions);
    }
    for (char **device = logical; *device != nullptr; device++) {
        g_autoptr(GString) name = g_string_new(*device); /* "/dev/VG/LV" */

        g_string_replace(name, "-", "--", 0); /* as in /dev/mapper */
        g_string_replace(name, "/dev/", "lvm/", 1);
        add_volume(appliance, *device, g_strdelimit(g_strdup(name->str), "/", '-'));
    }
    return true;
}

static bool
launch(Appliance *appliance, const char *socket, char **exports, GError **error)
{
    g_autofree char *server = g_strconcat("unix:", socket, nullptr);
    Handle *handle = appliance->handle;

    guestfs.set_error_handler(handle, nullptr, nullptr);
    guestfs.set_memsize(handle, MEMORY_MIB);
    guestfs.set_recovery_proc(handle, 0);
    guestfs.config(handle, "-sandbox",
                   "on,obsolete=deny,elevateprivileges=deny,spawn=deny,resourcecontrol=deny");
    for (char **export = exports; *export != nullptr; export ++) {
        if (guestfs.add_drive_opts(handle, *export, DRIVE_READONLY, 1, DRIVE_FORMAT, "raw",
                                   DRIVE_PROTOCOL, "nbd", DRIVE_SERVER,
                                   (char *[]){ server, nullptr }, -1)
            != 0) {
            return fail(appliance, error);
        }
    }
    return guestfs.launch(handle) == 0 || fail(appliance, error);
}

Appliance *
appliance_start(const char *socket, char **exports, GError **error)
{
    static const QLibrarySymbol symbols[] = { FUNCTIONS(SYMBOL) };
    g_autofree char *failure = q_library_load("libguestfs.so.0", symbols, G_N_ELEMENTS(symbols));
    Handle *handle = failure == nullptr ? guestfs.create() : nullptr;

    if (handle == nullptr) {
        q_set_error(error, Q_ERROR_IO, "cannot use the package libguestfs0: %s",
                    failure != nullptr ? failure : g_strerror(errno));
        return nullptr;
    }
    Appliance *appliance = g_new0(Appliance, 1);
    appliance->handle = handle;
    appliance->volumes = g_ptr_array_new();
    if (!launch(appliance, socket, exports, error) || !find_volumes(appliance, exports, error)) {
        q_prefix_error(error, "cannot start the appliance of libguestfs: ");
        g_ptr_array_unref(appliance->volumes);
        g_clear_pointer(&appliance, g_free);
    }
    return appliance;
}

const GPtrArray *
appliance_volumes(const Appliance *appliance)
{
    return appliance->volumes;
}

bool
appliance_mount(Appliance *appliance, ApplianceVolume *volume, GError **error)
{
    const char *options = strcmp(volume->type, "xfs") == 0 ? "ro,nouuid" /* for snapshots */
                          : strcmp(volume->type, "btrfs") == 0
                              ? "ro,subvolid=5" /* all subvolumes */
                          : strcmp(volume->type, "vfat") == 0 ? "ro,utf8"
                                                              : "ro";
    g_autoptr(Turn) turn = turn_begin(appliance);

    if (volume->obstacle != nullptr) {
        return q_set_error(error, Q_ERROR_UNSUPPORTED, "%s. Restore the VM to get its files",
                           volume->obstacle);
    }
    if (!volume->is_mounted) {
        guestfs.mkmountpoint(turn->handle, volume->mount_point); /* a retry finds it there */
        volume->is_mounted =
            guestfs.mount_options(turn->handle, options, volume->device, volume->mount_point) == 0;
    }
    return volume->is_mounted || fail(turn, error)
           || q_prefix_error(error, "cannot mount its %s file system: ", volume->type);
}

/* ------------------------------------------------------------------ files */

void
appliance_file_free(ApplianceFile *file)
{
    g_free(file->name);
    g_free(file->target);
    g_free(file);
}

static ApplianceFile *
file_new(const Turn *turn, const char *path, const Stat *stat)
{
    ApplianceFile file = { g_path_get_basename(path),
                           stat->ino != -1 && stat->size >= 0,
                           (uint32_t)stat->mode,
                           (uint32_t)stat->uid,
                           (uint32_t)stat->gid,
                           stat->size,
                           stat->mtime_s,
                           stat->nlink,
                           stat->dev,
                           stat->ino,
                           stat->rdev };

    if (file.is_readable && S_ISLNK(file.mode)) {
        file.target = guestfs.readlink(turn->handle, path);
        file.is_readable = file.target != nullptr;
    }
    return g_memdup2(&file, sizeof file);
}

ApplianceFile *
appliance_stat(Appliance *appliance, const char *path, GError **error)
{
    g_autoptr(Turn) turn = turn_begin(appliance);
    Stat *stat = guestfs.lstatns(turn->handle, path);

    if (stat == nullptr) {
        fail(turn, error);
        return nullptr;
    }
    ApplianceFile *file = file_new(turn, path, stat);
    guestfs.free_statns(stat);
    return file;
}

static bool
add_files(Appliance *appliance, const char *path, char **names, GPtrArray *files, GError **error)
{
    g_autoptr(Turn) turn = turn_begin(appliance);
    StatList *stats = guestfs.lstatnslist(turn->handle, path, names);

    if (stats == nullptr) {
        return fail(turn, error);
    }
    bool is_valid = stats->length == g_strv_length(names);
    for (uint32_t i = 0; is_valid && i < stats->length; i++) {
        g_autofree char *child = g_strconcat(path, "/", names[i], nullptr);

        /* Such a name would lead out of the directory into which a download is unpacked. */
        is_valid = strchr(names[i], '/') == nullptr && *names[i] != '\0'
                   && strcmp(names[i], ".") != 0 && strcmp(names[i], "..") != 0
                   && strlen(child) < 2 * PATH_MAX;
        g_ptr_array_add(files, file_new(turn, child, &stats->items[i]));
    }
    guestfs.free_statns_list(stats);
    return is_valid || q_set_error(error, Q_ERROR_IO, "the directory is corrupt");
}

static char **
list_names(Appliance *appliance, const char *path, GError **error)
{
    g_autoptr(Turn) turn = turn_begin(appliance);
    char **names = guestfs.ls(turn->handle, path);

    if (names == nullptr) {
        fail(turn, error);
    }
    return names;
}

GPtrArray *
appliance_list(Appliance *appliance, const char *path, GError **error)
{
    constexpr size_t BATCH = 1000;
    g_auto(GStrv) names = list_names(appliance, path, error);
    g_autoptr(GPtrArray) files =
        g_ptr_array_new_with_free_func((GDestroyNotify)appliance_file_free);

    if (names == nullptr) {
        return nullptr;
    }
    for (size_t at = 0, count = g_strv_length(names); at < count; at += BATCH) {
        char *batch[BATCH + 1] = {};

        memcpy(batch, names + at, MIN(count - at, BATCH) * sizeof *names);
        if (!add_files(appliance, path, batch, files, error)) {
            return nullptr;
        }
    }
    return g_steal_pointer(&files);
}

GHashTable *
appliance_xattrs(Appliance *appliance, const char *path, GError **error)
{
    g_autoptr(Turn) turn = turn_begin(appliance);
    XattrList *list = guestfs.lgetxattrs(turn->handle, path);

    if (list == nullptr && guestfs.last_errno(turn->handle) != ENOTSUP) {
        fail(turn, error);
        return nullptr;
    }
    GHashTable *xattrs =
        g_hash_table_new_full(g_str_hash, g_str_equal, g_free, (GDestroyNotify)g_bytes_unref);
    for (uint32_t i = 0; list != nullptr && i < list->length; i++) {
        g_hash_table_insert(xattrs, g_strdup(list->items[i].name),
                            g_bytes_new(list->items[i].value, list->items[i].length));
    }
    g_clear_pointer(&list, guestfs.free_xattr_list);
    return xattrs;
}

GBytes *
appliance_read(Appliance *appliance, const char *path, int64_t offset, int64_t max_bytes,
               GError **error)
{
    g_autoptr(Turn) turn = turn_begin(appliance);
    size_t length = 0;
    g_autofree char *bytes =
        guestfs.pread(turn->handle, path, (int)MIN(max_bytes, READ_MAX_BYTES), offset, &length);

    if (bytes == nullptr) {
        fail(turn, error);
        return nullptr;
    }
    if (length == 0 || length > (size_t)max_bytes) {
        q_set_error(error, Q_ERROR_IO, "the file's data does not match its size");
        return nullptr;
    }
    return g_bytes_new_take(g_steal_pointer(&bytes), length);
}
