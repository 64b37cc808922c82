#include "block/image_seal.h"
#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>
#include "block/image.h"
#include "storage/files/open_volume.h"

/* zfs-fuse cannot be told from other file systems of FUSE. */
static bool
may_be_on_zfs(int fd)
{
    struct statfs system;

    return fstatfs(fd, &system) == 0
           && (system.f_type == ZFS_MAGIC || system.f_type == FUSE_SUPER_MAGIC);
}

/* An fsync() on ZFS only writes the intent log, and a write that is replayed from there after a
 * crash gets the time of the replay. A change of attributes is replayed with its own time. */
static bool
log_modification_time(int fd)
{
    struct stat file;

    if (fstat(fd, &file) != 0) {
        return false;
    }
    if (!S_ISREG(file.st_mode) || !may_be_on_zfs(fd)) {
        return true;
    }
    const struct timespec times[] = { file.st_atim, file.st_mtim };
    /* A file system that refuses this, as for an immutable image, still has the data. */
    return futimens(fd, times) != 0 || fsync(fd) == 0;
}

bool
replication_image_seal(const char *path, GError **error)
{
    if (!replication_image_sync(path, error)) {
        return false;
    }
    if (path[0] != '/' || g_str_has_prefix(path, "/dev/")) {
        return true;
    }
    int fd = storage_open_volume(path, O_RDONLY, NULL);
    bool done = (fd >= 0 && log_modification_time(fd))
                || q_set_error_errno(error, errno, "cannot write '%s' to disk", path);
    if (fd >= 0) {
        close(fd);
    }
    return done;
}
