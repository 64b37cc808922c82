#include "sys/space.h"
#include <errno.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include "sys/clock.h"

#define ZVOL_DIR "/dev/zvol/"
#define RESERVE_MAX_BYTES (UINT64_C(2) << 30)

enum {
    RESERVE_PERCENT = 5,
    CHECK_BYTES = 1024 * 1024,
    RUN_CHECK_MS = 20,
    DEFAULT_TICK_MS = 1000,
    POOL_CHECK_MS = 1000,
    ZFS_MS = 5000,
};

uint64_t
q_space_reserve_bytes(uint64_t total_bytes)
{
    return MIN(RESERVE_MAX_BYTES, total_bytes / 100 * RESERVE_PERCENT);
}

/* GLib's own text has a no-break space, and depends on the locale. */
static char *
size_text(uint64_t bytes)
{
    static const char *const units[] = { "KiB", "MiB", "GiB", "TiB" };
    uint64_t tenths = (bytes * 10 + 1023) / 1024;
    size_t unit = 0;

    for (; tenths >= 10240 && unit + 1 < G_N_ELEMENTS(units); unit++) {
        tenths = (tenths + 1023) / 1024;
    }
    return g_strdup_printf("%" G_GUINT64_FORMAT ".%d %s", tenths / 10, (int)(tenths % 10),
                           units[unit]);
}

bool
q_space_check_counted(const char *name, uint64_t total_bytes, uint64_t free_bytes, uint64_t bytes,
                      uint64_t rest_bytes, GError **error)
{
    uint64_t reserve = q_space_reserve_bytes(total_bytes);

    if (total_bytes == 0 || free_bytes >= reserve + bytes) {
        return true;
    }
    g_autofree char *missing = size_text(reserve + bytes + rest_bytes - free_bytes);
    g_autofree char *reserved = size_text(reserve);
    return q_set_error(error, Q_ERROR_FULL,
                       "No space left for '%s': %s %s missing (the last %s of its file system "
                       "are kept free)",
                       name, rest_bytes > 0 ? "up to" : "at least", missing, reserved);
}

static bool
check_fs(const char *name, const struct statvfs *fs, uint64_t bytes, uint64_t rest_bytes,
         GError **error)
{
    return q_space_check_counted(name, (uint64_t)fs->f_blocks * fs->f_frsize,
                                 (uint64_t)fs->f_bavail * fs->f_frsize, bytes, rest_bytes, error);
}

/* Returns: -1 if it is unknown */
static int64_t
zfs_bytes(const char *dataset, const char *property)
{
    const char *const argv[] = { "zfs", "get", "-Hp", "-o", "value", property, dataset, NULL };
    g_autofree char *out = NULL;

    return q_run_ok(argv, &(QRunOptions){ .timeout_ms = ZFS_MS }, &out, NULL)
                   && g_ascii_isdigit(out[0])
               ? g_ascii_strtoll(out, NULL, 10)
               : -1;
}

/* A sparse ZFS volume fills its pool, which often holds the root file system too. A volume's own
 * `available` includes what is reserved for it. */
static bool
check_zvol(const char *path, uint64_t bytes, uint64_t rest_bytes, GError **error)
{
    static _Thread_local int64_t due_ms; /* the commands are too slow for every write */
    const char *dataset = path + strlen(ZVOL_DIR);

    if (q_clock_mono_ms() < due_ms) {
        return true;
    }
    g_autofree char *pool = g_strndup(dataset, strcspn(dataset, "/"));
    int64_t used = zfs_bytes(pool, "used"), available = zfs_bytes(pool, "available");
    bool ok = used < 0 || available < 0
              || q_space_check_counted(path, used + available, available, bytes, rest_bytes, NULL);
    if (!ok) {
        int64_t own = zfs_bytes(dataset, "available");

        ok = q_space_check_counted(path, used + available, MAX(available, own), bytes, rest_bytes,
                                   error);
    }
    due_ms = ok ? q_clock_mono_ms() + POOL_CHECK_MS : 0;
    return ok;
}

