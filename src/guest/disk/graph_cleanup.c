#include "guest/disk/graph_cleanup.h"
#include "guest/operation/operation.h"
#include "guest/volume/disks.h"
#include "sys/progress.h"

enum { STALL_MS = 60000, POLL_FIRST_MS = 1, POLL_MAX_MS = 100 };

typedef struct {
    guint count;
    uint64_t copied_bytes;
} JobsLeft;

/* Never with "force": QEMU then frees the job's bitmap before the guest's writes in flight have
 * completed, and crashes. @told: the jobs that have had their command. @left: (out): all others */
static bool
advance(uint32_t vmid, const char *pattern, bool pivot, GHashTable *told, char **failure,
        JobsLeft *left, GError **error)
{
    g_autoptr(Qmp) qmp = qmp_connect(vmid, QMP_CONNECT_MS, error);
    g_autoptr(GPtrArray) jobs = qmp != NULL ? mirror_list(qmp, pattern, error) : NULL;

    *left = (JobsLeft){ 0 };
    for (guint i = 0; jobs != NULL && i < jobs->len; i++) {
        JsonObject *job = jobs->pdata[i];
        const char *id = q_json_string(job, "device", "");

        if (mirror_has_status(job, "concluded")) {
            *failure = *failure != NULL ? *failure : g_strdup(mirror_failure(job));
            left->count += !qmp_do(qmp, "block-job-dismiss", q_json_with_string("id", id),
                                   QMP_COMMAND_MS, NULL);
            continue;
        }
        left->count++;
        left->copied_bytes += (uint64_t)q_json_int(job, "offset", 0);
        /* QEMU refuses while the job changes its state: the next round asks again. */
        if (!g_hash_table_contains(told, id)
            && mirror_has_status(job, "created running paused ready standby")
            && qmp_do(qmp,
                      pivot && mirror_is_ready(job) ? "block-job-complete" : "block-job-cancel",
                      q_json_with_string("device", id), QMP_COMMAND_MS, NULL)) {
            g_hash_table_add(told, g_strdup(id));
        }
    }
    return jobs != NULL;
}

/* QEMU treats the cancellation of a job that is not ready as forced. A pause completes the writes
 * in flight first. */
static bool
pause_if_unready(uint32_t vmid, const char *pattern, bool *paused, char **failure, GError **error)
{
    g_autoptr(Qmp) qmp = qmp_connect(vmid, QMP_CONNECT_MS, error);
    g_autoptr(GPtrArray) jobs = qmp != NULL ? mirror_list(qmp, pattern, error) : NULL;

    for (guint i = 0; jobs != NULL && i < jobs->len; i++) {
        *paused = *paused || mirror_has_status(jobs->pdata[i], "created running paused");
    }
    *failure = *paused ? g_strdup("it was cancelled") : NULL;
    g_clear_pointer(&qmp, qmp_free);
    return jobs != NULL && (!*paused || operation_pause(vmid, error));
}

bool
mirror_end(uint32_t vmid, const char *pattern, bool pivot, char **failure, GError **error)
{
    g_autoptr(GHashTable) told = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    g_autofree char *why = NULL;
    bool paused = false;
    bool done = pause_if_unready(vmid, pattern, &paused, &why, error);
    QProgress progress = q_progress_start(STALL_MS);
    JobsLeft left = { .count = 1 };

    for (int poll_ms = POLL_FIRST_MS; done && left.count > 0;
         poll_ms = MIN(2 * poll_ms, POLL_MAX_MS)) {
        done =
            advance(vmid, pattern, pivot, told, &why, &left, error)
            && (left.count == 0 || !q_progress_is_stalled(&progress, left.copied_bytes + left.count)
                || q_set_error(error, Q_ERROR_TIMEOUT,
                               "QEMU's mirror job neither exited nor made progress for %d s",
                               STALL_MS / 1000));
        g_usleep(done && left.count > 0 ? poll_ms * 1000UL : 0);
    }
    if (paused) {
        operation_resume(vmid, NULL);
    }
    if (failure != NULL) {
        *failure = g_steal_pointer(&why);
    }
    return done;
}

/* "force" is safe while the VM is paused, because no write is in flight. */
static bool
cancel_by_force(uint32_t vmid, GPtrArray *jobs, GError **error)
{
    g_autoptr(Qmp) qmp = qmp_connect(vmid, QMP_CONNECT_MS, error);

    for (guint i = 0; qmp != NULL && i < jobs->len; i++) {
        JsonObject *arguments =
            q_json_with_string("device", q_json_string(jobs->pdata[i], "device", ""));

        json_object_set_boolean_member(arguments, "force", TRUE);
        qmp_do(qmp, "block-job-cancel", arguments, QMP_COMMAND_MS, NULL); /* it may have ended */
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
