#include "ha/jobs.h"
#include <string.h>
#include "guest/core/restore_lock.h"
#include "guest/migrate/migrate.h"
#include "guest/operation/operation.h"
#include "guest/qemu/gate.h"
#include "sys/log.h"
#include "task/list.h"

struct HaJobs {
    const HaActions *actions;
    HaJobsEvents events;
    gpointer data;
    GPtrArray *running; /* Running */
};

typedef struct {
    HaJobs *jobs;
    uint64_t id; /* 0: of a manager before us */
    HaJobKind kind;
    char *sid;
    char *target;
    bool live;
    HaGeneration generation, leaves;
    char *upid; /* NULL: not known yet, or no task */
    bool interrupted;
} Running;

static void
running_free(gpointer data)
{
    Running *running = data;

    g_free(running->sid);
    g_free(running->target);
    g_free(running->upid);
    g_free(running);
}

static Running *
add_running(HaJobs *jobs, uint64_t id, HaJobKind kind, const char *sid)
{
    Running *running = g_new0(Running, 1);

    *running = (Running){ .jobs = jobs, .id = id, .kind = kind, .sid = g_strdup(sid) };
    g_ptr_array_add(jobs->running, running);
    return running;
}

static const char *
action_name(const Running *running)
{
    return running->live ? "migrate" : "relocate";
}

static void
finish(Running *running, int rc, const char *why)
{
    HaJobs *jobs = running->jobs;
    uint64_t id = running->id;

    if (running->kind == HA_JOB_MOVE && running->target != NULL && rc == HA_RC_OK) {
        jobs->events.emit(ha_event_new(HA_EVENT_MOVE_END, HA_F_SID, running->sid, HA_F_ACTION,
                                       action_name(running), HA_F_TO, running->target, HA_F_END),
                          jobs->data);
    }
    g_ptr_array_remove_fast(jobs->running, running);
    jobs->events.done(id, rc, why, jobs->data);
}

/* ------------------------------------------------------------------ tasks */

static void
on_task_ended(const char *upid, const char *status, gpointer data)
{
    Running *running = data;
    bool ok = strcmp(status, "OK") == 0 || g_str_has_prefix(status, "WARNINGS");

    if (ok) {
        finish(running, HA_RC_OK, NULL);
        return;
    }
    q_warn("%s: %s: %s", running->sid, upid, status);
    finish(running, strcmp(status, TASK_STATUS_DIED) == 0 ? HA_RC_CRASHED : HA_RC_ERROR, status);
}

static void
on_task_started(const char *upid, const GError *error, gpointer data)
{
    Running *running = data;

    if (upid == NULL) {
        q_warn("%s: cannot start a task: %s", running->sid, error->message);
        finish(running, HA_RC_ERROR, error->message);
        return;
    }
    running->upid = g_strdup(upid);
    task_watch(upid, on_task_ended, running);
}

static void
start_task(Running *running, const HaJob *job)
{
    const HaActions *actions = running->jobs->actions;
    const HaAction *action = job->kind == HA_JOB_START  ? &actions->start
                             : job->kind == HA_JOB_STOP ? &actions->stop
                                                        : &actions->move;

    action->launch(job, action->task_type, on_task_started, running);
}

/* ------------------------------------------------------------------ into the gate (S33) */

static void
adopt_in_thread(GTask *task, gpointer source, gpointer data, GCancellable *cancellable)
{
    const Running *running = data;
    GError *error = NULL;
    CfsGeneration generation = { running->generation.epoch, running->generation.sequence };
    CfsGeneration leaves = { running->leaves.epoch, running->leaves.sequence };
    uint32_t vmid = ha_sid_vmid(running->sid);

    if (ha_generation_none(running->generation) ? gate_release(vmid, leaves, &error)
                                                : gate_adopt(vmid, generation, &error)) {
        g_task_return_boolean(task, TRUE);
    } else {
        g_task_return_error(task, error);
    }
}

static void
on_adopted(GObject *source, GAsyncResult *result, gpointer data)
{
    Running *running = data;
    g_autoptr(GError) error = NULL;
    bool ok = g_task_propagate_boolean(G_TASK(result), &error);

    if (!ok) {
        q_warn("%s: cannot protect the running VM with this node's lease: %s", running->sid,
               error->message);
    }
    finish(running, ok ? HA_RC_OK : HA_RC_ERROR, ok ? NULL : error->message);
}

static void
start_adoption(Running *running)
{
    g_autoptr(GTask) task = g_task_new(NULL, NULL, on_adopted, running);

    g_task_set_task_data(task, running, NULL);
    g_task_run_in_thread(task, adopt_in_thread);
}

/* ------------------------------------------------------------------ what the manager calls */

static bool
is_locked(HaJobs *jobs, const HaJob *job, const HaConfig *config)
{
    const char *action = job->kind == HA_JOB_START  ? "start"
                         : job->kind == HA_JOB_STOP ? "shutdown"
                         : job->live                ? "migrate"
                                                    : "relocate";

    if (config == NULL || config->lock == NULL || job->kind == HA_JOB_GUARD || job->with_host) {
        return false;
    }
    if (job->kind == HA_JOB_START && !ha_config_is_locked(config)) {
        return false;
    }
    if (job->kind == HA_JOB_STOP && g_str_equal(config->lock, GUEST_LOCK_LIVE_RESTORE)) {
        return false;
    }
    if (job->kind == HA_JOB_STOP && job->timeout_s == 0
        && ha_config_backup_hangs(config, config->node)) {
        return false;
    }
    if (job->kind == HA_JOB_MOVE && strcmp(config->lock, "backup") == 0
        && operation_has_journal(ha_sid_vmid(job->sid), OPERATION_BACKUP)) {
        return false; /* the task cancels the backup */
    }
    jobs->events.emit(ha_event_new(HA_EVENT_SERVICE_LOCKED, HA_F_SID, job->sid, HA_F_LOCK,
                                   config->lock, HA_F_ACTION, action, HA_F_END),
                      jobs->data);
    return true;
}

