#include "guest/volume/image_writers.h"
#include <sys/stat.h>
#include "guest/volume/image_locks.h"
#include "storage/files/openers.h"

/* Returns: (transfer full) (nullable) */
static char *
find_writer(const char *path, const struct stat *image, uint32_t vmid)
{
    char *writer = image_lock_other_vm(path, IMAGE_WRITER, vmid);

    writer = writer != NULL ? writer : image_lock_tool(path, IMAGE_WRITER);
    writer = writer != NULL ? writer : image_writing_process(path, true);
    return writer == NULL && S_ISREG(image->st_mode) && image_is_open_for_writing(path)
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
    if (S_ISBLK(image.st_mode) && image_is_mounted(path)) {
        return q_set_error(error, Q_ERROR_CONFLICT,
                           "a file system on '%s' is mounted: unmount it first", volid);
    }
    g_autofree char *loop = image_find_loop_device(path, OPENERS_WRITERS);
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
