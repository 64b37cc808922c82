#include "guest/disk/restore_graph.h"
#include <string.h>
#include "guest/core/backing_node.h"
#include "guest/disk/block_graph.h"
#include "guest/disk/copy.h"
#include "guest/disk/copy_job.h"
#include "guest/disk/pivot.h"
#include "guest/qemu/mirror.h"
#include "sys/wait.h"

enum { BUFFER_MIN_BYTES = 1 << 20, BUFFER_MAX_BYTES = 16 << 20, REOPEN_MS = 60000, POLL_MS = 20 };

/* ------------------------------------------------------------------ reading the graph */

static bool
is_on_volume(JsonObject *graph, const char *key)
{
    g_autofree char *drive = g_strconcat("drive-", key, NULL);
    g_autofree char *volume = g_strdup_printf("format-%s-[0-9a-f]{4}", key);

    return q_matches(volume, block_graph_child(graph, drive, "file"));
}

/* QEMU keeps a node that the monitor has added, and refuses to delete one that is in use. */
static void
close_unused_files(Qmp *qmp)
{
    g_autoptr(JsonObject) graph = block_graph_query(qmp, NULL);
    JsonArray *nodes = graph != NULL ? q_json_array(graph, "nodes") : NULL;

    for (guint i = 0; nodes != NULL && i < json_array_get_length(nodes); i++) {
        const char *name = q_json_string(json_array_get_object_element(nodes, i), "name", "");

        if (q_matches("mount-[a-z0-9]+-[0-9a-f]{8}", name)) {
            qmp_do(qmp, "blockdev-del", q_json_with_string("node-name", name), QMP_COMMAND_MS,
                   NULL);
        }
    }
}

/* ------------------------------------------------------------------ another mount */

static bool
attach_drive(Qmp *qmp, uint32_t vmid, const char *key, GError **error)
{
    g_autofree char *path = live_restore_backing(vmid, key);
    g_autofree char *name = g_strdup_printf("mount-%s-%08x", key, g_random_int());
    g_autoptr(JsonObject) backing = guest_backing_node(key, path);
    JsonObject *file = json_object_ref(q_json_object(backing, "file"));

    json_object_set_string_member(file, "node-name", name);
    if (!qmp_do(qmp, "blockdev-add", file, REOPEN_MS, error)) {
        return false;
    }
    JsonObject *arguments = json_object_new();
    JsonArray *nodes = json_array_new();
    json_object_set_string_member(backing, "file", name);
    json_array_add_object_element(nodes, g_steal_pointer(&backing));
    json_object_set_array_member(arguments, "options", nodes);
    return qmp_do(qmp, "blockdev-reopen", arguments, REOPEN_MS, error);
}

bool
restore_graph_attach(const LiveRestore *restore, GError **error)
{
    g_autoptr(Qmp) qmp = qmp_connect(restore->vmid, COPY_MONITOR_MS, error);
    bool done = qmp != NULL;

    for (guint i = 0; done && i < restore->drives->len; i++) {
        const char *key = restore->drives->pdata[i];

        done = live_restore_is_copied(restore, key) || attach_drive(qmp, restore->vmid, key, error)
               || q_prefix_error(error, "%s: cannot read from the new mount: ", key);
    }
    if (qmp != NULL) {
        close_unused_files(qmp);
    }
    return done;
}

/* ------------------------------------------------------------------ the copy */

/* "full" also clears what an earlier attempt has left in the volume. A job that exits after an
 * error can crash QEMU (guest/qemu/mirror.h), and one that pauses keeps its progress. */
