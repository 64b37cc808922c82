#include "guest/volume/image_writers.h"
#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <signal.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>
#include "guest/volume/image_locks.h"
#include "sys/process.h"

enum { LSBLK_MS = 10000 };

/* These grant a lease only with the server's consent. */
static bool
is_on_network(int fd)
{
    struct statfs filesystem;

    return fstatfs(fd, &filesystem) != 0 || filesystem.f_type == NFS_SUPER_MAGIC
           || filesystem.f_type == CIFS_SUPER_MAGIC || filesystem.f_type == SMB2_SUPER_MAGIC;
}

/* Linux refuses a read lease on a file that is open for writing, also by a loop device. */
static bool
is_open_for_writing(const char *path)
{
    int fd = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);

    if (fd < 0) {
        return false;
    }
    /* An open() by another process signals the lease's holder. SIGURG is ignored. */
    bool is_open = !is_on_network(fd) && fcntl(fd, F_SETSIG, SIGURG) == 0
                   && fcntl(fd, F_SETLEASE, F_RDLCK) != 0 && errno == EAGAIN;
    fcntl(fd, F_SETLEASE, F_UNLCK);
    close(fd);
    return is_open;
}

/* The host may hold a device without using it, as when it has activated the guest's own LVM. */
static bool
is_mounted(const char *device)
{
    const char *argv[] = { "lsblk", "--noheadings", "--output", "MOUNTPOINT", device, NULL };
    g_autofree char *mounts = NULL;

    return q_run_ok(argv, &(QRunOptions){ .timeout_ms = LSBLK_MS }, &mounts, NULL)
           && *g_strstrip(mounts) != '\0';
}

char *
image_find_writer(const char *path, uint32_t vmid)
{
    char *writer = image_lock_other_vm(path, IMAGE_WRITER, vmid);
    struct stat image;

    writer = writer != NULL ? writer : image_lock_tool(path, IMAGE_WRITER);
    if (writer != NULL || stat(path, &image) != 0) {
        return writer;
    }
    if (S_ISBLK(image.st_mode)) {
        return is_mounted(path) ? g_strdup("a mounted file system") : NULL;
    }
    return S_ISREG(image.st_mode) && is_open_for_writing(path)
               ? g_strdup("another program or a loop device")
               : NULL;
}
