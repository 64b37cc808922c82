#include "replication/verify/verify_schedule.h"
#include "cfs/client/queries.h"
#include "guest/config/file.h"
#include "replication/state/files.h"
#include "replication/verify/verify.h"
#include "replication/state/verify_record.h"
#include "sys/clock.h"
#include "sys/log.h"

enum { SWEEP_MS = 60000 };

/* The replica of a job that was deleted by force is removed much later, and the record decides
 * whether it is kept as diverged data. */
static bool
is_still_needed(CfsClient *cfs, const char *job)
{
    uint32_t vmid = 0;
    g_autofree char *id = replication_id_parse(job, &vmid, NULL);
    g_autofree char *node = id != NULL ? guest_find_node(cfs, vmid, NULL) : NULL;

    return node != NULL && verify_record_protects(cfs, job);
}

static void
remove_obsolete(CfsClient *cfs)
{
    g_autoptr(GPtrArray) entries = cfs_list(cfs, VERIFY_RECORD_DIR, NULL);
    g_autoptr(GPtrArray) jobs = entries != NULL ? replication_read_jobs(cfs, NULL) : NULL;

    for (guint i = 0; jobs != NULL && i < entries->len; i++) {
        const char *id = ((const CfsEntry *)entries->pdata[i])->name;

        if (replication_jobs_find(jobs, id) == NULL && !is_still_needed(cfs, id)) {
            verify_record_remove(cfs, id);
        }
    }
}

static void
restart_schedule(Verification *record, gpointer data)
{
    record->scheduled_s = q_clock_wall_s();
}

static bool
is_ready(CfsClient *cfs, const ReplicationJob *job)
{
    g_autoptr(GHashTable) online = cfs_online_nodes(cfs);
    g_auto(ReplicationState) state = { 0 };

    replication_read_state(job->id, &state);
    return state.last_sync_s > 0 && g_hash_table_contains(online, job->target)
           && replication_check_here(cfs, job, NULL);
}

static bool
is_ours(CfsClient *cfs, const ReplicationJob *job)
{
    return !job->disabled && job->remove_job == NULL
           && g_strcmp0(job->source, cfs_client_node(cfs)) == 0;
}

/* Returns: false if the weekly verifications were already checked in this minute */
static bool
read_week(VerifySchedule *schedule, CfsClient *cfs, GPtrArray *jobs, VerificationWeek *week)
{
    int64_t now_s = q_clock_wall_s();

    if (schedule->minute == now_s / 60) {
        return false;
    }
    schedule->minute = now_s / 60;
    schedule->began_s = schedule->began_s > 0 ? MIN(schedule->began_s, now_s) : now_s;
    *week = (VerificationWeek){ .now_s = now_s, .awake_s = now_s - schedule->began_s };
    for (guint i = 0; i < jobs->len; i++) {
        const ReplicationJob *job = jobs->pdata[i];

        if (job->verify_schedule == NULL && is_ours(cfs, job)) {
            g_autoptr(Verification) record = verify_record_read(cfs, job, NULL);

            week->jobs++;
            week->last_start_s = MAX(week->last_start_s, record != NULL ? record->scheduled_s : 0);
        }
    }
    return true;
}

static VerificationDue
check_due(const ReplicationJob *job, const Verification *record, VerificationWeek *week)
{
    if (job->verify_schedule == NULL) {
        week->job = job->id;
        return verification_due_weekly(record, week);
    }
    g_autoptr(GTimeZone) zone = g_time_zone_new_local();
    return verification_due(record, job->verify_schedule, q_clock_wall_s(), zone);
}

/* @week: (nullable): NULL leaves out the jobs without a schedule.
 * Returns: (nullable): the due job that has waited longest */
static const ReplicationJob *
find_due(CfsClient *cfs, GPtrArray *jobs, VerificationWeek *week)
{
    const ReplicationJob *chosen = NULL;
    int64_t oldest_s = G_MAXINT64;

    for (guint i = 0; i < jobs->len; i++) {
        const ReplicationJob *job = jobs->pdata[i];
        bool applies = (job->verify_schedule != NULL || week != NULL) && is_ours(cfs, job);
        g_autoptr(Verification) record = applies ? verify_record_read(cfs, job, NULL) : NULL;

        if (record == NULL) {
            continue;
        }
        VerificationDue due = check_due(job, record, week);
        if (due == VERIFICATION_NOT_DUE || verify_record_awaits_run(cfs, job)) {
            continue;
        }
        if (due == VERIFICATION_RESTART_SCHEDULE) {
            Q_BEST_EFFORT(verify_record_update(cfs, job, restart_schedule, NULL,
                                               NULL)); /* the next tick retries */
        } else if (record->scheduled_s < oldest_s && is_ready(cfs, job)) {
            chosen = job;
            oldest_s = record->scheduled_s;
        }
    }
    return chosen;
}

void
verify_schedule(VerifySchedule *schedule, CfsClient *cfs, GPtrArray *jobs)
{
    g_autoptr(GError) error = NULL;

    if (q_clock_mono_ms() - schedule->swept_ms >= SWEEP_MS) {
        schedule->swept_ms = q_clock_mono_ms();
        remove_obsolete(cfs);
    }
    if (schedule->process != NULL && g_subprocess_get_identifier(schedule->process) == NULL) {
        g_clear_object(&schedule->process);
    }
    bool busy = verify_clean_up(cfs) || schedule->process != NULL;
    VerificationWeek week;
    const ReplicationJob *job =
        find_due(cfs, jobs, read_week(schedule, cfs, jobs, &week) ? &week : NULL);
    if (busy || job == NULL) {
        return;
    }
    if (verify_record_update(cfs, job, restart_schedule, NULL, &error)) {
        schedule->process =
            g_subprocess_new(G_SUBPROCESS_FLAGS_STDOUT_SILENCE | G_SUBPROCESS_FLAGS_STDERR_SILENCE,
                             &error, "quorate", "pvesr", "verify", job->id, "--low-priority",
                             job->verify_schedule == NULL ? "1" : "0", NULL);
    }
    if (error != NULL) {
        q_warn("job %s: cannot start its verification: %s", job->id, error->message);
    }
}
