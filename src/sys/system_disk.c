#include "sys/system_disk.h"
#include <errno.h>
#include <fcntl.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>
#include "sys/paths.h"

#define HUNG_FILE Q_RUN_DIR "/disk-hung"
#define RESERVE_FILE Q_STATE_DIR "/reserved-space"

enum {
    RESERVE_MAX_BYTES = 16 << 20,
    RESERVE_SHARE = 32,     /* of a small file system */
    STEP_BYTES = 64 * 1024, /* also covers a new directory and the file system's metadata */
    AMPLE_FACTOR = 4,
};

bool
q_system_disk_check(const char *path, GError **error)
{
    bool is_ours = g_str_has_prefix(path, Q_STATE_DIR) || g_str_has_prefix(path, Q_DB_DIR)
                   || g_str_has_prefix(path, "/var/log/");

    return !is_ours || access(HUNG_FILE, F_OK) != 0
           || q_set_error(error, Q_ERROR_IO, "cannot write '%s': the disk does not respond", path);
}

void
q_system_disk_set_hung(bool hung)
{
    int fd = hung ? open(HUNG_FILE, O_WRONLY | O_CREAT | O_CLOEXEC, 0644) : -1;

    if (fd >= 0) {
        close(fd);
    } else if (!hung) {
        unlink(HUNG_FILE);
    }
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
