#include "sys/fd.h"
#include <errno.h>
#include <fcntl.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/un.h>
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

void
q_raise_file_limit(void)
{
    struct rlimit limit;

    if (getrlimit(RLIMIT_NOFILE, &limit) == 0) {
        limit.rlim_cur = limit.rlim_max;
        setrlimit(RLIMIT_NOFILE, &limit);
    }
}

static int
open_unix(const char *path, int type, bool listens)
{
    struct sockaddr_un address = { .sun_family = AF_UNIX };
    int fd = socket(AF_UNIX, type | SOCK_CLOEXEC, 0);

    g_strlcpy(address.sun_path, path, sizeof address.sun_path);
    if (fd < 0
        || (listens
                ? bind(fd, (struct sockaddr *)&address, sizeof address) == 0 && listen(fd, 1) == 0
                : connect(fd, (struct sockaddr *)&address, sizeof address) == 0)) {
        return fd;
    }
    int reason = errno;
    close(fd);
    errno = reason;
    return -1;
}

int
q_unix_connect(const char *path, int type)
{
    return open_unix(path, type, false);
}

int
q_unix_listen(const char *path)
{
    return open_unix(path, SOCK_STREAM, true);
}

int
q_unix_listen_for_packets(const char *path)
{
    return open_unix(path, SOCK_SEQPACKET, true);
}
