#include "replication/migrate/left.h"
#include <string.h>
#include <syslog.h>
#include "guest/config/file.h"
#include "replication/state/call.h"
#include "replication/replica/points.h"
#include "replication/replica/store.h"
#include "replication/wire/stream.h"
#include "replication/state/volumes.h"

/* Was this very migration committed, and is the guest still where it went? Only then it has there
 * all that it wrote here: it may as well go on from an older copy, or from a backup. */
static bool
is_moved(CfsClient *cfs, uint32_t vmid, const char *node, bool *moved, GError **error)
{
    g_autoptr(JsonObject) note = left_read_note(vmid, error);
    g_autofree char *path = guest_moved_path(cfs_client_node(cfs), vmid);
    g_autoptr(GError) failed = NULL;
    g_autofree char *mig = note != NULL ? cfs_read(cfs, path, NULL, NULL, &failed) : NULL;

    if (failed != NULL && failed->code != Q_ERROR_NOT_FOUND) {
        g_propagate_error(error, g_steal_pointer(&failed));
        return false;
    }
    *moved = mig != NULL && strcmp(mig, q_json_string(note, "mig", "")) == 0
             && g_strcmp0(node, q_json_string(note, "target", "")) == 0;
    return note != NULL;
}

bool
left_confirm(const ReplicationRun *run, const char *job, const char *node, GError **error)
{
    g_autofree char *path = g_strdup_printf("/replication/%s", job);
    GIOStream *whole = run->open(node, run->network, path, run->data, error);
    g_autoptr(ReplicationStream) stream = whole != NULL ? replication_stream_of(whole) : NULL;
    g_autoptr(JsonObject) question = json_object_new();
    g_autoptr(JsonObject) note = left_read_note((uint32_t)g_ascii_strtoull(job, NULL, 10), NULL);
    JsonArray *absent = note != NULL ? q_json_array(note, "absent") : NULL;

    json_object_set_boolean_member(question, "arrived", TRUE);
    if (absent != NULL) {
        json_object_set_array_member(question, "absent", json_array_ref(absent));
    }
    g_autoptr(JsonObject) answer =
        stream != NULL && replication_send_json(stream, REPLICATION_BEGIN, question, error)
            ? replication_answer_json(stream, error)
            : NULL;
    return answer != NULL;
}

/* ------------------------------------------------------------------ the end of them */

static bool
remove_here(const ReplicationRun *run, uint32_t vmid, GError **error)
{
    g_autoptr(JsonObject) note = left_read_note(vmid, error);
    g_autoptr(StorageSet) set = note != NULL ? storage_set_read(run->cfs, error) : NULL;
    JsonArray *rows = note != NULL ? q_json_array(note, "volumes") : NULL;
    g_autoptr(GPtrArray) volids = g_ptr_array_new();

    for (guint i = 0; rows != NULL && i < json_array_get_length(rows); i++) {
        g_ptr_array_add(volids, (char *)q_json_string_at(rows, i));
    }
    return set != NULL && replica_leave(run->cfs, set, vmid, volids, run->say, run->data, error);
}

/* What the copy has put below the guest goes, and the guest goes on if it was stopped for it. */
static bool
stay(const ReplicationRun *run, uint32_t vmid, GError **error)
{
    GuestCall call = replication_call(run->cfs, vmid);
    g_autoptr(Operation) lock = operation_begin_within(&call, OPERATION_REPLICATE, 0, error);
    g_autoptr(GPtrArray) migs = lock != NULL ? cfs_migs(run->cfs, vmid, NULL, error) : NULL;
    g_autoptr(GuestFile) file = migs != NULL ? guest_file_read(run->cfs, NULL, vmid, error) : NULL;

    if (file == NULL) {
        return false;
    }
    if (migs->len > 0) {
        return q_set_error(error, Q_ERROR_BUSY, "VM %u may still migrate", vmid);
    }
    g_autoptr(StorageSet) set = storage_set_read(run->cfs, error);
    if (set == NULL) {
        return false;
    }
    g_autoptr(GPtrArray) volumes = replication_volumes(set, file->config, vmid, true, NULL);
    g_autofree char *job = replication_migration_id(vmid);
    points_forget(set, volumes, job);
    return true;
}

/* The guest is elsewhere, or nowhere. */
static bool
leave(const ReplicationRun *run, uint32_t vmid, const char *node, GError **error)
{
    g_autofree char *job = replication_migration_id(vmid);
    bool moved;

    if (!is_moved(run->cfs, vmid, node, &moved, error)) {
        return false;
    }
    if (!moved) {
        g_autofree char *line = g_strdup_printf("keeping the disks of VM %u on node '%s': it is "
                                                "not confirmed that the target has all their data",
                                                vmid, cfs_client_node(run->cfs));
        run->say(line, run->data);
        cfs_log(run->cfs, LOG_WARNING, "replication", "root@pam", line);
        return true;
    }
    return left_confirm(run, job, node, error) && remove_here(run, vmid, error);
}

bool
left_settle(const ReplicationRun *run, uint32_t vmid, GError **error)
{
    g_autoptr(GError) failed = NULL;
    g_autofree char *node = guest_find_node(run->cfs, vmid, &failed);

    if (failed != NULL) {
        g_propagate_error(error, g_steal_pointer(&failed));
        return false;
    }
    /* Of a guest that stayed, or came back, they are the disks. */
    bool here = g_strcmp0(node, cfs_client_node(run->cfs)) == 0;
    if (here ? !stay(run, vmid, error) : !leave(run, vmid, node, error)) {
        return false;
    }
    left_forget(run->cfs, vmid);
    return true;
}
