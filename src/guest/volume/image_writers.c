#include "guest/volume/image_writers.h"
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include "guest/volume/image_locks.h"
#include "sys/file.h"
#include "sys/process.h"

#define BLOCK_DEVICES_DIR "/sys/block"

enum { LSBLK_MS = 10000 };

/* Linux refuses a read lease on a file that is open for writing, also by a loop device. */
static bool
is_open_for_writing(const char *path)
{
    int fd = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);

    if (fd < 0) {
        return false;
    }
    /* An open() by another process signals the lease's holder. SIGURG is ignored. A network file
     * system grants a lease only with the server's consent. */
    bool is_open = !q_path_is_on_network(path) && fcntl(fd, F_SETSIG, SIGURG) == 0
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

static bool
has_attribute(const char *device, const char *name, const char *value)
{
    g_autofree char *path = g_build_filename(BLOCK_DEVICES_DIR, device, name, NULL);
    g_autofree char *text = q_file_read_or_empty(path);

    return strcmp(g_strchomp(text), value) == 0;
}

/* A loop device has no process. Names are compared, because a stat() of another file could hang.
 * Returns: (transfer full) (nullable) */
static char *
find_loop_device(const char *path)
{
    g_autofree char *image = realpath(path, NULL);
    g_autoptr(GPtrArray) loops = q_dir_names(BLOCK_DEVICES_DIR, "loop*");

    for (guint i = 0; image != NULL && i < loops->len; i++) {
        const char *name = loops->pdata[i];

        if (has_attribute(name, "loop/backing_file", image) && has_attribute(name, "ro", "0")) {
            return g_strdup_printf("/dev/%s", name);
        }
    }
    return NULL;
}

/* Returns: (transfer full) (nullable) */
static char *
find_writer(const char *path, const struct stat *image, uint32_t vmid)
{
    char *writer = image_lock_other_vm(path, IMAGE_WRITER, vmid);

    writer = writer != NULL ? writer : image_lock_tool(path, IMAGE_WRITER);
    writer = writer != NULL ? writer : image_writing_process(path, true);
    return writer == NULL && S_ISREG(image->st_mode) && is_open_for_writing(path)
               ? g_strdup("another program or a loop device")
               : writer;
}

bool
image_check_no_writer(const char *path, const char *volid, uint32_t vmid, bool is_running,
                      GError **error)
{
    struct stat image;

    if (stat(path, &image) != 0) {
        return true;
    }
    if (S_ISBLK(image.st_mode) && is_mounted(path)) {
        return q_set_error(error, Q_ERROR_CONFLICT,
                           "a file system on '%s' is mounted: unmount it first", volid);
    }
    g_autofree char *loop = find_loop_device(path);
    if (loop != NULL) {
        return q_set_error(error, Q_ERROR_CONFLICT,
                           "the loop device %s has opened '%s' for writing: unmount it, and "
                           "detach it with 'losetup -d %s'",
                           loop, volid, loop);
    }
    g_autofree char *writer =
        is_running ? image_writing_process(path, false) : find_writer(path, &image, vmid);
    return writer == NULL
           || q_set_error(error, Q_ERROR_CONFLICT,
                          "%s has opened '%s' for writing: migrate when it has closed the disk",
                          writer, volid);
}
