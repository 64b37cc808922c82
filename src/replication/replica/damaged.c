#include "replication/replica/damaged.h"
#include <fcntl.h>
#include <string.h>
#include <unistd.h>
#include "guest/volume/image_locks.h"
#include "replication/replica/diverged.h"
#include "replication/replica/inspect.h"
#include "replication/replica/orphan.h"
#include "replication/replica/store.h"
#include "storage/core/qcow2_links.h"
#include "storage/core/volume_id.h"
#include "storage/handle.h"
#include "storage/image.h"
#include "storage/open_volume.h"
#include "storage/volume.h"
#include "sys/clock.h"
#include "sys/log.h"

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

    if (path == NULL || !storage_check_beneath(set, volid, NULL, "qcow2", NULL)) {
        return false;
    }
    if (damaged_has_bad_header(set, volid)) {
        return true;
    }
    bool had_writer = image_is_locked(path, IMAGE_WRITER);
    StorageImageDamage damage = storage_image_damage(path, limits);

    /* A writer has some of the tables in its cache. */
    return damage == STORAGE_IMAGE_BAD_HEADER
           || (damage == STORAGE_IMAGE_BAD_TABLES && !had_writer
               && !image_is_locked(path, IMAGE_WRITER));
}

/* Also removes a set to which nothing could be added. */
static void
finish_set(StorageSet *set, const char *name)
{
    g_autoptr(GError) error = NULL;

    if (name != NULL && !diverged_finish(set, name, &error)) {
        q_warn("cannot close the diverged data %s: %s", name, error->message);
    }
}

/* The record stays as it is: in each of its states, it copes with an image that is missing.
 * Returns: (transfer full): the end of a sentence */
static char *
replace(CfsClient *cfs, StorageSet *set, Replica *replica, const char *volid, const char *name)
{
    g_autoptr(GPtrArray) volids = g_ptr_array_new();
    g_autoptr(GError) error = NULL;
    bool kept = false;

    if (g_str_has_prefix(volume_own_name(volid), "base-")) {
        return g_strdup_printf(
            "; a template's disk cannot be set aside, so delete it there: pvesm free %s --force 1",
            volid);
    }
    /* Only a run proves that found images are not the VM's own, in a directory that nodes share. */
    if (replica->found && replica_duty(replica) == REPLICA_NOTHING_TO_DO) {
        return g_strdup(replica_note_edit(replica, volid) && replica_write(replica, NULL)
                            ? ", and is due for a new transfer"
                            : "");
    }
    g_ptr_array_add(volids, (gpointer)volid);
    if (!orphan_set_aside(cfs, set, name, volids, &kept, &error)) {
        finish_set(set, name);
        return g_strdup_printf(", and cannot be set aside: %s", error->message);
    }
    /* The next run would copy its image from an unfinished set, which may have the same damage. */
    int64_t vm_created_s = 0;
    g_autofree char *earlier = diverged_unfinished(replica->vmid, &vm_created_s);
    finish_set(set, earlier);
    return kept ? g_strdup_printf(", and was set aside as %s for a new transfer", name)
                : g_strdup("");
}

char *
damaged_set_aside(CfsClient *cfs, StorageSet *set, Replica *replica, const QRunOptions *limits)
{
    const GPtrArray *lists[] = { replica->now.volumes, replica->partial };
    g_autofree char *name = diverged_name(replica->vmid, q_clock_wall_s());
    GString *text = g_string_new(NULL);

    for (size_t k = 0; replica->state != REPLICA_PROMOTED && k < G_N_ELEMENTS(lists); k++) {
        for (guint i = 0; lists[k] != NULL && i < lists[k]->len; i++) {
            const char *volid = lists[k]->pdata[i];

            if (damaged_is_image(set, volid, limits)) {
                g_autofree char *result = replace(cfs, set, replica, volid, name);

                g_string_append_printf(
                    text, "%sthe replica of '%s' on node '%s' has damaged qcow2 metadata%s",
                    text->len > 0 ? "; " : "", volid, cfs_client_node(cfs), result);
                inspection_request(replica->vmid, false);
            }
        }
    }
    return g_string_free(text, text->len == 0);
}
