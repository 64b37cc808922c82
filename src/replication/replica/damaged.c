#include "replication/replica/damaged.h"
#include <fcntl.h>
#include <string.h>
#include <unistd.h>
#include "guest/volume/image_locks.h"
#include "replication/replica/diverged.h"
#include "replication/replica/inspect.h"
#include "replication/replica/orphan.h"
#include "storage/core/qcow2_links.h"
#include "storage/handle.h"
#include "storage/image.h"
#include "storage/open_volume.h"
#include "storage/volume.h"
#include "sys/clock.h"
#include "sys/log.h"

static bool
is_qcow2_file(const char *path, const char *format)
{
    return path != NULL && path[0] == '/' && strcmp(format, "qcow2") == 0;
}

bool
damaged_check_header(const char *path, const char *format, GError **error)
{
    uint8_t head[512];
    int fd = is_qcow2_file(path, format) ? storage_open_volume(path, O_RDONLY, NULL) : -1;
    ssize_t length = fd >= 0 ? read(fd, head, sizeof head) : -1;

    if (fd >= 0) {
        close(fd);
    }
    return length < 0
           || (qcow2_has_magic(head, (size_t)length)
               && !qcow2_is_marked_corrupt(head, (size_t)length))
           || q_set_error(error, Q_ERROR_IO, "its qcow2 header is damaged, or marked as corrupt");
}

bool
damaged_is_image(StorageSet *set, const char *volid)
{
    g_autofree char *format = NULL;
    g_autofree char *path = storage_path(set, volid, &format, NULL, NULL, NULL);

    if (!is_qcow2_file(path, format) || !storage_check_beneath(set, volid, NULL, format, NULL)) {
        return false;
    }
    bool had_writer = image_is_locked(path, IMAGE_WRITER);
    StorageImageDamage damage = storage_image_damage(path);

    /* A writer has some of the tables in its cache. */
    return damage == STORAGE_IMAGE_BAD_HEADER
           || (damage == STORAGE_IMAGE_BAD_TABLES && !had_writer
               && !image_is_locked(path, IMAGE_WRITER));
}

static bool
set_aside(CfsClient *cfs, StorageSet *set, const char *name, const char *volid)
{
    g_autoptr(GPtrArray) volids = g_ptr_array_new();
    g_autoptr(GError) error = NULL;
    bool kept = false;

    g_ptr_array_add(volids, (gpointer)volid);
    if (!orphan_set_aside(cfs, set, name, volids, &kept, &error)) {
        q_warn("cannot set the damaged replica '%s' aside: %s", volid, error->message);
    }
    return kept;
}

/* The next run would copy a new image from an unfinished set, which may be where the damage is
 * from. */
static void
finish_earlier_set(StorageSet *set, uint32_t vmid)
{
    int64_t vm_created_s = 0;
    g_autofree char *name = diverged_unfinished(vmid, &vm_created_s);
    g_autoptr(GError) error = NULL;

    if (name != NULL && !diverged_finish(set, name, &error)) {
        q_warn("VM %u: cannot close the diverged data %s: %s", vmid, name, error->message);
    }
}

/* The record stays as it is: in each of its states, it copes with an image that is missing. */
char *
damaged_set_aside(CfsClient *cfs, StorageSet *set, const Replica *replica)
{
    const GPtrArray *lists[] = { replica->now.volumes, replica->partial };
    g_autofree char *name = diverged_name(replica->vmid, q_clock_wall_s());
    g_autoptr(GString) volids = g_string_new(NULL);

    /* Those may be the VM's own disks. */
    if (replica->found || replica->state == REPLICA_PROMOTED) {
        return NULL;
    }
    for (size_t k = 0; k < G_N_ELEMENTS(lists); k++) {
        for (guint i = 0; lists[k] != NULL && i < lists[k]->len; i++) {
            const char *volid = lists[k]->pdata[i];

            if (damaged_is_image(set, volid) && set_aside(cfs, set, name, volid)) {
                g_string_append_printf(volids, "%s'%s'", volids->len > 0 ? ", " : "", volid);
            }
        }
    }
    if (volids->len == 0) {
        return NULL;
    }
    finish_earlier_set(set, replica->vmid);
    inspection_request(replica->vmid, false);
    return g_strdup_printf("the replica of %s on node '%s' has damaged qcow2 metadata, and was set "
                           "aside as %s; the next run replaces it",
                           volids->str, cfs_client_node(cfs), name);
}
