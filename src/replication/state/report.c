#include "replication/state/report.h"
#include "notify/notify.h"
#include "notify/planned_work.h"
#include "replication/core/plan.h"
#include "replication/state/files.h"
#include "sys/log.h"
#include "sys/process.h"

/* Further values of ReplicationState.told. A successful run resets both. */
constexpr int TOLD_WITHHELD = -1; /* planned work has explained all failures so far */
constexpr int TOLD_RETRIED = -2;  /* that work has ended, so the next failure is reported */

static char *
time_text(int64_t at_s)
{
    g_autoptr(GDateTime) time = at_s > 1 ? g_date_time_new_from_unix_local(at_s) : NULL;

    return time != NULL ? g_date_time_format(time, "%Y-%m-%d %H:%M:%S") : g_strdup("-");
}

static NotifyEvent *
failure_event(const ReplicationJob *job, const ReplicationState *state)
{
    g_autoptr(GTimeZone) zone = g_time_zone_new_local();
    g_autofree char *node = q_node_name();
    g_autofree char *last = time_text(state->last_sync_s);
    g_autofree char *next = time_text(replication_next(job, state, true, zone));
    g_autofree char *title = g_strdup_printf("Replication Job: '%s' failed", job->id);
    g_autofree char *message = g_strdup_printf(
        "Replication job '%s' with target '%s' and schedule '%s' failed!\n\n"
        "Last successful sync: %s\n"
        "Next sync try: %s\n"
        "Failure count: %d\n\n"
        "Error:\n%s\n",
        job->id, job->target, job->schedule, last, next, state->fail_count, state->error);
    if (job->sync) {
        g_free(message);
        message = g_strdup_printf("Synchronous replication job '%s' with target '%s' failed!\n\n"
                                  "The replica is not in sync: a failover would lose the writes "
                                  "since %s.\nFailure count: %d\n\nError:\n%s\n",
                                  job->id, job->target, last, state->fail_count, state->error);
    }
    NotifyEvent *event = notify_event_new("replication", node, NOTIFY_ERROR, title, message);

    notify_event_set_field(event, "job-id", job->id);
    return event;
}

static void
note_told(ReplicationState *state, gpointer data)
{
    state->told = state->fail_count;
}

static void
note_withheld(ReplicationState *state, gpointer data)
{
    state->told = state->told > 0 ? state->fail_count : TOLD_WITHHELD;
}

static void
note_retried(ReplicationState *state, gpointer data)
{
    if (state->told == TOLD_WITHHELD) {
        state->told = TOLD_RETRIED;
        state->last_try_s = 0; /* the job is due */
    }
}

static bool
is_planned(CfsClient *cfs, const ReplicationJob *job)
{
    g_autoptr(GHashTable) work = planned_work_read(cfs);

    return planned_work_explains(work, cfs_client_node(cfs), job->target);
}

static bool
submit_failure(const ReplicationJob *job, const ReplicationState *state, GError **error)
{
    g_autoptr(NotifyEvent) event = failure_event(job, state);

    return notify_submit(event, error) && replication_change_state(job->id, note_told, NULL, error);
}

void
replication_report_failure(const ReplicationJob *job)
{
    g_auto(ReplicationState) state = { 0 };
    g_autoptr(GError) error = NULL;

    replication_read_state(job->id, &state);
    /* A run that did not get the guest's lock ends, too, and is no new failure. */
    if (state.error == NULL || state.told == state.fail_count
        || (state.told >= 0 && !replication_should_mail(state.fail_count))) {
        return;
    }
    g_autoptr(CfsClient) cfs = cfs_client_connect("replication", NULL);
    if (cfs != NULL && is_planned(cfs, job)
            ? !replication_change_state(job->id, note_withheld, NULL, &error)
            : !submit_failure(job, &state, &error)) {
        q_warn("job %s: while reporting failure %d: %s", job->id, state.fail_count, error->message);
    }
}

void
replication_report_withheld(CfsClient *cfs, const ReplicationJob *job, bool is_target_online)
{
    g_auto(ReplicationState) state = { 0 };
    g_autoptr(GError) error = NULL;

    replication_read_state(job->id, &state);
    if (state.told >= 0 || state.error == NULL || job->disabled
        || (is_target_online && state.told == TOLD_RETRIED) || is_planned(cfs, job)) {
        return;
    }
    if (is_target_online ? !replication_change_state(job->id, note_retried, NULL, &error)
                         : !submit_failure(job, &state, &error)) {
        q_warn("job %s: while reporting failure %d: %s", job->id, state.fail_count, error->message);
    }
}

void
replication_report_verification(const ReplicationJob *job, bool differs, const char *detail)
{
    g_autoptr(GError) error = NULL;
    g_autofree char *node = q_node_name();
    const char *result = differs ? "differs from its source" : "could not be verified";
    g_autofree char *title =
        g_strdup_printf("Replication Job: '%s': the replica %s", job->id, result);
    g_autofree char *message = g_strdup_printf(
        "The replica of VM %u on node '%s' %s.\n\n%s\n%s", job->vmid, job->target, result, detail,
        differs ? "\nThe next run repairs it from the source. Unless the replica is unreadable, it "
                  "is kept as diverged data first, because the source may be the damaged side. "
                  "Check the disks of both nodes.\n"
                : "");
    g_autoptr(NotifyEvent) event = notify_event_new(
        "replication", node, differs ? NOTIFY_ERROR : NOTIFY_WARNING, title, message);

    notify_event_set_field(event, "job-id", job->id);
    if (!notify_submit(event, &error)) {
        q_warn("job %s: cannot report its verification: %s", job->id, error->message);
    }
}

void
replication_report_damage(const ReplicationJob *job, const char *summary, const char *remedy)
{
    g_autoptr(GError) error = NULL;
    g_autofree char *node = q_node_name();
    g_autofree char *title = g_strdup_printf("Replication Job: '%s': %s", job->id, summary);
    g_autofree char *message = g_strdup_printf("VM %u: %s\n", job->vmid, remedy);
    g_autoptr(NotifyEvent) event =
        notify_event_new("replication", node, NOTIFY_ERROR, title, message);

    notify_event_set_field(event, "job-id", job->id);
    if (!notify_submit(event, &error)) {
        q_warn("job %s: cannot report that %s: %s", job->id, summary, error->message);
    }
}
