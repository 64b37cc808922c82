#include "replication/jobs/schedule.h"
#include <gio/gio.h>
#include <string.h>
#include <sys/stat.h>
#include "base/numbers.h"
#include "base/text_lines.h"
#include "cfs/client/datacenter.h"
#include "cfs/client/queries.h"
#include "guest/config/file.h"
#include "guest/config/import_hold.h"
#include "guest/power/lifecycle.h"
#include "replication/core/mode.h"
#include "replication/source/capture.h"
#include "replication/replica/copy_reports.h"
#include "replication/core/plan.h"
#include "replication/jobs/diverged_watch.h"
#include "replication/state/files.h"
#include "replication/state/flush_lock.h"
#include "replication/state/job_source.h"
#include "replication/jobs/job_status.h"
#include "replication/state/left_note.h"
#include "replication/target/repair_backup.h"
#include "replication/state/report.h"
#include "replication/replica/orphan.h"
#include "replication/replica/status.h"
#include "replication/replica/store.h"
#include "replication/state/sync_record.h"
#include "replication/sync/sync_schedule.h"
#include "replication/verify/verify_schedule.h"
#include "storage/volume/stage.h"
#include "sys/clock.h"
#include "sys/log.h"

enum {
    TICK_MS = 1000,
    SWEEP_MS = 10000,
    WORKERS = 4,    /* runs at once, unless datacenter.cfg says otherwise */
    BACK_LOOKS = 5, /* until a node that is back has all of its services */
    LEAST_S = 5,    /* between runs of a job, whatever its schedule says */
    SAVE_MS = 5000, /* between checks whether the reports of the nodes have changed */
};

struct ReplicationSchedule {
    GMutex lock;        /* guards the next three; the main loop takes it when a run ends */
    GPtrArray *running; /* ReplicationSlot */
    GPtrArray *waiting; /* likewise: due at the last look, in order, but there was no room */
    int workers;
    Inspection *inspection; /* of the thread that watches the copies */
    char *warned;           /* the last problems logged for the file; of the scheduler thread */
    GHashTable *away;      /* targets that were away → looks since they are back; of the thread */
    GHashTable *requested; /* for replication_status_catch_up(); likewise */
    int64_t house_ms;    /* monotonic: of the last look for what nobody wants any more; likewise */
    int64_t withheld_ms; /* when withheld failures were last checked */
    int64_t save_ms;     /* monotonic: of the last copy_reports_save(); likewise */
    int64_t sweep_ms;    /* monotonic: of the last check for replicas of destroyed VMs; likewise */
    int64_t stages_due_ms; /* monotonic: of the next sweep_stages(); likewise */
    VerifySchedule verify;
};

/* What one look has found. */
typedef struct {
    ReplicationSchedule *schedule;
    GHashTable *busy;  /* guests that have a run */
    GHashTable *whole; /* those of them whose run reads all of a disk */
    GPtrArray *start;  /* ReplicationSlot */
    int workers;
} Look;

static ReplicationSlot *
slot_new(const char *job, uint32_t vmid, const char *target, bool whole)
{
    ReplicationSlot *slot = g_new(ReplicationSlot, 1);

    *slot = (ReplicationSlot){ g_strdup(job), vmid, g_strdup(target), whole };
    return slot;
}

static void
slot_free(gpointer data)
{
    ReplicationSlot *slot = data;

    g_free(slot->job);
    g_free(slot->target);
    g_free(slot);
}

/* ------------------------------------------------------------------ what is due */

static void
add_due(GHashTable *busy, GArray *due, const ReplicationJob *job, GHashTable *online,
        GTimeZone *zone)
{
    g_auto(ReplicationState) state = { 0 };

    if (((job->disabled || job->sync) && job->remove_job == NULL)
        || (busy != NULL && g_hash_table_contains(busy, GUINT_TO_POINTER(job->vmid)))) {
        return;
    }
    replication_read_state(job->id, &state);
    if (replication_has_died(&state)) {
        replication_note_death(job->id, NULL);
        return; /* the next look sees when it is tried again */
    }
    int64_t now_s = q_clock_wall_s();
    int64_t next_s =
        replication_next(job, &state, g_hash_table_contains(online, job->target), zone);
    bool too_soon = state.last_iteration_s <= now_s && now_s - state.last_iteration_s < LEAST_S;
    if (next_s > 0 && next_s <= now_s && !too_soon && !replication_is_running(&state)) {
        ReplicationDue one = { job, state.last_iteration_s, next_s };
        g_array_append_val(due, one);
    }
}

