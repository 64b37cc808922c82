#include "sys/system_disk.h"
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>
#include "sys/clock.h"
#include "sys/paths.h"

/* A symbolic link whose target is the CLOCK_BOOTTIME in ms at which writers stop waiting,
 * or 0 if the disk fails without hanging. */
#define FAILED_LINK Q_RUN_DIR "/disk-failed"
#define MEMORY_DIR Q_RUN_DIR "/records"
#define RESERVE_FILE Q_STATE_DIR "/reserved-space"

enum {
    RESERVE_MAX_BYTES = 16 << 20,
    RESERVE_SHARE = 32,     /* of a small file system */
    STEP_BYTES = 64 * 1024, /* also covers a new directory and the file system's metadata */
    AMPLE_FACTOR = 4,
    HANG_WAIT_MS = 15000,
    POLL_MS = 100,
};

void
q_system_disk_set_state(QDiskState state)
{
    g_autofree char *until = g_strdup_printf(
        "%" G_GINT64_FORMAT, state == Q_DISK_HANGS ? q_clock_boot_ms() + HANG_WAIT_MS : 0);

    unlink(FAILED_LINK ".new");
    if (state == Q_DISK_WORKS) {
        unlink(FAILED_LINK);
    } else if (symlink(until, FAILED_LINK ".new") == 0) {
        (void)rename(FAILED_LINK ".new", FAILED_LINK);
    }
}

/* Returns: -1: @path can be written; else how much longer to wait for the disk */
static int64_t
wait_left_ms(const char *path)
{
    bool is_log = g_str_has_prefix(path, "/var/log/");
    g_autofree char *until = is_log || g_str_has_prefix(path, Q_STATE_DIR "/")
                                 ? g_file_read_link(FAILED_LINK, NULL)
                                 : NULL;

    /* The logs may be on another file system, and trying a read-only one does not block. */
    if (until == NULL || (is_log && strcmp(until, "0") == 0)) {
        return -1;
    }
    return MAX(g_ascii_strtoll(until, NULL, 10) - q_clock_boot_ms(), 0);
}

bool
q_system_disk_check(const char *path, GError **error)
{
    return wait_left_ms(path) < 0
           || q_set_error(error, Q_ERROR_IO,
                          "cannot write '%s': the system disk is read-only or does not respond",
                          path);
}

bool
q_system_disk_wait(const char *path, GError **error)
{
    int64_t left_ms;

    while ((left_ms = wait_left_ms(path)) > 0) {
        g_usleep(POLL_MS * G_TIME_SPAN_MILLISECOND);
    }
    return left_ms < 0 || q_system_disk_check(path, error);
}

char *
q_system_disk_record_path(const char *path)
{
    g_autofree char *in_memory = g_strconcat(MEMORY_DIR, path + strlen(Q_STATE_DIR), NULL);
    g_autofree char *directory = g_path_get_dirname(in_memory);

    return access(in_memory, F_OK) == 0
                   || (wait_left_ms(path) == 0 && g_mkdir_with_parents(directory, 0700) == 0)
               ? g_steal_pointer(&in_memory)
               : g_strdup(path);
}

/* ZFS allocates nothing in advance, and compresses zeros. */
static void
fill_with_noise(int fd, off_t from, off_t to)
{
    g_autofree char *noise = g_malloc(STEP_BYTES);

    for (off_t at = from; at < to; at += STEP_BYTES) {
        if (getrandom(noise, STEP_BYTES, 0) != STEP_BYTES
            || pwrite(fd, noise, (size_t)MIN(STEP_BYTES, to - at), at) < 0) {
            return;
        }
    }
}

void
q_system_disk_reserve(void)
{
    struct statvfs fs;
    struct stat file;

    if (statvfs(Q_STATE_DIR, &fs) != 0) {
        return;
    }
    off_t wanted = (off_t)MIN(RESERVE_MAX_BYTES, fs.f_blocks * fs.f_frsize / RESERVE_SHARE);
    off_t size = stat(RESERVE_FILE, &file) == 0 ? file.st_size : 0;
    int fd = size < wanted && fs.f_bavail * fs.f_frsize > (uint64_t)wanted * AMPLE_FACTOR
                 ? open(RESERVE_FILE, O_WRONLY | O_CREAT | O_CLOEXEC, 0600)
                 : -1;
    if (fd < 0) {
        return;
    }
    if (fallocate(fd, 0, 0, wanted) != 0 || fstat(fd, &file) != 0
        || file.st_blocks * S_BLKSIZE < wanted) {
        fill_with_noise(fd, size, wanted);
    }
    close(fd);
}

bool
q_system_disk_release(const char *path, size_t bytes)
{
    int saved = errno;
    struct stat file;
    bool released =
        g_str_has_prefix(path, Q_STATE_DIR "/") && stat(RESERVE_FILE, &file) == 0
        && file.st_size > (off_t)bytes
        && truncate(RESERVE_FILE, MAX(0, file.st_size - (off_t)bytes - STEP_BYTES)) == 0;

    errno = saved;
    return released;
}
