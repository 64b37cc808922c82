#include "replication/replica/damaged.h"
#include <fcntl.h>
#include <string.h>
#include <unistd.h>
#include "storage/core/qcow2_links.h"
#include "storage/files/handle.h"
#include "storage/files/image.h"
#include "storage/files/open_volume.h"
#include "storage/volume/volume.h"
#include "storage/volume_handle.h"

/* (transfer full) (nullable) */
static char *
qcow2_path(StorageSet *set, const char *volid)
{
    g_autofree char *format = NULL;
    g_autofree char *path = g_str_has_suffix(volid, ".qcow2")
                                ? storage_path(set, volid, &format, NULL, NULL, NULL)
                                : NULL;

    return path != NULL && path[0] == '/' && strcmp(format, "qcow2") == 0 ? g_steal_pointer(&path)
                                                                          : NULL;
}

bool
damaged_has_bad_header(StorageSet *set, const char *volid)
{
    uint8_t head[QCOW2_HEAD_BYTES];
    g_autofree char *path = qcow2_path(set, volid);
    int fd = path != NULL ? storage_open_volume(path, O_RDONLY, NULL) : -1;
    ssize_t length = fd >= 0 ? read(fd, head, sizeof head) : -1;

    if (fd >= 0) {
        close(fd);
    }
    return length >= 0
           && (!qcow2_has_magic(head, (size_t)length)
               || qcow2_is_marked_corrupt(head, (size_t)length));
}

bool
damaged_is_image(StorageSet *set, const char *volid, const QRunOptions *limits)
{
    g_autofree char *path = qcow2_path(set, volid);

    return path != NULL && storage_check_beneath(set, volid, NULL, "qcow2", NULL)
           && (damaged_has_bad_header(set, volid) || storage_image_is_damaged(path, limits));
}