bool
q_space_check_is_slow(const char *path)
{
    return path != NULL && g_str_has_prefix(path, ZVOL_DIR);
}

bool
q_space_check(const char *path, uint64_t bytes, uint64_t rest_bytes, GError **error)
{
    g_autofree char *existing = g_strdup(path);
    struct statvfs fs;

    if (q_space_check_is_slow(path)) {
        return check_zvol(path, bytes, rest_bytes, error);
    }
    if (path == NULL || path[0] != '/' || g_str_has_prefix(path, "/dev/")) {
        return true;
    }
    while (statvfs(existing, &fs) != 0) {
        if (errno != ENOENT) {
            return true; /* the write will report what is wrong */
        }
        char *parent = g_path_get_dirname(existing);
        g_free(existing);
        existing = parent;
    }
    return check_fs(path, &fs, bytes, rest_bytes, error);
}

bool
q_space_check_fd(int fd, uint64_t bytes, uint64_t rest_bytes, GError **error)
{
    struct stat info;
    struct statvfs fs;

    if (fstat(fd, &info) != 0 || !S_ISREG(info.st_mode) || fstatvfs(fd, &fs) != 0
        || check_fs("", &fs, bytes, rest_bytes, NULL)) {
        return true;
    }
    g_autofree char *link = g_strdup_printf("/proc/self/fd/%d", fd);
    g_autofree char *path = g_file_read_link(link, NULL);
    return check_fs(path != NULL ? path : link, &fs, bytes, rest_bytes, error);
}

bool
q_space_is_due(uint64_t *unchecked_bytes, uint64_t bytes)
{
    bool due = *unchecked_bytes == 0 || *unchecked_bytes + bytes > CHECK_BYTES;

    *unchecked_bytes = due ? bytes : *unchecked_bytes + bytes;
    return due;
}

static bool
has_room(QSpaceWatch *watch)
{
    struct stat info;
    uint64_t written = stat(watch->path, &info) == 0 ? (uint64_t)info.st_blocks * S_BLKSIZE : 0;

    return watch->error == NULL
           && q_space_check(watch->path, 1, watch->size_bytes - MIN(written, watch->size_bytes),
                            &watch->error);
}

static bool
on_tick(const char *out, gpointer data)
{
    QSpaceWatch *watch = data;
    const QRunOptions *options = &watch->options;
    int64_t now_ms = q_clock_mono_ms();

    if (!has_room(watch)) {
        return false;
    }
    if (options->tick == NULL
        || now_ms - watch->ticked_ms
               < (options->tick_ms > 0 ? options->tick_ms : DEFAULT_TICK_MS)) {
        return true;
    }
    watch->ticked_ms = now_ms;
    return options->tick(out, options->data);
}

bool
q_space_watch_begin(QSpaceWatch *watch, QRunOptions *options, const char *path, uint64_t size_bytes,
                    GError **error)
{
    *watch = (QSpaceWatch){ *options, path, size_bytes, q_clock_mono_ms(), NULL };
    options->tick = on_tick;
    options->tick_ms = RUN_CHECK_MS;
    options->data = watch;
    return has_room(watch) || q_propagate_error(error, &watch->error);
}

/* Checks also after a success: a fast writer may have passed the reserve between two ticks. */
bool
q_space_watch_end(QSpaceWatch *watch, GError **error)
{
    return has_room(watch) || q_propagate_error(error, &watch->error);
}

bool
q_space_run(const char *const *argv, const QRunOptions *options, const char *path,
            uint64_t size_bytes, GError **error)
{
    QRunOptions watched = options != NULL ? *options : (QRunOptions){ 0 };
    g_autoptr(GError) failure = NULL;
    QSpaceWatch watch;

    if (!q_space_watch_begin(&watch, &watched, path, size_bytes, error)) {
        return false;
    }
    bool done = q_run_ok(argv, &watched, NULL, &failure);
    return q_space_watch_end(&watch, error) && (done || q_propagate_error(error, &failure));
}
