#include "base/property_string.h"
#include "monitor/checks/table.h"
#include "monitor/facts/full_size.h"
#include "replication/core/calendar.h"
#include "replication/state/files.h"

#define JOB_FACTS(of) .vmid = (of)->vmid, .job = (of)->id, .target = (of)->target

/* Returns: the end of the jobs of the VM that has job number @first */
static guint
end_of_vm(const GPtrArray *jobs, guint first)
{
    guint end = first;

    while (end < jobs->len
           && ((MonitorJob *)jobs->pdata[end])->vmid == ((MonitorJob *)jobs->pdata[first])->vmid) {
        end++;
    }
    return end;
}

void
check_replica_ages(Survey *survey)
{
    const GPtrArray *jobs = survey_jobs(survey);

    if (jobs == nullptr) {
        survey_unknown(survey, "replica/");
    }
    for (guint i = 0; jobs != nullptr && i < jobs->len;) {
        const MonitorJob *newest = jobs->pdata[i];

        for (guint end = end_of_vm(jobs, i); i < end; i++) {
            const MonitorJob *job = jobs->pdata[i];

            newest = job->replica_s > newest->replica_s ? job : newest;
            if (job->sync && !job->in_sync) {
                FOUND(survey, FINDING_REPLICA_NOT_IN_SYNC, JOB_FACTS(job),
                      .node = job->source ?: job->target, .explanation = job->sync_reason);
            }
        }
        int64_t age_s = survey->cluster->now_s - newest->replica_s;
        if (newest->replica_s == 0) {
            survey_unknown(survey, "replica/%u/", newest->vmid);
        } else if (newest->max_loss_s > 0 && age_s > newest->max_loss_s) {
            FOUND(survey, FINDING_REPLICA_TOO_OLD, JOB_FACTS(newest), .age_s = age_s,
                  .node = newest->source ?: newest->target, .limit = newest->max_loss_s);
        }
    }
}

static void
check_job(Survey *survey, const MonitorJob *job)
{
    int64_t age_s = job->replica_s != 0 ? MAX(survey->cluster->now_s - job->replica_s, 1) : 0;

    if (job->damage != nullptr) {
        FOUND(survey, FINDING_REPLICA_DAMAGED, JOB_FACTS(job), .node = job->source,
              .reason = job->damage);
    } else if (job->fail_count > 0) {
        FOUND(survey, FINDING_REPLICATION_FAILS, JOB_FACTS(job), .node = job->source);
    } else if (job->enabled && job->problem != nullptr) {
        FOUND(survey, FINDING_REPLICA_UNUSABLE, JOB_FACTS(job), .node = job->source,
              .reason = job->problem);
    }
    if (job->sync && job->not_durable != nullptr) {
        FOUND(survey, FINDING_REPLICA_NOT_DURABLE, JOB_FACTS(job), .node = job->target,
              .reason = job->not_durable);
    }
    /* HA still starts the VM from the replica, which only gets older. */
    if (job->disabled) {
        FOUND(survey, FINDING_REPLICATION_DISABLED, JOB_FACTS(job), .age_s = age_s);
    }
    if (job->enabled && !job->sync && job->fail_count == 0 && job->late_s != 0
        && age_s > job->late_s) {
        FOUND(survey, FINDING_REPLICA_LATE, JOB_FACTS(job), .age_s = age_s);
    }
}

/* Just after a run the replica is young enough, so the recovery plan alone would miss this. */
static void
check_max_loss(Survey *survey, GPtrArray *configured, const GPtrArray *jobs, guint first)
{
    const MonitorJob *of_vm = jobs->pdata[first];
    int64_t age_s = 0; /* how old the VM's newest replica gets between runs, at the least */

    for (guint i = first; of_vm->has_own_max_loss && i < end_of_vm(jobs, first); i++) {
        const MonitorJob *job = jobs->pdata[i];
        const ReplicationJob *entry = replication_jobs_find(configured, job->id);

        if (job->sync || entry == nullptr) {
            return;
        }
        int64_t gap_s = calendar_longest_gap_s(entry->schedule, survey->cluster->now_s);
        age_s = job->enabled && (age_s == 0 || gap_s < age_s) ? gap_s : age_s;
    }
    if (age_s > of_vm->max_loss_s) {
        FOUND(survey, FINDING_MAX_LOSS_BELOW_SCHEDULE, .vmid = of_vm->vmid, .age_s = age_s,
              .limit = of_vm->max_loss_s);
    }
}

void
check_replication(Survey *survey)
{
    const GPtrArray *jobs = survey_jobs(survey);
    g_autoptr(GPtrArray) configured = replication_read_jobs(survey->cfs, nullptr);
    g_autoptr(GPtrArray) full = full_size_list(survey->cluster, jobs);

    for (guint i = 0; jobs != nullptr && i < jobs->len; i++) {
        check_job(survey, jobs->pdata[i]);
    }
    for (guint i = 0; configured && jobs && i < jobs->len; i = end_of_vm(jobs, i)) {
        check_max_loss(survey, configured, jobs, i);
    }
    for (guint i = 0; i < full->len; i++) {
        const FullSize *row = full->pdata[i];
        g_autofree char *size = q_size_text(row->disk_bytes);
        bool exceeds = row->total_bytes > 0 && row->disk_bytes > row->total_bytes;

        FOUND(survey, FINDING_REPLICA_DISCARDS, .node = row->node, .storage = row->storage,
              .size = size, .vmids = row->vmids, .cause = exceeds ? "exceeds" : nullptr);
    }
}