HaOutcome
ha_jobs_submit(HaJobs *jobs, const HaJob *job, const HaConfig *config, int *rc)
{
    for (guint i = 0; i < jobs->running->len; i++) {
        const Running *other = jobs->running->pdata[i];

        if (strcmp(other->sid, job->sid) == 0) {
            return HA_REFUSED; /* one thing at a time with one guest */
        }
    }
    if (g_str_has_prefix(job->sid, "ct:")) {
        jobs->events.emit(ha_event_new(HA_EVENT_REPORT, HA_F_SID, job->sid, HA_F_TEXT,
                                       "containers cannot be run: this version has no container "
                                       "runtime; disable or remove the service",
                                       HA_F_END),
                          jobs->data);
        *rc = HA_RC_ERROR;
        return HA_DONE;
    }
    if (job->kind == HA_JOB_MOVE) {
        jobs->events.emit(ha_event_new(HA_EVENT_MOVE_BEGIN, HA_F_SID, job->sid, HA_F_ACTION,
                                       job->live ? "migrate" : "relocate", HA_F_TO, job->target,
                                       HA_F_END),
                          jobs->data);
    }
    if (is_locked(jobs, job, config)) {
        *rc = HA_RC_ERROR;
        return HA_DONE;
    }
    Running *running = add_running(jobs, job->id, job->kind, job->sid);
    running->target = g_strdup(job->target);
    running->live = job->live;
    running->generation = job->generation;
    running->leaves = job->leaves;
    if (job->kind == HA_JOB_GUARD) {
        start_adoption(running);
    } else {
        start_task(running, job);
    }
    return HA_PENDING;
}

static void
abort_in_thread(GTask *task, gpointer source, gpointer text, GCancellable *cancellable)
{
    g_autoptr(GError) error = NULL;
    g_autoptr(Upid) upid = upid_parse(text, &error);

    if (upid == NULL || !task_stop(upid, &error)) {
        q_warn("cannot abort %s: %s", (const char *)text, error->message);
    }
    g_task_return_boolean(task, TRUE);
}

void
ha_jobs_abort(HaJobs *jobs, uint64_t id)
{
    for (guint i = 0; i < jobs->running->len; i++) {
        Running *running = jobs->running->pdata[i];

        if (running->id != id || running->upid == NULL) {
            continue;
        }
        /* A migration may have been committed just now, and then needs its task until it ends.
         * The commit of a post-copy may be on its way. */
        if (running->kind == HA_JOB_MOVE
            && (!running->interrupted || guest_migrate_has_switched(ha_sid_vmid(running->sid)))) {
            g_autoptr(Upid) upid = upid_parse(running->upid, NULL);

            running->interrupted = true;
            if (upid != NULL) {
                task_interrupt(upid);
            }
        } else {
            g_autoptr(GTask) task = g_task_new(NULL, NULL, NULL, NULL);

            g_task_set_task_data(task, g_strdup(running->upid), g_free);
            g_task_run_in_thread(task, abort_in_thread);
        }
    }
}

bool
ha_jobs_adopt_move(HaJobs *jobs, const char *sid, uint64_t id)
{
    for (guint i = 0; i < jobs->running->len; i++) {
        Running *running = jobs->running->pdata[i];

        if (running->kind == HA_JOB_MOVE && strcmp(running->sid, sid) == 0) {
            running->id = id;
            return true;
        }
    }
    return false;
}

void
ha_jobs_busy(const HaJobs *jobs, GHashTable *busy)
{
    for (guint i = 0; i < jobs->running->len; i++) {
        const Running *running = jobs->running->pdata[i];

        g_hash_table_add(busy, g_strdup(running->sid));
    }
}

void
ha_jobs_adopt(HaJobs *jobs)
{
    const HaActions *actions = jobs->actions;
    const char *const types[] = { actions->start.task_type, actions->stop.task_type,
                                  actions->move.task_type, NULL };
    g_autoptr(GError) error = NULL;
    g_autoptr(GPtrArray) active = task_list_active(&error);

    if (active == NULL) {
        q_warn("cannot list the tasks of the previous LRM: %s", error->message);
        return;
    }
    for (guint i = 0; i < active->len; i++) {
        const TaskEntry *entry = active->pdata[i];

        if (entry->running && g_strv_contains(types, entry->upid->type)) {
            g_autofree char *sid = g_strdup_printf("vm:%s", entry->upid->id);
            bool moves = strcmp(entry->upid->type, actions->move.task_type) == 0;
            Running *running = add_running(jobs, 0, moves ? HA_JOB_MOVE : HA_JOB_START, sid);
            running->upid = g_strdup(entry->text);
            task_watch(entry->text, on_task_ended, running);
        }
    }
}

HaJobs *
ha_jobs_new(const HaActions *actions, const HaJobsEvents *events, gpointer data)
{
    HaJobs *jobs = g_new0(HaJobs, 1);

    jobs->actions = actions;
    jobs->events = *events;
    jobs->data = data;
    jobs->running = g_ptr_array_new_with_free_func(running_free);
    return jobs;
}

void
ha_jobs_free(HaJobs *jobs)
{
    if (jobs != NULL) {
        g_ptr_array_unref(jobs->running);
        g_free(jobs);
    }
}
