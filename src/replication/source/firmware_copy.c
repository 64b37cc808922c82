#include "replication/source/firmware_copy.h"
#include <errno.h>
#include <sys/mman.h>
#include <unistd.h>
#include "guest/qemu/changes.h"

enum { IMAGE_MAX_BYTES = 64 << 20, TRIES = 10 };

struct FirmwareCopy {
    int fd;
};

static GBytes *
read_image(const char *path, const char *format, GError **error)
{
    g_autoptr(ReplicationImage) image = replication_image_open(path, format, false, error);

    if (image == NULL) {
        return NULL;
    }
    uint64_t size = replication_image_size(image);
    if (size > IMAGE_MAX_BYTES) {
        q_set_error(error, Q_ERROR_UNSUPPORTED, "'%s' is too large to copy into memory", path);
        return NULL;
    }
    g_autofree char *bytes = g_malloc(size);
    return replication_image_read(image, bytes, size, 0, error)
               ? g_bytes_new_take(g_steal_pointer(&bytes), size)
               : NULL;
}

/* A device has no mark, so it is read until it is the same twice. */
static GBytes *
read_stable(const char *path, const char *format, char **mark, GError **error)
{
    g_autoptr(GBytes) content = NULL;

    for (int i = 0; i < TRIES; i++) {
        g_autoptr(GBytes) previous = g_steal_pointer(&content);
        g_autofree char *before = guest_changes_mark(path);

        content = read_image(path, format, error);
        if (content == NULL) {
            return NULL;
        }
        g_autofree char *after = guest_changes_mark(path);
        if (before != NULL ? g_strcmp0(before, after) == 0
                           : previous != NULL && g_bytes_equal(previous, content)) {
            *mark = g_steal_pointer(&before);
            return g_steal_pointer(&content);
        }
    }
    q_set_error(error, Q_ERROR_CONFLICT, "'%s' keeps changing; the next run retries", path);
    return NULL;
}

FirmwareCopy *
firmware_copy_new(const char *path, const char *format, char **mark, GError **error)
{
    g_autoptr(GBytes) content = read_stable(path, format, mark, error);

    if (content == NULL) {
        return NULL;
    }
    FirmwareCopy *copy = g_new(FirmwareCopy, 1);
    size_t size = g_bytes_get_size(content);
    copy->fd = memfd_create("firmware", MFD_CLOEXEC);
    ssize_t written = copy->fd >= 0 ? write(copy->fd, g_bytes_get_data(content, NULL), size) : -1;
    if (written != (ssize_t)size) {
        q_set_error_errno(error, written < 0 ? errno : ENOMEM, "cannot copy '%s'", path);
        g_clear_pointer(&copy, firmware_copy_free);
    }
    return copy;
}

ReplicationImage *
firmware_copy_open(const FirmwareCopy *copy, GError **error)
{
    g_autofree char *path = g_strdup_printf("/proc/%d/fd/%d", (int)getpid(), copy->fd);

    return replication_image_open(path, "raw", false, error);
}

void
firmware_copy_free(FirmwareCopy *copy)
{
    if (copy != NULL && copy->fd >= 0) {
        close(copy->fd);
    }
    g_free(copy);
}
