#include "sys/kernel_files.h"
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include "sys/file.h"

char *
q_sysfs_read(const char *sysfs, const char *name)
{
    g_autofree char *path = g_build_filename(sysfs, name, NULL);

    return g_strchomp(q_file_read_or_empty(path));
}

bool
q_sysfs_write(const char *path, const char *text, GError **error)
{
    int fd = open(path, O_WRONLY | O_CLOEXEC);
    bool done = fd >= 0 && write(fd, text, strlen(text)) == (ssize_t)strlen(text);
    int reason = errno;

    if (fd >= 0) {
        close(fd);
    }
    return done || q_set_error_errno(error, reason, "%s", path);
}

long
q_fdinfo_number(const char *fdinfo, const char *key, int base)
{
    const char *line = fdinfo != NULL ? strstr(fdinfo, key) : NULL;

    return line != NULL ? strtol(line + strlen(key), NULL, base) : 0;
}

pid_t
q_file_lock_holder(const char *path)
{
    struct flock lock = { .l_type = F_WRLCK, .l_whence = SEEK_SET };
    int fd = open(path, O_RDONLY | O_CLOEXEC);

    if (fd < 0) {
        return 0;
    }
    bool held = fcntl(fd, F_GETLK, &lock) == 0 && lock.l_type == F_WRLCK && lock.l_pid > 0;
    close(fd);
    return held ? lock.l_pid : 0;
}
