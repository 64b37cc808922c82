#include <string.h>
#include "api/backup/backup_priv.h"
#include "backup/job_fault.h"
#include "backup/jobs.h"
#include "backup/schedule.h"
#include "base/plural.h"
#include "cfs/client/queries.h"
#include "guest/config/import_hold.h"
#include "ops/config_backup.h"
#include "sys/wait.h"

/* Runs a backup job now. The run is that of a schedule, so each node's quorate-schedd starts its
 * part, and this task only follows the job's state. */

constexpr int64_t POLL_MS = 250;
constexpr int UNREACHABLE_MS = 60'000;
constexpr int LAST_HOOK_WAIT_MS = 60'000;

typedef struct {
    char *id;
} RunArgs;

/* The task's log names the VM that has failed first. */
static bool
check_vms(ApiCall *call, CfsClient *cfs, GHashTable *options, GError **error)
{
    g_autoptr(GPtrArray) guests = backup_guests(cfs, error);

    if (guests == nullptr) {
        return false;
    }
    g_autoptr(GArray) vmids = backup_guests_select(guests, options);
    for (guint i = 0; i < vmids->len; i++) {
        if (!api_require(call, "VM.Backup", nullptr, "/vms/%u",
                         g_array_index(vmids, uint32_t, i))) {
            return q_set_error(error, Q_ERROR_DENIED,
                               "running a backup job needs VM.Backup on each of its VMs");
        }
    }
    return true;
}

static bool
run_prepare(ApiCall *call, const void *data, GError **error)
{
    const RunArgs *args = data;
    CfsClient *cfs = api_cfs(call, error);
    g_autoptr(QSectionConfig) jobs = cfs != nullptr ? backup_jobs_read(cfs, error) : nullptr;
    const QSection *job = jobs != nullptr ? api_backup_find_job(jobs, args->id, error) : nullptr;

    if (job == nullptr || !api_backup_check_may_run(call, job, error)) {
        return false;
    }
    g_autoptr(GHashTable) options = backup_job_run_options(job, error);
    return options != nullptr && check_vms(call, cfs, options, error)
           && guest_import_check(cfs, error) && backup_schedule_check_idle(cfs, args->id, error);
}

/* Returns: (transfer full) (nullable): the state once the run of @run_s has a result */
static BackupJobState *
await_result(ApiCall *call, const char *id, int64_t run_s, GError **error)
{
    CfsClient *cfs = api_cfs(call, nullptr);
    QWait wait = q_wait_begin(Q_WAIT_FOREVER, POLL_MS);
    guint logged = 0;

    do {
        g_autoptr(BackupJobState) state = backup_job_state_read(cfs, id, nullptr, error);

        if (state == nullptr) {
            return nullptr;
        }
        guint pending = state->pending->len;
        if (state->run_s != run_s) {
            q_set_error(error, Q_ERROR_CONFLICT, "the job was deleted, or has begun its next run");
            return nullptr;
        }
        if (pending == 0) {
            return g_steal_pointer(&state);
        }
        if (pending != logged) {
            api_log(call, "%u %s pending", pending, q_plural(pending, "VM is", "VMs are"));
            logged = pending;
        }
    } while (q_wait_pause(&wait, error));
    return nullptr;
}

/* Only the node that saves the configuration knows when that is done. */
static JsonNode *
run_on_node(ApiCall *call, const char *id, const char *node, GError **error)
{
    static const OpsTaskWait how = { .poll_ms = POLL_MS, .unreachable_ms = UNREACHABLE_MS };
    g_autofree char *path = g_strdup_printf("/cluster/backup/%s/run", id);

    api_log(call, "backup job '%s' runs in a task of node '%s'", id, node);
    return ops_post(api_ops(call), node, path, nullptr, &how, error) ? q_json_node_null() : nullptr;
}

static JsonNode *
run_run(ApiCall *call, const void *data, GError **error)
{
    const RunArgs *args = data;
    CfsClient *cfs = api_cfs(call, error);
    g_autoptr(QSectionConfig) jobs = cfs != nullptr ? backup_jobs_read(cfs, error) : nullptr;
    const QSection *job = jobs != nullptr ? api_backup_find_job(jobs, args->id, error) : nullptr;
    g_autoptr(GError) unsaved = nullptr;
    int64_t run_s = 0;

    if (job == nullptr) {
        return nullptr;
    }
    const char *node = q_section_get(job, "node", call->node);
    if (backup_job_saves_config(job) && strcmp(node, call->node) != 0) {
        return run_on_node(call, args->id, node, error);
    }
    if (!backup_schedule_begin_now(cfs, job, &run_s, error)) {
        return nullptr;
    }
    api_log(call, "backup job '%s' has begun; each node does its part in a task of its own",
            args->id);
    /* quorate-schedd starts this too; the later one finds the archive or the other's claim. */
    if (backup_job_saves_config(job)) {
        config_backup_for_job(api_ops(call), job, run_s, &unsaved);
    }
    g_autoptr(BackupJobState) ended = await_result(call, args->id, run_s, error);
    if (ended == nullptr) {
        return nullptr;
    }
    /* This node's task holds the lock until its hook job-end has run, which can fail the run. */
    q_file_unlock(backup_job_lock(args->id, LAST_HOOK_WAIT_MS, nullptr));
    g_autoptr(BackupJobState) now = backup_job_state_read(cfs, args->id, nullptr, nullptr);
    const BackupJobState *state = now != nullptr && now->run_s == run_s ? now : ended;
    if (unsaved != nullptr) {
        q_propagate_error(error, &unsaved);
        return nullptr;
    }
    if (g_strcmp0(state->result, "OK") != 0) {
        q_set_error(error, Q_ERROR_IO, "%s", state->result);
        return nullptr;
    }
    api_log(call, "backed up %d %s", state->succeeded, q_plural(state->succeeded, "VM", "VMs"));
    return q_json_node_null();
}

const ApiMethod api_backup_job_run = {
    .verb = API_POST,
    .path = "/cluster/backup/{id}/run",
    .doc = "Run a backup job now, even if it is disabled. The task waits for the result; stopping "
           "it does not stop the backups.",
    .params = (const ApiParam[]){ BACKUP_PARAM_ID(RunArgs), {} },
    .returns = API_UPID,
    .task = "backupjob",
    .access = "perm(/, Sys.Modify)+",
    .as_root = true,
    .needs_quorum = true,
    .prepare = run_prepare,
    .run = run_run,
};