static void
retry_failed(GPtrArray *jobs, const JobSource *turn, const char *target)
{
    for (guint i = 0; i < jobs->len; i++) {
        const ReplicationJob *job = jobs->pdata[i];
        g_auto(ReplicationState) state = { 0 };

        if (strcmp(job->target, target) == 0 && q_ids_contain(turn->here, job->vmid)) {
            replication_read_state(job->id, &state);
            if (state.fail_count > 0) {
                replication_request_now(job->id, NULL);
            }
        }
    }
}

/* What failed since its target was away does not wait as long as after other errors: until there is
 * a new copy, a loss of this node costs more and more. */
static void
welcome_back(ReplicationSchedule *schedule, GPtrArray *jobs, const JobSource *turn,
             GHashTable *online)
{
    GHashTableIter iter;
    gpointer node, looks;

    for (guint i = 0; i < jobs->len; i++) {
        const ReplicationJob *job = jobs->pdata[i];
        if (!g_hash_table_contains(online, job->target)) {
            g_hash_table_replace(schedule->away, g_strdup(job->target), GINT_TO_POINTER(0));
        }
    }
    g_hash_table_iter_init(&iter, schedule->away);
    while (g_hash_table_iter_next(&iter, &node, &looks)) {
        if (!g_hash_table_contains(online, node)) {
            continue;
        }
        if (GPOINTER_TO_INT(looks) < BACK_LOOKS) {
            g_hash_table_iter_replace(&iter, GINT_TO_POINTER(GPOINTER_TO_INT(looks) + 1));
            continue;
        }
        retry_failed(jobs, turn, node);
        g_hash_table_iter_remove(&iter);
    }
}

static GPtrArray *
local_jobs(GPtrArray *jobs, const JobSource *turn)
{
    GPtrArray *ours = g_ptr_array_new();

    for (guint i = 0; i < jobs->len; i++) {
        if (q_ids_contain(turn->here, ((const ReplicationJob *)jobs->pdata[i])->vmid)) {
            g_ptr_array_add(ours, jobs->pdata[i]);
        }
    }
    return ours;
}

static void
report_withheld(ReplicationSchedule *schedule, CfsClient *cfs, GPtrArray *ours, GHashTable *online)
{
    constexpr int64_t INTERVAL_MS = 5000;

    if (q_clock_mono_ms() - schedule->withheld_ms < INTERVAL_MS) {
        return;
    }
    schedule->withheld_ms = q_clock_mono_ms();
    for (guint i = 0; i < ours->len; i++) {
        const ReplicationJob *job = ours->pdata[i];

        replication_report_withheld(cfs, job, g_hash_table_contains(online, job->target));
    }
}

/* (element-type ReplicationJob), borrowed from @jobs */
static GPtrArray *
choose(GPtrArray *jobs, const JobSource *turn, GHashTable *busy, GHashTable *online)
{
    g_autoptr(GArray) due = g_array_new(FALSE, FALSE, sizeof(ReplicationDue));
    g_autoptr(GTimeZone) zone = g_time_zone_new_local();
    GPtrArray *chosen = g_ptr_array_new();

    for (guint i = 0; i < jobs->len; i++) {
        const ReplicationJob *job = jobs->pdata[i];
        if (q_ids_contain(turn->here, job->vmid) && strcmp(job->target, turn->node) != 0) {
            add_due(busy, due, job, online, zone);
        }
    }
    g_array_sort(due, replication_due_compare);
    for (guint i = 0; i < due->len; i++) {
        g_ptr_array_add(chosen, (gpointer)g_array_index(due, ReplicationDue, i).job);
    }
    return chosen;
}

