#include <stdio.h>
#include "api/replication/methods.h"
#include "cfs/client/datacenter.h"
#include "ops/stream_network.h"
#include "replication/state/files.h"
#include "replication/state/job_source.h"
#include "replication/migrate/left.h"
#include "replication/replica/own_check.h"
#include "replication/state/report.h"
#include "replication/source/run.h"
#include "replication/jobs/schedule.h"
#include "replication/state/sync_record.h"
#include "replication/sync/sync_session.h"
#include "sys/log.h"

/* Runs of jobs, in the process that asks for them: the scheduler's, or an administrator's. */

typedef struct {
    char *id;
    bool verbose;
    bool mail;
    bool session;
    bool unlimited;
} RunArgs;

static const ApiParam run_params[] = {
    API_PARAM(RunArgs, id, API_TEXT, .optional = true, .format = "pve-replication-job-id",
              .doc = "Job to run, regardless of its schedule. By default, all jobs that are due."),
    API_PARAM(RunArgs, verbose, API_BOOLEAN, .optional = true, .def = "0", .doc = "Print its log."),
    API_PARAM(RunArgs, mail, API_BOOLEAN, .optional = true, .def = "0",
              .doc = "Send a notification for each job that fails; not with a single job."),
    API_PARAM(RunArgs, session, API_BOOLEAN, .optional = true, .def = "0",
              .doc = "For the scheduler: keep a synchronous job in sync, until it leaves sync."),
    API_PARAM(RunArgs, unlimited, API_BOOLEAN, .optional = true, .def = "0",
              .doc = "Ignore the rate limit of the given job, if this process runs it."),
    { 0 },
};

static ReplicationOpen
choose_open(CfsClient *cfs)
{
    return datacenter_is_insecure(cfs, "replication") ? stream_open_insecure : stream_open;
}

static bool
run_job(ApiCall *call, CfsClient *cfs, const ReplicationJob *job, const RunArgs *args,
        GError **error)
{
    g_autofree char *network = datacenter_network(cfs, "replication");
    ReplicationRun run = { .cfs = cfs,
                           .job = job,
                           .open = choose_open(cfs),
                           .network = network,
                           .data = api_ops(call),
                           .say = args->verbose ? ops_say : NULL,
                           .unlimited = args->unlimited && args->id != NULL };

    return replication_run(&run, error);
}

static bool
run_session(ApiCall *call, CfsClient *cfs, const ReplicationJob *job, uint32_t vmid, bool unlimited,
            GError **error)
{
    g_autofree char *network = datacenter_network(cfs, "replication");
    ReplicationRun run = { .cfs = cfs,
                           .job = job,
                           .open = choose_open(cfs),
                           .network = network,
                           .data = api_ops(call),
                           .unlimited = unlimited };

    q_log_init("quorate-sync");
    return sync_session_run(&run, vmid, error);
}

/* No job, but what is left of a guest's move from here. */
static bool
tidy_up(ApiCall *call, CfsClient *cfs, uint32_t vmid, GError **error)
{
    ReplicationRun run = { .cfs = cfs, .open = stream_open, .data = api_ops(call), .say = ops_say };
    g_autoptr(QFileLock) lock = left_lock(vmid, 0, error);

    return lock != NULL && left_settle(&run, vmid, error);
}

/* G8: the replica stays in sync if a stopped VM's own disks are lost, but that is no success. Other
 * errors of the check are those of a VM that is starting. */
static bool
wait_for_sync(CfsClient *cfs, const ReplicationJob *job, GError **error)
{
    g_autoptr(GError) cause = NULL;

    if (!sync_job_wait(cfs, job, error)) {
        return false;
    }
    return guest_running(job->vmid) || own_disks_check_source(cfs, job->vmid, &cause)
           || cause->code != Q_ERROR_CONFLICT || q_propagate_error(error, &cause);
}

static bool
run_one(ApiCall *call, CfsClient *cfs, const RunArgs *args, GError **error)
{
    uint32_t vmid = 0;
    g_autofree char *id = replication_id_parse(args->id, &vmid, NULL);

    if (id != NULL && replication_id_is_migration(id)) {
        return tidy_up(call, cfs, vmid, error);
    }
    g_autoptr(GPtrArray) jobs = replication_read_jobs(cfs, error);
    ReplicationJob *job = jobs != NULL && id != NULL ? replication_jobs_find(jobs, id) : NULL;

    if (jobs == NULL) {
        return false;
    }
    if (args->unlimited && job != NULL) {
        job->rate_mb_s = 0;
    }
    if (args->session && id != NULL) {
        return run_session(call, cfs, job, vmid, args->unlimited, error);
    }
    if (args->mail) {
        return api_blame(error, "mail", "not with a single job: its failure is told here");
    }
    if (job == NULL) {
        return q_set_error(error, Q_ERROR_NOT_FOUND, "no such job '%s'", args->id);
    }
    if (job->fault != NULL && job->remove_job == NULL) {
        return q_set_error(error, Q_ERROR_CONFLICT,
                           "job '%s' is inactive until /etc/pve/" REPLICATION_CFG
                           " is corrected: %s",
                           job->id, job->fault);
    }
    if (job->disabled && job->remove_job == NULL) {
        return q_set_error(error, Q_ERROR_CONFLICT, "job '%s' is disabled", job->id);
    }
    return replication_claim_job(cfs, job, error)
           && (sync_job_is_active(job) ? wait_for_sync(cfs, job, error)
                                       : run_job(call, cfs, job, args, error));
}

/* One after the other; a failure is that of its job alone. */
static bool
run_due(ApiCall *call, CfsClient *cfs, const RunArgs *args, GError **error)
{
    g_autoptr(GPtrArray) due = replication_due_jobs(cfs, error);
    guint failed = 0;

    for (guint i = 0; due != NULL && i < due->len; i++) {
        const ReplicationJob *job = due->pdata[i];
        g_autoptr(GError) why = NULL;

        if (run_job(call, cfs, job, args, &why)) {
            continue;
        }
        failed++;
        g_autofree char *line = g_strdup_printf("%s: %s", job->id, why->message);
        ops_say(line, api_ops(call));
        if (args->mail) {
            replication_report_failure(job);
        }
    }
    return due != NULL
           && (failed == 0
               || q_set_error(error, Q_ERROR_IO, "%u of %u jobs failed", failed, due->len));
}

static JsonNode *
run_run(ApiCall *call, const void *data, GError **error)
{
    const RunArgs *args = data;
    CfsClient *cfs = api_cfs(call, error);
    bool done =
        cfs != NULL
        && (args->id != NULL ? run_one(call, cfs, args, error) : run_due(call, cfs, args, error));

    return done ? q_json_node_null() : NULL;
}

const ApiMethod api_replication_run = {
    .name = "pvesr_run",
    .doc = "Run replication jobs now.",
    .params = run_params,
    .access = "root",
    .as_root = true,
    .needs_quorum = true,
    .run = run_run,
};
