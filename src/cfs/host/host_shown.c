#include "cfs/host/host_shown.h"
#include <errno.h>
#include <fcntl.h>
#include <unistd.h>
#include "sys/file.h"
#include "sys/log.h"

int
cfs_shown_open(const char *path)
{
    if (path == NULL) {
        return -1;
    }
    g_autofree char *directory = g_path_get_dirname(path);
    q_file_make_dir(directory, 0750, NULL);
    int fd = open(path, O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
    if (fd < 0) {
        q_warn("cannot open '%s': %s", path, g_strerror(errno));
    }
    return fd;
}

void
cfs_shown_close(int fd)
{
    if (fd >= 0) {
        close(fd);
    }
}

Digest
cfs_shown_read(int fd)
{
    Digest shown = { 0 };

    return fd >= 0 && pread(fd, &shown, sizeof shown, 0) == sizeof shown ? shown : (Digest){ 0 };
}

void
cfs_shown_write(int fd, Digest shown)
{
    if (fd >= 0 && pwrite(fd, &shown, sizeof shown, 0) != sizeof shown) {
        q_debug("cannot record the visible state: %s", g_strerror(errno));
    }
}