GPtrArray *
replication_due_jobs(CfsClient *cfs, GError **error)
{
    g_autoptr(GPtrArray) jobs = replication_read_jobs(cfs, error);
    g_autoptr(GArray) here = jobs != NULL ? guest_list(cfs, cfs_client_node(cfs), error) : NULL;

    if (here == NULL) {
        return NULL;
    }
    JobSource turn = { cfs_client_node(cfs), here };
    g_autoptr(GHashTable) online = cfs_online_nodes(cfs);
    g_autoptr(GPtrArray) chosen = choose(jobs, &turn, NULL, online);
    GPtrArray *due = g_ptr_array_new_with_free_func((GDestroyNotify)replication_job_free);
    for (guint i = 0; i < chosen->len; i++) {
        guint place = 0;
        g_ptr_array_find(jobs, chosen->pdata[i], &place);
        g_ptr_array_add(due, g_ptr_array_steal_index(jobs, place));
    }
    return due;
}

/* ------------------------------------------------------------------ how the jobs are doing */

static JsonArray *
job_times(const ReplicationJob *job, GHashTable *online, GTimeZone *zone)
{
    g_auto(ReplicationState) state = { 0 };
    JsonArray *pair = json_array_new();

    replication_read_state(job->id, &state);
    json_array_add_int_element(pair, (int64_t)(state.duration_s * 1000));
    json_array_add_int_element(
        pair,
        job->disabled || job->sync
            ? 0
            : replication_next(job, &state, g_hash_table_contains(online, job->target), zone));
    return pair;
}

static void
tell_times(CfsClient *cfs, GPtrArray *jobs, const JobSource *turn)
{
    g_autoptr(GHashTable) online = jobs->len > 0 ? cfs_online_nodes(cfs) : NULL;
    g_autoptr(GTimeZone) zone = jobs->len > 0 ? g_time_zone_new_local() : NULL;
    g_autoptr(JsonObject) times = json_object_new();

    for (guint i = 0; i < jobs->len; i++) {
        const ReplicationJob *job = jobs->pdata[i];
        if (q_ids_contain(turn->here, job->vmid)) {
            json_object_set_array_member(times, job->id, job_times(job, online, zone));
        }
    }
    g_autofree char *text = q_json_object_text(times, Q_JSON_COMPACT);
    copy_reports_publish(cfs, REPLICATION_TIMES_KEY, text);
}

/* ------------------------------------------------------------------ what nobody wants */

/* Whoever receives right now has a job, and counts from the beginning anyway. */
static void
count_look(const Replica *seen, bool wanted)
{
    g_autoptr(QFileLock) lock = replica_lock(seen->vmid, 0, NULL);
    g_autoptr(Replica) replica = lock != NULL ? replica_read(seen->vmid, seen->job) : NULL;
    g_autoptr(GError) error = NULL;

    if (replica != NULL && replica->changed_s != 0 && replica_look(replica, wanted)
        && !replica_write(replica, &error)) {
        q_warn("job %s: its replica of VM %u: %s", seen->job, seen->vmid, error->message);
    }
}

/* Another tool can release its hold at any time, also after the last run of a job. */
static void
sweep_stages(ReplicationSchedule *schedule, CfsClient *cfs)
{
    g_autoptr(StorageSet) set =
        q_clock_mono_ms() >= schedule->stages_due_ms ? storage_set_read(cfs, NULL) : NULL;

    if (set != NULL) {
        storage_stage_sweep_all(set);
        schedule->stages_due_ms = q_clock_mono_ms() + REPLICA_LOOK_S * (int64_t)1000;
    }
}

