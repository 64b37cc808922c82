#include "runner/runner.h"
#include "cfs/client/client_priv.h"
#include "runner/core/job_schedule.h"
#include "sys/clock.h"
#include "sys/log.h"

/* A job's thread sleeps until the job is due, and exits if it is not due at all. The supervisor
 * thread receives the watches, and wakes for a deadline only once in the shortest of them. */

struct Runner {
    const char *daemon, *socket_path;
    int64_t origin_ms;
    GPtrArray *jobs;

    /* Of the supervisor. */
    GMainContext *context;
    CfsClient *cfs;
    char *published; /* NULL: unknown */

    GMutex lock; /* guards the rest */
    GSource *deadline_source;
    int64_t check_ms;     /* when that is dispatched */
    int64_t connected_ms; /* monotonic */
    bool is_lost, is_started, is_stopped;
};

struct RunnerJob {
    Runner *runner;
    const JobRow *row;
    gpointer data;

    /* Guarded by the runner's lock. */
    GCond changed;
    JobSchedule schedule;
    bool has_thread, has_changes, is_late, owes_last_run;

    /* Of the job's thread. */
    int64_t ran_connected_ms; /* connected_ms at its last success; -1: a run was skipped since */
    char *failure;
};

static int64_t
now_ms(const Runner *runner)
{
    return q_clock_mono_ms() - runner->origin_ms;
}

static int64_t
monotonic_us(const Runner *runner, int64_t time_ms)
{
    return (runner->origin_ms + time_ms) * G_TIME_SPAN_MILLISECOND;
}

/* With the lock held. */
static void
check_deadlines_by(Runner *runner, int64_t time_ms)
{
    if (time_ms < runner->check_ms) {
        runner->check_ms = time_ms;
        g_source_set_ready_time(runner->deadline_source, monotonic_us(runner, time_ms));
    }
}

/* ------------------------------------------------------------------ in a job's thread */

void
runner_log_failure(char **logged, const char *action, const GError *error)
{
    if (g_error_matches(error, Q_ERROR, Q_ERROR_CONFLICT)
        || g_error_matches(error, Q_ERROR, Q_ERROR_NO_QUORUM)) {
        return;
    }
    if (error != nullptr && g_strcmp0(*logged, error->message) != 0) {
        q_warn("cannot %s, retrying: %s", action, error->message);
    }
    g_free(*logged);
    *logged = error != nullptr ? g_strdup(error->message) : nullptr;
}

/* With the default context, the main thread would handle a response that comes after its timeout.
 */
static CfsClient *
connect_job(const Runner *runner)
{
    g_autoptr(GMainContext) unused = g_main_context_new();

    g_main_context_push_thread_default(unused);
    CfsClient *cfs = cfs_client_connect_path(runner->socket_path, runner->daemon, nullptr);
    g_main_context_pop_thread_default(unused);
    return cfs;
}

static JobOutcome
run_once(RunnerJob *job, JobRun *run)
{
    const JobRow *row = job->row;
    g_autoptr(GError) error = nullptr;

    if ((row->needs != JOB_NEEDS_NOTHING && run->cfs == nullptr)
        || (row->needs == JOB_NEEDS_QUORUM && !cfs_quorate(run->cfs, nullptr))) {
        job->ran_connected_ms = -1;
        return JOB_SKIPPED;
    }
    run->is_resumed = job->ran_connected_ms != run->connected_ms;
    bool ok = row->run(run, &error);
    if (ok) {
        job->ran_connected_ms = run->cfs != nullptr ? run->connected_ms : -1;
    }
    runner_log_failure(&job->failure, row->action, error);
    return ok ? JOB_SUCCEEDED : JOB_FAILED;
}

/* Called with the lock held, which it releases during the run. @kept: the previous run */
static void
run_due(RunnerJob *job, JobRun *kept)
{
    Runner *runner = job->runner;
    bool may_connect = !runner->is_lost;
    JobRun run = { .data = job->data,
                   .connected_ms = runner->connected_ms,
                   .has_changes = job->has_changes,
                   .is_last = job->owes_last_run };

    job->has_changes = job->owes_last_run = false;
    check_deadlines_by(runner, job_schedule_late_ms(&job->schedule));
    g_mutex_unlock(&runner->lock);
    if (!may_connect || kept->connected_ms != run.connected_ms) {
        g_clear_pointer(&kept->cfs, cfs_client_free);
    }
    run.cfs = kept->cfs == nullptr && may_connect ? connect_job(runner) : kept->cfs;
    JobOutcome outcome = run_once(job, &run);
    *kept = run;
    g_mutex_lock(&runner->lock);
    job->has_changes = job->has_changes || (outcome != JOB_SUCCEEDED && run.has_changes);
    job_schedule_end(&job->schedule, outcome, run.again_ms, now_ms(runner));
    if (job->is_late) {
        check_deadlines_by(runner, 0);
    }
}

