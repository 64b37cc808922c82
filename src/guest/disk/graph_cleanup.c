#include "guest/disk/graph_cleanup.h"
#include "guest/operation/operation.h"
#include "guest/volume/disks.h"
#include "sys/progress.h"

enum { STALL_MS = 60000, POLL_FIRST_MS = 1, POLL_MAX_MS = 100 };

typedef enum { TOLD_NOTHING, TOLD_TO_FINISH, TOLD_BY_FORCE } Told;

typedef struct {
    uint32_t vmid;
    const char *pattern;
    bool pivot;
    GHashTable *told; /* job ID -> Told */
    char *failure;
    bool needs_pause, has_paused;
    guint count; /* of the jobs that are left */
    uint64_t copied_bytes;
} Ending;

static bool
force_cancel(Qmp *qmp, const char *id)
{
    JsonObject *arguments = q_json_with_string("device", id);

    json_object_set_boolean_member(arguments, "force", TRUE);
    return qmp_do(qmp, "block-job-cancel", arguments, QMP_COMMAND_MS, NULL);
}

static void
note_failure(Ending *ending, const char *failure)
{
    if (ending->failure == NULL) {
        ending->failure = g_strdup(failure);
    }
}

/* A job that is not ready, or has paused after an error, can only be cancelled by force. QEMU then
 * frees its bitmap before the guest's writes in flight have completed, and crashes. So the VM is
 * paused first. A job can also fail while it finishes. */
static void
tell_job(Ending *ending, Qmp *qmp, JsonObject *job)
{
    const char *id = q_json_string(job, "device", "");
    Told told = GPOINTER_TO_INT(g_hash_table_lookup(ending->told, id));

    if (mirror_is_ready(job)) {
        if (told == TOLD_NOTHING
            && qmp_do(qmp, ending->pivot ? "block-job-complete" : "block-job-cancel",
                      q_json_with_string("device", id), QMP_COMMAND_MS, NULL)) {
            g_hash_table_insert(ending->told, g_strdup(id), GINT_TO_POINTER(TOLD_TO_FINISH));
        }
        return;
    }
    ending->needs_pause = true;
    if (told != TOLD_BY_FORCE && ending->has_paused && force_cancel(qmp, id)) {
        note_failure(ending,
                     mirror_failure(job) != NULL ? mirror_failure_text(job) : "it was cancelled");
        g_hash_table_insert(ending->told, g_strdup(id), GINT_TO_POINTER(TOLD_BY_FORCE));
    }
}

/* QEMU refuses a command while the job changes its state: the next round repeats it. */
static bool
advance(Ending *ending, GError **error)
{
    g_autoptr(Qmp) qmp = qmp_connect(ending->vmid, QMP_CONNECT_MS, error);
    g_autoptr(GPtrArray) jobs = qmp != NULL ? mirror_list(qmp, ending->pattern, error) : NULL;

    ending->count = 0;
    ending->copied_bytes = 0;
    for (guint i = 0; jobs != NULL && i < jobs->len; i++) {
        JsonObject *job = jobs->pdata[i];

        if (mirror_has_status(job, "concluded")) {
            note_failure(ending, mirror_failure_text(job));
            ending->count += !qmp_do(qmp, "block-job-dismiss",
                                     q_json_with_string("id", q_json_string(job, "device", "")),
                                     QMP_COMMAND_MS, NULL);
            continue;
        }
        ending->count++;
        ending->copied_bytes += (uint64_t)q_json_int(job, "offset", 0);
        if (mirror_has_status(job, "created running paused ready standby")) {
            tell_job(ending, qmp, job);
        }
    }
    return jobs != NULL;
}

bool
mirror_end(uint32_t vmid, const char *pattern, bool pivot, char **failure, GError **error)
{
    g_autoptr(GHashTable) told = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    Ending ending = { vmid, pattern, pivot, told, .count = 1 };
    QProgress progress = q_progress_start(STALL_MS);
    bool done = true;

    for (int poll_ms = POLL_FIRST_MS; done && ending.count > 0;
         poll_ms = MIN(2 * poll_ms, POLL_MAX_MS)) {
        done = advance(&ending, error)
               && (ending.count == 0
                   || !q_progress_is_stalled(&progress, ending.copied_bytes + ending.count)
                   || q_set_error(error, Q_ERROR_TIMEOUT,
                                  "QEMU's mirror job neither exited nor made progress for %d s",
                                  STALL_MS / 1000));
        if (done && ending.needs_pause && !ending.has_paused) {
            ending.has_paused = true;
            done = operation_pause(vmid, error);
            poll_ms = POLL_FIRST_MS;
        }
        g_usleep(done && ending.count > 0 ? poll_ms * 1000UL : 0);
    }
    if (ending.has_paused) {
        operation_resume(vmid, NULL);
    }
    if (failure != NULL) {
        *failure = g_steal_pointer(&ending.failure);
    }
    g_free(ending.failure);
    return done;
}

/* "force" is safe while the VM is paused, because no write is in flight. */
static bool
cancel_by_force(uint32_t vmid, GPtrArray *jobs, GError **error)
{
    g_autoptr(Qmp) qmp = qmp_connect(vmid, QMP_CONNECT_MS, error);

    for (guint i = 0; qmp != NULL && i < jobs->len; i++) {
        force_cancel(qmp, q_json_string(jobs->pdata[i], "device", "")); /* it may have ended */
    }
    return qmp != NULL;
}

bool
mirror_abort(uint32_t vmid, const char *prefix, GError **error)
{
    g_autofree char *pattern = g_strconcat(prefix, ".*", NULL);
    g_autoptr(Qmp) qmp = qmp_connect(vmid, QMP_CONNECT_MS, error);
    g_autoptr(GPtrArray) jobs = qmp != NULL ? mirror_list(qmp, pattern, error) : NULL;
    bool ended = jobs != NULL;

    g_clear_pointer(&qmp, qmp_free);
    if (ended && jobs->len > 0) {
        ended = operation_pause(vmid, error) && cancel_by_force(vmid, jobs, error)
                && mirror_end(vmid, pattern, false, NULL, error);
        operation_resume(vmid, NULL);
    }
    return ended && mirror_remove_targets(vmid, prefix, error);
}

bool
live_release_all(const GuestCall *call, LiveOwner owner, GError **error)
{
    g_autoptr(GuestFile) file = guest_file_read(call->cfs, NULL, call->vmid, error);
    g_autoptr(StorageSet) set = file != NULL ? storage_set_read(call->cfs, error) : NULL;
    const GuestSection *config = file != NULL ? guest_config_main(file->config) : NULL;
    g_autoptr(Qmp) qmp = set != NULL && guest_disks_answer(set, config, error)
                             ? qmp_connect(call->vmid, QMP_CONNECT_MS, error)
                             : NULL;
    g_autoptr(GPtrArray) disks = qmp != NULL ? live_disks_of(qmp, config, owner, error) : NULL;

    return disks != NULL && (disks->len == 0 || live_release(qmp, disks, true, error));
}