static void
keep_house(ReplicationSchedule *schedule, CfsClient *cfs, GPtrArray *jobs)
{
    bool all = q_clock_mono_ms() - schedule->house_ms >= REPLICA_LOOK_S * 1000;
    bool sweep = q_clock_mono_ms() - schedule->sweep_ms >= SWEEP_MS;
    g_autoptr(GPtrArray) replicas = replica_list(0);

    if (sweep) {
        schedule->sweep_ms = q_clock_mono_ms();
    }
    for (guint i = 0; i < replicas->len; i++) {
        const Replica *replica = replicas->pdata[i];

        if (all && !replica_is_of_move(replica)) {
            count_look(replica, orphan_is_wanted(replica, jobs, cfs_client_node(cfs)));
        }
        if (all || replica_is_of_move(replica) || (sweep && orphan_is_destroyed(cfs, replica))) {
            orphan_remove(cfs, replica, jobs, false);
        }
    }
    if (!all) {
        return;
    }
    schedule->house_ms = q_clock_mono_ms();
    repair_backup_expire(q_clock_wall_s());
}

static void
save_reports(ReplicationSchedule *schedule, CfsClient *cfs)
{
    g_autoptr(GError) error = NULL;

    if (q_clock_mono_ms() - schedule->save_ms < SAVE_MS) {
        return;
    }
    schedule->save_ms = q_clock_mono_ms();
    g_autoptr(CopyReports) reports = copy_reports_new(cfs, &error);
    if (reports == NULL || !copy_reports_save(reports, &error)) {
        q_debug("cannot save the list of copies, will retry: %s", error->message);
    }
}

/* ------------------------------------------------------------------ the ticks */

/* Disks of guests that have moved, whose task died before it could tidy up. */
static void
add_left(Look *look)
{
    g_autoptr(GArray) left = left_orphans();

    for (guint i = 0; i < left->len; i++) {
        uint32_t vmid = g_array_index(left, uint32_t, i);
        g_autofree char *job = replication_migration_id(vmid);

        g_ptr_array_add(look->start, slot_new(job, vmid, NULL, false));
    }
}

/* The job's own state does not tell: a node to which the VM has migrated has not run it yet. */
static bool
needs_full_sync(CopyReports *reports, const ReplicationJob *job)
{
    JsonObject *replicas =
        reports != NULL ? copy_reports_live(reports, job->target, REPLICATION_STATUS_KEY) : NULL;
    g_autofree char *vmid = g_strdup_printf("%u", job->vmid);
    g_auto(ReplicationState) state = { 0 };

    if (replicas == NULL) {
        replication_read_state(job->id, &state);
        return state.last_sync_s == 0;
    }
    JsonObject *row = q_json_object(replicas, vmid);
    return row == NULL
           || !(json_object_has_member(row, "time") || json_object_has_member(row, "partial_time"));
}

static void
add_due_jobs(Look *look, CfsClient *cfs, const GPtrArray *due)
{
    g_autoptr(CopyReports) reports = due->len > 0 ? copy_reports_new(cfs, NULL) : NULL;

    for (guint i = 0; i < due->len; i++) {
        const ReplicationJob *job = due->pdata[i];
        bool whole = job->remove_job == NULL && needs_full_sync(reports, job);

        g_ptr_array_add(look->start, slot_new(job->id, job->vmid, job->target, whole));
    }
}

/* That the two sides have to compare is known only when a run has begun. */
static void
find_whole(Look *look, GPtrArray *jobs)
{
    for (guint i = 0; i < jobs->len; i++) {
        const ReplicationJob *job = jobs->pdata[i];
        g_auto(ReplicationState) state = { 0 };

        if (g_hash_table_contains(look->busy, GUINT_TO_POINTER(job->vmid))) {
            replication_read_state(job->id, &state);
        }
        if (state.reads_all && replication_is_running(&state)) {
            g_hash_table_add(look->whole, GUINT_TO_POINTER(job->vmid));
        }
    }
}

/* Says what is wrong with the file, once for each change of it. */
static GPtrArray *
read_jobs(ReplicationSchedule *schedule, CfsClient *cfs)
{
    g_autoptr(GPtrArray) warnings = g_ptr_array_new_with_free_func(g_free);
    GPtrArray *jobs = replication_read_checked(cfs, warnings, NULL);

    g_ptr_array_add(warnings, NULL);
    g_autofree char *all = g_strjoinv("\n", (char **)warnings->pdata);
    if (jobs != NULL && g_strcmp0(all, schedule->warned) != 0) {
        for (guint i = 0; i + 1 < warnings->len; i++) {
            q_warn(REPLICATION_CFG ": %s", (char *)warnings->pdata[i]);
        }
        g_free(schedule->warned);
        schedule->warned = g_steal_pointer(&all);
    }
    return jobs;
}