static gpointer
run_job(gpointer data)
{
    RunnerJob *job = data;
    Runner *runner = job->runner;
    JobRun kept = {};

    g_mutex_lock(&runner->lock);
    while (job->schedule.due_ms != JOB_NEVER && (!runner->is_stopped || job->owes_last_run)) {
        if (job_schedule_begin(&job->schedule, now_ms(runner))) {
            run_due(job, &kept);
        } else {
            g_cond_wait_until(&job->changed, &runner->lock,
                              monotonic_us(runner, job->schedule.due_ms));
        }
    }
    job->has_thread = false;
    g_cond_broadcast(&job->changed);
    g_mutex_unlock(&runner->lock);
    cfs_client_free(kept.cfs);
    return nullptr;
}

/* With the lock held. */
static void
wake_at(RunnerJob *job, int64_t time_ms)
{
    if (time_ms < job->schedule.due_ms) {
        job_schedule_wake(&job->schedule, time_ms);
        g_cond_broadcast(&job->changed);
    }
    if (job->runner->is_started && !job->has_thread && job->schedule.due_ms != JOB_NEVER) {
        job->has_thread = true;
        g_thread_unref(g_thread_new(job->row->name, run_job, job));
    }
}

void
runner_wake(RunnerJob *job, int64_t delay_ms)
{
    G_GNUC_UNUSED g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&job->runner->lock);

    wake_at(job, now_ms(job->runner) + delay_ms);
}

/* ------------------------------------------------------------------ in the supervisor */

static bool
watches(const JobRow *row)
{
    return row->watches_quorum || row->paths[0] != nullptr || row->records_ms > 0;
}

static void
on_changed(CfsClient *client, JsonObject *message, gpointer data)
{
    RunnerJob *job = data;
    G_GNUC_UNUSED g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&job->runner->lock);
    bool is_of_records = message != nullptr && json_object_has_member(message, "records")
                         && !json_object_has_member(message, "paths")
                         && !json_object_has_member(message, "quorate");

    job->has_changes = true;
    wake_at(job,
            now_ms(job->runner) + (is_of_records ? job->row->records_ms : job->row->settle_ms));
}

static void
on_connected(CfsClient *client, gpointer data)
{
    Runner *runner = data;

    g_clear_pointer(&runner->published, g_free);
    g_mutex_lock(&runner->lock);
    runner->is_lost = false;
    runner->connected_ms = q_clock_mono_ms();
    check_deadlines_by(runner, 0);
    g_mutex_unlock(&runner->lock);
    for (guint i = 0; i < runner->jobs->len; i++) {
        RunnerJob *job = runner->jobs->pdata[i];

        if (watches(job->row)) {
            on_changed(client, nullptr, job);
        }
    }
}

static void
on_lost(CfsClient *client, gpointer data)
{
    Runner *runner = data;
    G_GNUC_UNUSED g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&runner->lock);

    runner->is_lost = true;
}

/* Returns: (transfer full): the value of the status key */
static char *
find_late_jobs(Runner *runner)
{
    g_autoptr(JsonObject) late = json_object_new();
    int64_t wall_s = q_clock_wall_s();
    G_GNUC_UNUSED g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&runner->lock);
    int64_t time_ms = now_ms(runner);

    runner->check_ms = JOB_NEVER;
    g_source_set_ready_time(runner->deadline_source, -1);
    for (guint i = 0; i < runner->jobs->len; i++) {
        RunnerJob *job = runner->jobs->pdata[i];
        int64_t late_ms = job_schedule_late_ms(&job->schedule);

        if (job->is_late != (late_ms <= time_ms)) {
            job->is_late = !job->is_late;
            (job->is_late ? q_warn : q_notice)("background job '%s' %s", job->row->name,
                                               job->is_late ? "has missed its deadline"
                                                            : "is no longer late");
        }
        if (job->is_late) {
            json_object_set_int_member(late, job->row->name,
                                       wall_s - ((time_ms - job->schedule.began_ms) / 1000));
        } else {
            check_deadlines_by(runner, late_ms);
        }
    }
    return json_object_get_size(late) > 0 ? q_json_object_text(late, Q_JSON_COMPACT) : g_strdup("");
}

