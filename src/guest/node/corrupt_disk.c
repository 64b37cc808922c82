#include "guest/node/corrupt_disk.h"
#include <fcntl.h>
#include <unistd.h>
#include "guest/config/file.h"
#include "guest/qemu/qmp.h"
#include "guest/volume/disks.h"
#include "storage/core/qcow2_links.h"
#include "storage/open_volume.h"
#include "storage/volume.h"

enum { QMP_MS = 3000 };

/* QEMU cannot list its block nodes after it has given one up. Asking it first avoids reading from
 * a storage that hangs. */
static bool
has_broken_node(uint32_t vmid)
{
    g_autoptr(Qmp) qmp = qmp_connect(vmid, QMP_MS, NULL);
    g_autoptr(GError) error = NULL;

    return qmp != NULL && !qmp_do(qmp, "query-named-block-nodes", NULL, QMP_MS, &error)
           && error->code == Q_ERROR_IO;
}

static bool
is_marked_corrupt(StorageSet *set, const char *volid)
{
    uint8_t head[QCOW2_HEAD_BYTES];
    g_autofree char *path =
        g_str_has_suffix(volid, ".qcow2") ? storage_path(set, volid, NULL, NULL, NULL, NULL) : NULL;
    int fd = path != NULL && path[0] == '/' ? storage_open_volume(path, O_RDONLY, NULL) : -1;
    ssize_t length = fd >= 0 ? read(fd, head, sizeof head) : -1;

    if (fd >= 0) {
        close(fd);
    }
    return length > 0 && qcow2_is_marked_corrupt(head, (size_t)length);
}

char *
guest_find_corrupt_disk(const GuestCall *call)
{
    g_autoptr(GuestFile) file =
        has_broken_node(call->vmid) ? guest_file_read(call->cfs, NULL, call->vmid, NULL) : NULL;
    g_autoptr(StorageSet) set = file != NULL ? storage_set_read(call->cfs, NULL) : NULL;
    g_autoptr(GPtrArray) volids = set != NULL ? guest_disks_owned(file->config, call->vmid) : NULL;

    for (guint i = 0; volids != NULL && i < volids->len; i++) {
        if (is_marked_corrupt(set, volids->pdata[i])) {
            return g_strdup(volids->pdata[i]);
        }
    }
    return NULL;
}