static void
find_due_work(Look *look, CfsClient *cfs)
{
    g_autoptr(GPtrArray) jobs =
        cfs != NULL && cfs_quorate(cfs, NULL) ? read_jobs(look->schedule, cfs) : NULL;
    g_autoptr(GArray) here = jobs != NULL ? guest_list_polled(cfs) : NULL;

    /* An import writes its hold before the jobs, so the hold is read after them. */
    if (here != NULL && guest_import_check(cfs, NULL)) {
        JobSource turn = { cfs_client_node(cfs), here };
        g_autoptr(GPtrArray) ours = local_jobs(jobs, &turn);
        replication_forget_gone(jobs);
        if (job_source_is_outdated(jobs, &turn)) {
            job_source_take_jobs(cfs, jobs, &turn, NULL);
        } else if (!replication_shutdown_is_flushing()) {
            g_autoptr(GHashTable) online = cfs_online_nodes(cfs);
            welcome_back(look->schedule, jobs, &turn, online);
            report_withheld(look->schedule, cfs, ours, online);
            replication_status_catch_up(cfs, ours, look->schedule->requested);
            sync_schedule(cfs, jobs, here, online);
            g_autoptr(GPtrArray) due = choose(jobs, &turn, look->busy, online);
            add_due_jobs(look, cfs, due);
        }
        sync_schedule_orphans(cfs, jobs);
        verify_schedule(&look->schedule->verify, cfs, jobs);
        add_left(look);
        find_whole(look, jobs);
        look->workers = look->start->len > 0 ? datacenter_max_workers(cfs, WORKERS) : WORKERS;
        job_status_publish(cfs, ours);
        tell_times(cfs, jobs, &turn);
    }
}

/* Beside the jobs: a storage that does not answer may hold this up, and nothing else. */
static bool
watch_replicas(JobRun *run, GError **error)
{
    ReplicationSchedule *schedule = run->data;
    CfsClient *cfs = run->cfs;
    g_autoptr(GPtrArray) jobs = cfs_quorate(cfs, NULL) ? replication_read_jobs(cfs, NULL) : NULL;

    if (jobs != NULL) {
        replication_status_publish(cfs, jobs, schedule->inspection);
        keep_house(schedule, cfs, jobs);
        diverged_watch_report(cfs);
        sweep_stages(schedule, cfs);
    } else {
        inspection_step_without_quorum(cfs);
    }
    save_reports(schedule, cfs);
    return true;
}

static const JobRow watch_job = {
    .name = "replicas",
    .run = watch_replicas,
    .interval_ms = TICK_MS,
    .deadline_ms = 3600 * 1000,
};

/* In a thread, because it waits for the disk. */
static void
tell_in_thread(GTask *task, gpointer source, gpointer id, GCancellable *cancellable)
{
    g_autoptr(CfsClient) cfs = cfs_client_connect("quorate-schedd", NULL);
    g_autoptr(GPtrArray) jobs = cfs != NULL ? replication_read_jobs(cfs, NULL) : NULL;
    const ReplicationJob *job = jobs != NULL ? replication_jobs_find(jobs, id) : NULL;

    if (job != NULL && replication_note_death(id, NULL)) {
        replication_report_failure(job);
    }
    g_task_return_boolean(task, TRUE);
}

static void
tell_failure(const char *job)
{
    g_autoptr(GTask) task = g_task_new(NULL, NULL, NULL, NULL);

    g_task_set_task_data(task, g_strdup(job), g_free);
    g_task_run_in_thread(task, tell_in_thread);
}

static void start_waiting(ReplicationSchedule *schedule);

