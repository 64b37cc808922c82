#include "replication/replica/damaged_aside.h"
#include "replication/replica/damaged.h"
#include "replication/replica/diverged.h"
#include "replication/replica/inspect.h"
#include "replication/replica/orphan.h"
#include "replication/replica/store.h"
#include "storage/core/volume_id.h"
#include "sys/clock.h"
#include "sys/log.h"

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
