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
 * They are equal only until the VM runs, so the journal has the switch as part of the pause.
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
        q_set_error(error, Q_ERROR_IO, "%s",
                    job != NULL ? mirror_failure_text(job) : "it has no copy");
    }
    return NULL;
}

/* The job may have been cancelled already, by a task that has died since. */
static bool
finish_copy(Qmp *qmp, const char *id, GError **error)
{
    QWait wait = q_wait_begin(FLUSH_MS, POLL_MS);
    bool is_cancelled = false;

    do {
        g_autoptr(JsonObject) job = find_job(qmp, id, error);

        if (job == NULL || mirror_has_status(job, "concluded")) {
            return job != NULL;
        }
        is_cancelled = is_cancelled
                       || (mirror_is_ready(job)
                           && qmp_do(qmp, "block-job-cancel", q_json_with_string("device", id),
                                     QMP_COMMAND_MS, NULL));
    } while (q_wait_pause(&wait, error));
    return false;
}

/* @image: the target's node. The job was ready during this pause of the VM. */
static bool
switch_paused_drive(uint32_t vmid, LiveDisk *disk, const char *image, GError **error)
{
    g_autoptr(Qmp) qmp = qmp_connect(vmid, QMP_CONNECT_MS, error);
    g_autofree char *status = qmp != NULL ? qmp_status(qmp, QMP_COMMAND_MS, error) : NULL;
    g_autoptr(JsonObject) graph = status != NULL ? block_graph_query(qmp, error) : NULL;
    g_autofree char *drive = g_strconcat("drive-", disk->drive->id, NULL);
    g_autofree char *id = copy_job_id(disk->drive->id);

    if (graph == NULL) {
        return false;
    }
    disk->format = g_strdup(block_graph_child(graph, drive, "file"));
    live_switch_clean_up(qmp, disk);
    return strcmp(disk->format, image) == 0
           || ((strcmp(status, "running") != 0
                || q_set_error(error, Q_ERROR_CONFLICT, "the VM was resumed during the switch"))
               && finish_copy(qmp, id, error) && live_switch_image(qmp, disk, image, error));
}

/* Returns: (transfer full): the node to which the job copies; NULL with an error unless it is
 * ready */
static char *
find_target(uint32_t vmid, const char *id, GError **error)
{
    g_autoptr(Qmp) qmp = qmp_connect(vmid, QMP_CONNECT_MS, error);
    g_autoptr(JsonObject) job = qmp != NULL ? find_job(qmp, id, error) : NULL;

    if (job == NULL
        || (!mirror_is_ready(job) && !q_set_error(error, Q_ERROR_IO, "the copy is not complete"))) {
        return NULL;
    }
    g_autoptr(JsonObject) graph = block_graph_query(qmp, error);
    return graph != NULL ? g_strdup(block_graph_child(graph, id, "target")) : NULL;
}

static bool
pivot_by_reopening(uint32_t vmid, LiveDisk *disk, bool pauses, char **failure, GError **error)
{
    g_autofree char *id = copy_job_id(disk->drive->id);
    g_autoptr(GError) cause = NULL;
    g_autofree char *image =
        !pauses || operation_pause(vmid, &cause) ? find_target(vmid, id, &cause) : NULL;
    Effect entry = { EFFECT_PAUSED, .subject = disk->drive->id, .target = image };

    if (image != NULL && (!pauses || operation_record(vmid, &entry, &cause))) {
        switch_paused_drive(vmid, disk, image, &cause);
    }
    if (pauses) {
        operation_resume(vmid, NULL);
    }
    if (failure != NULL) {
        *failure = cause != NULL ? g_strdup(cause->message) : NULL;
    }
    return mirror_end(vmid, id, false, NULL, error);
}

/* @disk: (out) (transfer full): NULL unless the drive has to be reopened */
static bool
find_threaded(uint32_t vmid, const GuestSection *config, const char *key, LiveDisk **disk,
              GError **error)
{
    g_autoptr(Qmp) qmp = qmp_connect(vmid, QMP_CONNECT_MS, error);

    return qmp != NULL && live_find_threaded(qmp, config, key, disk, error);
}

static bool
pivot(uint32_t vmid, const GuestSection *config, const char *key, bool pauses, char **failure,
      GError **error)
{
    g_autofree char *id = copy_job_id(key);
    LiveDisk *disk = NULL;

    if (!find_threaded(vmid, config, key, &disk, error)) {
        return false;
    }
    if (disk == NULL) {
        return mirror_end(vmid, id, true, failure, error);
    }
    bool has_ended = pivot_by_reopening(vmid, disk, pauses, failure, error);
    live_disk_free(disk);
    return has_ended;
}

bool
mirror_pivot(uint32_t vmid, const GuestSection *config, const char *key, char **failure,
             GError **error)
{
    return pivot(vmid, config, key, true, failure, error);
}

bool
mirror_pivot_paused(uint32_t vmid, const GuestSection *config, const char *key, GError **error)
{
    return pivot(vmid, config, key, false, NULL, error);
}

void
mirror_pivot_complete(const GuestCall *call, const Effect *effect)
{
    g_autoptr(GError) error = NULL;
    g_autoptr(GuestFile) file = guest_file_read(call->cfs, NULL, call->vmid, &error);
    LiveDisk *disk = NULL;

    if (file != NULL
        && find_threaded(call->vmid, guest_config_main(file->config), effect->subject, &disk,
                         &error)
        && disk != NULL) {
        switch_paused_drive(call->vmid, disk, effect->target, &error);
        live_disk_free(disk);
    }
    if (error != NULL) {
        guest_say(call, "WARN: VM %u: cannot switch %s to its new volume: %s", call->vmid,
                  effect->subject, error->message);
    }
}