static void
on_run_ended(GObject *source, GAsyncResult *result, gpointer data)
{
    ReplicationSlot *slot = data;
    ReplicationSchedule *schedule = g_object_get_data(source, "schedule");

    g_subprocess_wait_finish(G_SUBPROCESS(source), result, NULL);
    if (!g_subprocess_get_if_exited(G_SUBPROCESS(source))
        || g_subprocess_get_exit_status(G_SUBPROCESS(source)) != 0) {
        tell_failure(slot->job);
    }
    g_object_unref(source);
    g_mutex_lock(&schedule->lock);
    g_ptr_array_remove(schedule->running, slot);
    start_waiting(schedule);
    g_mutex_unlock(&schedule->lock);
}

static void
start_run(ReplicationSchedule *schedule, ReplicationSlot *slot)
{
    g_autoptr(GError) error = NULL;
    GSubprocess *run =
        g_subprocess_new(G_SUBPROCESS_FLAGS_STDOUT_SILENCE | G_SUBPROCESS_FLAGS_STDERR_SILENCE,
                         &error, "quorate", "pvesr", "run", slot->job, NULL);

    if (run == NULL) {
        q_warn("job %s: cannot run: %s", slot->job, error->message);
        slot_free(slot);
        return;
    }
    g_ptr_array_add(schedule->running, slot);
    g_object_set_data(G_OBJECT(run), "schedule", schedule);
    g_subprocess_wait_async(run, NULL, on_run_ended, slot);
}

/* Also when a run ends: with a start at each look alone, a target would get two copies a second. */
static void
start_waiting(ReplicationSchedule *schedule)
{
    for (guint i = 0; i < schedule->waiting->len;) {
        if (replication_has_room(schedule->running, schedule->waiting->pdata[i],
                                 schedule->workers)) {
            start_run(schedule, g_ptr_array_steal_index(schedule->waiting, i));
        } else {
            i++;
        }
    }
}

static bool
schedule_jobs(JobRun *run, GError **error)
{
    ReplicationSchedule *schedule = run->data;
    g_autoptr(GHashTable) busy = g_hash_table_new(NULL, NULL);
    g_autoptr(GHashTable) whole = g_hash_table_new(NULL, NULL);
    Look look = { schedule, busy, whole, g_ptr_array_new_with_free_func(slot_free) };

    g_mutex_lock(&schedule->lock);
    g_ptr_array_set_size(schedule->waiting, 0); /* the look finds them again, and none twice */
    for (guint i = 0; i < schedule->running->len; i++) {
        const ReplicationSlot *slot = schedule->running->pdata[i];
        g_hash_table_add(busy, GUINT_TO_POINTER(slot->vmid));
    }
    g_mutex_unlock(&schedule->lock);
    find_due_work(&look, run->cfs);
    g_mutex_lock(&schedule->lock);
    for (guint i = 0; i < schedule->running->len; i++) {
        ReplicationSlot *slot = schedule->running->pdata[i];

        if (g_hash_table_contains(whole, GUINT_TO_POINTER(slot->vmid))) {
            replication_make_room(schedule->running, slot);
        }
    }
    g_ptr_array_extend_and_steal(schedule->waiting, look.start);
    schedule->workers = look.workers;
    start_waiting(schedule);
    g_mutex_unlock(&schedule->lock);
    run->again_ms = TICK_MS;
    return true;
}

/* It also runs without quorum or quorate-cfsd, to empty the list of waiting runs. */
static const JobRow schedule_job = {
    .name = "replication",
    .run = schedule_jobs,
    .needs = JOB_NEEDS_NOTHING,
    .interval_ms = TICK_MS,
    .deadline_ms = 3600 * 1000,
};

ReplicationSchedule *
replication_schedule_new(Runner *runner)
{
    ReplicationSchedule *schedule = g_new0(ReplicationSchedule, 1);

    schedule->running = g_ptr_array_new_with_free_func(slot_free);
    schedule->waiting = g_ptr_array_new_with_free_func(slot_free);
    schedule->away = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    schedule->requested = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    schedule->house_ms = q_clock_mono_ms(); /* the first look after a while */
    schedule->inspection = inspection_new();
    sync_schedule_listen();
    runner_wake(runner_add(runner, &schedule_job, schedule), 0);
    runner_wake(runner_add(runner, &watch_job, schedule), 0);
    return schedule;
}
