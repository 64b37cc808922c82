#include "guest/disk/pivot.h"
#include <string.h>
#include "guest/disk/block_graph.h"
#include "guest/disk/copy_job.h"
#include "guest/disk/graph_cleanup.h"
#include "guest/operation/operation.h"
#include "sys/wait.h"

/*
 * Before version 9, QEMU deadlocks when a job replaces a node that is in an I/O thread. There the
 * VM is paused, the job is cancelled, which leaves a complete target, and the drive is reopened on
 * that target. One connection holds the monitor for all of it, so nothing can resume the VM. After
 * an interruption the drive is on one of two equal images, and the graph shows on which.
 */

enum { FLUSH_MS = 60000, POLL_MS = 2 };

/* Returns: (transfer full): NULL with an error, also if the job has failed */
static JsonObject *
find_job(Qmp *qmp, const char *id, GError **error)
{
    g_autoptr(GPtrArray) jobs = mirror_list(qmp, id, error);
    JsonObject *job = jobs != NULL && jobs->len > 0 ? jobs->pdata[0] : NULL;

    if (job != NULL && mirror_failure(job) == NULL) {
        return json_object_ref(job);
    }
    if (jobs != NULL) {
        q_set_error(error, Q_ERROR_IO, "%s", job != NULL ? mirror_failure(job) : "it has no copy");
    }
    return NULL;
}

static bool
finish_copy(Qmp *qmp, const char *id, GError **error)
{
    g_autoptr(JsonObject) job = find_job(qmp, id, error);
    QWait wait = q_wait_begin(FLUSH_MS, POLL_MS);

    if (job == NULL
        || (!mirror_is_ready(job) && !q_set_error(error, Q_ERROR_IO, "the copy is not complete"))
        || !qmp_do(qmp, "block-job-cancel", q_json_with_string("device", id), QMP_COMMAND_MS,
                   error)) {
        return false;
    }
    while (job != NULL && !mirror_has_status(job, "concluded")) {
        g_clear_pointer(&job, json_object_unref);
        job = q_wait_pause(&wait, error) ? find_job(qmp, id, error) : NULL;
    }
    return job != NULL;
}

static bool
switch_paused_drive(uint32_t vmid, LiveDisk *disk, const char *id, GError **error)
{
    g_autoptr(Qmp) qmp = qmp_connect(vmid, QMP_CONNECT_MS, error);
    g_autofree char *status = qmp != NULL ? qmp_status(qmp, QMP_COMMAND_MS, error) : NULL;
    g_autoptr(JsonObject) graph = status != NULL ? block_graph_query(qmp, error) : NULL;
    g_autofree char *drive = g_strconcat("drive-", disk->drive->id, NULL);

    if (graph == NULL) {
        return false;
    }
    disk->format = g_strdup(block_graph_child(graph, drive, "file"));
    live_switch_clean_up(qmp, disk);
    return (strcmp(status, "running") != 0
            || q_set_error(error, Q_ERROR_CONFLICT, "the VM was resumed during the switch"))
           && finish_copy(qmp, id, error)
           && live_switch_image(qmp, disk, block_graph_child(graph, id, "target"), error);
}

static bool
pivot_by_reopening(uint32_t vmid, LiveDisk *disk, const char *id, char **failure, GError **error)
{
    g_autofree char *status = guest_qmp_status(vmid, error);
    bool pauses = g_strcmp0(status, "running") == 0;
    g_autoptr(GError) cause = NULL;

    if (status == NULL) {
        return false;
    }
    if (!pauses || operation_pause(vmid, &cause)) {
        switch_paused_drive(vmid, disk, id, &cause);
    }
    if (pauses) {
        operation_resume(vmid, NULL);
    }
    if (failure != NULL) {
        *failure = cause != NULL ? g_strdup(cause->message) : NULL;
    }
    return mirror_end(vmid, id, false, NULL, error);
}

bool
mirror_pivot(uint32_t vmid, const GuestSection *config, const char *key, char **failure,
             GError **error)
{
    g_autofree char *id = copy_job_id(key);
    g_autoptr(Qmp) qmp = qmp_connect(vmid, QMP_CONNECT_MS, error);
    LiveDisk *disk = NULL;

    if (qmp == NULL || !live_find_threaded(qmp, config, key, &disk, error)) {
        return false;
    }
    g_clear_pointer(&qmp, qmp_free);
    if (disk == NULL) {
        return mirror_end(vmid, id, true, failure, error);
    }
    bool has_ended = pivot_by_reopening(vmid, disk, id, failure, error);
    live_disk_free(disk);
    return has_ended;
}
