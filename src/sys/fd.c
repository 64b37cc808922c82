#include "sys/fd.h"
#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

bool
q_write_all(int fd, const void *bytes, size_t length)
{
    const char *data = bytes;

    while (length > 0) {
        ssize_t written = write(fd, data, length);

        if (written < 0 && errno == EINTR) {
            continue;
        }
        if (written < 0) {
            return false;
        }
        data += written;
        length -= written;
    }
    return true;
}

bool
q_sync_path(const char *path, int flags, GError **error)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC | flags);
    bool ok = fd >= 0 && fsync(fd) == 0;

    if (!ok) {
        q_set_error_errno(error, errno, "fsync of '%s'", path);
    }
    if (fd >= 0) {
        close(fd);
    }
    return ok;
}