bool
restore_graph_mirror(const LiveRestore *restore, const char *key, JsonObject *target,
                     GError **error)
{
    g_autofree char *id = copy_job_id(key), *drive = g_strconcat("drive-", key, NULL);
    g_autofree char *overlay = g_strconcat("format-", key, NULL);
    g_autoptr(Qmp) qmp = qmp_connect(restore->vmid, COPY_MONITOR_MS, error);
    int64_t bytes_s = restore->kib_s * 1024;

    if (qmp == NULL) {
        return false;
    }
    guest_close_moved(qmp, key);
    if (!qmp_do(qmp, "blockdev-add", json_object_ref(target), QMP_COMMAND_MS, error)) {
        return false;
    }
    JsonObject *job = q_json_with_string("job-id", id);
    json_object_set_string_member(job, "device", drive);
    json_object_set_string_member(job, "target", q_json_string(target, "node-name", ""));
    json_object_set_string_member(job, "replaces", overlay);
    json_object_set_string_member(job, "sync", "full");
    json_object_set_string_member(job, "copy-mode", "write-blocking");
    json_object_set_string_member(job, "on-source-error", "stop");
    json_object_set_string_member(job, "on-target-error", "stop");
    json_object_set_boolean_member(job, "auto-dismiss", FALSE);
    json_object_set_int_member(job, "speed", bytes_s);
    json_object_set_int_member(job, "buf-size",
                               bytes_s > 0 ? CLAMP(bytes_s, BUFFER_MIN_BYTES, BUFFER_MAX_BYTES)
                                           : BUFFER_MAX_BYTES);
    return qmp_do(qmp, "blockdev-mirror", job, QMP_COMMAND_MS, error);
}

static bool
pause_vm(const GuestCall *call, GError **error)
{
    g_autoptr(Qmp) qmp = qmp_connect(call->vmid, COPY_MONITOR_MS, error);

    return qmp != NULL && qmp_do(qmp, "stop", NULL, QMP_COMMAND_MS, error);
}

/* A job that has failed during its completion would switch the drive as soon as it is resumed. */
static bool
cancel_job(const GuestCall *call, const char *key, GError **error)
{
    g_autofree char *id = copy_job_id(key);
    g_autoptr(Qmp) qmp = qmp_connect(call->vmid, COPY_MONITOR_MS, error);
    QWait wait = q_wait_begin(REOPEN_MS, POLL_MS);

    if (qmp == NULL) {
        return false;
    }
    JsonObject *arguments = q_json_with_string("device", id);
    json_object_set_boolean_member(arguments, "force", TRUE);
    if (!qmp_do(qmp, "block-job-cancel", arguments, QMP_COMMAND_MS, error)) {
        return false;
    }
    while (!qmp_do(qmp, "block-job-dismiss", q_json_with_string("id", id), QMP_COMMAND_MS, NULL)) {
        if (!q_wait_pause(&wait, error)) {
            return false;
        }
    }
    return true;
}

static bool
end_job(const GuestCall *call, const GuestSection *config, const char *key, JsonObject *job,
        GError **error)
{
    if (job == NULL || mirror_has_status(job, "created running paused")) {
        return true;
    }
    return pause_vm(call, error)
           && (mirror_has_status(job, "standby")
                   ? cancel_job(call, key, error)
                   : mirror_pivot_paused(call->vmid, config, key, error));
}

/* A job flushes its target before it completes. Until the mark, the VM is paused, so the overlay
 * and the volume are equal. */
static bool
settle_drive(const GuestCall *call, const GuestSection *config, const LiveRestore *restore,
             const char *key, GError **error)
{
    g_autoptr(JsonObject) job = NULL;

    if (!copy_job_find(call, key, &job, error) || !end_job(call, config, key, job, error)) {
        return false;
    }
    g_autoptr(Qmp) qmp = qmp_connect(call->vmid, COPY_MONITOR_MS, error);
    g_autoptr(JsonObject) graph = qmp != NULL ? block_graph_query(qmp, error) : NULL;
    if (graph == NULL || !is_on_volume(graph, key)) {
        return graph != NULL;
    }
    close_unused_files(qmp);
    return live_restore_mark_copied(restore, key, error);
}

bool
restore_graph_settle(const GuestCall *call, GError **error)
{
    g_autoptr(GuestFile) file = guest_file_read(call->cfs, NULL, call->vmid, error);
    g_autoptr(LiveRestore) restore = NULL;
    bool done = file != NULL && live_restore_find(call->cfs, file, &restore, error);

    for (guint i = 0; done && restore != NULL && i < restore->drives->len; i++) {
        done = settle_drive(call, guest_config_main(file->config), restore,
                            restore->drives->pdata[i], error);
    }
    return done;
}