static void
on_published(CfsClient *client, JsonObject *ok, const GError *error, gpointer data)
{
    Runner *runner = data;
    G_GNUC_UNUSED g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&runner->lock);

    if (ok == nullptr && !runner->is_lost) {
        g_clear_pointer(&runner->published, g_free);
        check_deadlines_by(runner, now_ms(runner) + JOB_RETRY_MAX_MS);
    }
}

static gboolean
publish_late_jobs(GSource *source, GSourceFunc unused, gpointer data)
{
    Runner *runner = data;
    g_autofree char *text = find_late_jobs(runner);

    if (g_strcmp0(text, runner->published) != 0) {
        g_autofree char *key = g_strconcat(RUNNER_LATE_KEY, runner->daemon, nullptr);
        JsonObject *arguments = q_json_with_string("key", key);

        json_object_set_string_member(arguments, "text", text);
        json_object_set_string_member(arguments, "final", "");
        cfs_client_send(runner->cfs, "status.set", arguments, on_published, runner);
        g_free(runner->published);
        runner->published = g_steal_pointer(&text);
    }
    return G_SOURCE_CONTINUE;
}

static gpointer
supervise(gpointer data)
{
    static const char *const records[] = { "records", nullptr };
    Runner *runner = data;

    g_main_context_push_thread_default(runner->context);
    runner->cfs = cfs_client_new_async_path(runner->socket_path, runner->daemon, on_connected,
                                            on_lost, runner);
    for (guint i = 0; i < runner->jobs->len; i++) {
        RunnerJob *job = runner->jobs->pdata[i];
        const char *paths[G_N_ELEMENTS(job->row->paths) + 1] = {};

        memcpy(paths, job->row->paths, sizeof job->row->paths);
        if (watches(job->row)) {
            cfs_client_watch(runner->cfs, paths, job->row->records_ms > 0 ? records : nullptr,
                             on_changed, job);
        }
    }
    g_main_loop_run(g_main_loop_new(runner->context, FALSE));
    return nullptr;
}

/* ------------------------------------------------------------------ life */

Runner *
runner_new(const char *daemon, const char *socket_path)
{
    static GSourceFuncs deadline_funcs = { .dispatch = publish_late_jobs };
    Runner *runner = g_new(Runner, 1);

    *runner = (Runner){ .daemon = daemon,
                        .socket_path = socket_path,
                        .origin_ms = q_clock_mono_ms(),
                        .jobs = g_ptr_array_new(),
                        .context = g_main_context_new(),
                        .deadline_source = g_source_new(&deadline_funcs, sizeof(GSource)),
                        .check_ms = JOB_NEVER };
    g_mutex_init(&runner->lock);
    g_source_set_callback(runner->deadline_source, nullptr, runner, nullptr);
    g_source_attach(runner->deadline_source, runner->context);
    return runner;
}

RunnerJob *
runner_add(Runner *runner, const JobRow *row, gpointer data)
{
    RunnerJob *job = g_new(RunnerJob, 1);

    g_assert(!runner->is_started);
    *job = (RunnerJob){ .runner = runner,
                        .row = row,
                        .data = data != nullptr ? data : g_malloc0(row->data_bytes),
                        .schedule = job_schedule_new(row->interval_ms, row->deadline_ms),
                        .ran_connected_ms = -1 };
    g_cond_init(&job->changed);
    g_ptr_array_add(runner->jobs, job);
    return job;
}

void
runner_start(Runner *runner)
{
    G_GNUC_UNUSED g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&runner->lock);

    runner->is_started = true;
    g_thread_unref(g_thread_new("runner", supervise, runner));
    for (guint i = 0; i < runner->jobs->len; i++) {
        RunnerJob *job = runner->jobs->pdata[i];
        bool starts_now = watches(job->row) && job->row->needs == JOB_NEEDS_NOTHING;

        wake_at(job, starts_now ? 0 : JOB_NEVER); /* the connection wakes the other watchers */
    }
}

void
runner_stop(Runner *runner)
{
    G_GNUC_UNUSED g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&runner->lock);

    runner->is_stopped = true;
    for (guint i = 0; i < runner->jobs->len; i++) {
        RunnerJob *job = runner->jobs->pdata[i];

        if (job->row->runs_at_exit) {
            job->owes_last_run = true;
            wake_at(job, 0);
            while (job->has_thread) {
                g_cond_wait(&job->changed, &runner->lock);
            }
        }
    }
}
