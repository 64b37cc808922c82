#include "sim/fast/fast_priv.h"
#include <string.h>
#include "sim/command.h"
#include "sim/fast/availability.h"

/* Guests: tasks that start, stop and move them by the steps of S40 and S41, and their processes. */

void
task_unref(Task *task)
{
    if (--task->refs > 0)
        return;
    g_free(task->sid);
    g_free(task->target);
    g_free(task->start_id);
    g_free(task->gate);
    g_free(task->boot);
    g_free(task);
}

Qemu *
guest_find(Host *host, const char *sid)
{
    Fast *fast = host->fast;

    for (guint i = fast->alive->len; i-- > 0;) {
        Qemu *qemu = fast->alive->pdata[i];
        if (qemu->host == host && g_str_equal(qemu->sid, sid))
            return qemu;
    }
    return NULL;
}

void
guest_die(Qemu *qemu, bool cleanly)
{
    Fast *fast = qemu->host->fast;

    qemu->alive = false;
    guest_changed(qemu->host);
    g_ptr_array_remove(fast->alive, qemu);
    /* Without proof of its sockets' end, what was under way may still arrive (S30, X of S38); one
     * that was paused to be handed over had waited for all of that. */
    qemu->dead_ms =
        fast->now_ms
        + (cleanly || qemu->paused || suspend_is_harmless(qemu) ? 0 : fast->timing.under_way_ms);
    check_died(qemu);
}

void
guest_kill_gate(Host *host, const char *gate)
{
    Fast *fast = host->fast;
    bool any = false;

    for (guint i = fast->alive->len; i-- > 0;) {
        Qemu *qemu = fast->alive->pdata[i];
        if (qemu->host == host && g_str_equal(qemu->gate, gate)
            && !suspend_holds(host, qemu->sid)) {
            fast_say(fast, host, "%s killed with gate %s", qemu->sid, gate);
            check_ended(qemu);
            guest_die(qemu, true);
            any = any || !qemu->frozen;
        }
    }
    guest_kill_tasks(host, gate);
    if (any)
        check_killed(host);
}

void
guest_kill_tasks(Host *host, const char *gate)
{
    for (guint i = host->tasks->len; i-- > 0;) {
        Task *task = host->tasks->pdata[i];
        if (g_strcmp0(task->gate, gate) == 0) {
            task->dead = true;
            guest_changed(host);
            g_ptr_array_remove_index(host->tasks, i);
        }
    }
}

void
guest_changed(Host *host)
{
    host->local_stale = true;
    host->news++;
}

void
guest_refresh_local(Host *host)
{
    Fast *fast = host->fast;
    HaLocal *local = &host->local;

    if (!host->local_stale)
        return;
    host->local_stale = false;
    g_hash_table_remove_all(local->running);
    g_hash_table_remove_all(local->busy);
    g_hash_table_remove_all(local->gates);
    for (guint i = 0; i < fast->alive->len; i++) {
        const Qemu *qemu = fast->alive->pdata[i];
        if (qemu->host != host)
            continue;
        if (qemu->task == NULL || qemu->continued) /* else it comes from elsewhere, perhaps */
            g_hash_table_add(local->running, g_strdup(qemu->sid));
        g_hash_table_insert(local->gates, g_strdup(qemu->sid), g_strdup(qemu->gate));
    }
    unkillable_show(host);
    for (guint i = 0; i < host->tasks->len; i++) {
        const Task *task = host->tasks->pdata[i];
        g_hash_table_add(local->busy, g_strdup(task->sid));
        if (task->gate != NULL && !g_hash_table_contains(local->gates, task->sid))
            g_hash_table_insert(local->gates, g_strdup(task->sid), g_strdup(task->gate));
    }
}

/* ------------------------------------------------------------------ tasks */

static void
job_done(Fast *fast, Host *host, uint64_t id, gpointer data)
{
    if (host->stalled > 0)
        fast_after_stall(host, job_done, id, data, NULL);
    else if (host->lrm != NULL)
        lrm_job_done(host->lrm, &host->lrm_seat.env, id, GPOINTER_TO_INT(data), NULL);
}

static void
tell_move(Host *host, HaEventKind kind, const char *sid, const char *target, bool live)
{
    g_autoptr(HaEvent) event = ha_event_new(
        kind, HA_F_SID, sid, HA_F_ACTION, live ? "migrate" : "relocate", HA_F_TO, target, HA_F_END);

    fast_trace_manager(host, PROC_LRMD, event);
}

void
task_end(Task *task, int rc)
{
    Host *host = task->host;

    task->dead = true;
    if (task->kind == HA_JOB_START)
        check_start_ended(host->fast, task->sid, rc == HA_RC_OK);
    if (task->kind == HA_JOB_MOVE && rc == HA_RC_OK && task->id != 0)
        tell_move(host, HA_EVENT_MOVE_END, task->sid, task->target, task->live);
    guest_changed(host);
    if (task->id != 0 && host->procs[PROC_LRMD].alive)
        fast_at(host->fast, host->fast->now_ms + fast_dice(host->fast, 0, 3), host, PROC_LRMD,
                job_done, task->id, GINT_TO_POINTER(rc), NULL);
    g_ptr_array_remove(host->tasks, task);
}

typedef void (*TaskStep)(Task *task);

static void run_step(Fast *fast, Host *host, uint64_t number, gpointer data);

typedef struct {
    Task *task;
    TaskStep step;
} StepData;

static void
step_free(gpointer data)
{
    StepData *step = data;

    task_unref(step->task);
    g_free(step);
}

/* A task is a process of its own: it outlives lrmd, stands still with its host, dies with its gate.
 */
void
task_later(Task *task, int64_t low_ms, int64_t high_ms, TaskStep step)
{
    Fast *fast = task->host->fast;
    StepData *data = g_new(StepData, 1);

    *data = (StepData){ task, step };
    task->refs++;
    /* A task may be swapped out for as long as it likes (S41). */
    if (fast_chance(fast, task->host->slow_tasks > 0 ? 0.4 : fast->swapped_out))
        high_ms = low_ms = fast_dice(fast, 500, 20000);
    fast->late_ms = MAX(fast->late_ms, low_ms >= 500 ? fast->now_ms + low_ms : 0);
    fast_at(fast, fast->now_ms + fast_dice(fast, low_ms, high_ms), task->host, -1, run_step, 0,
            data, step_free);
}

static void
run_step(Fast *fast, Host *host, uint64_t number, gpointer data)
{
    StepData *step = data;
    Task *task = step->task;

    if (task->dead || !host->power || host->boots != task->boots)
        return;
    if (host->frozen > 0) {
        task_later(task, 50, 50,
                   step->step); /* looks again; nothing happens while it stands still */
        return;
    }
    step->step(task);
}

Qemu *
guest_new_qemu(Task *task)
{
    Qemu *qemu = g_new0(Qemu, 1);

    qemu->sid = g_strdup(task->sid);
    qemu->host = task->host;
    qemu->boot = g_strdup(task->host->boot);
    qemu->start_id = g_strdup(task->start_id);
    qemu->gate = g_strdup(task->gate != NULL ? task->gate : "u");
    qemu->alive = true;
    g_ptr_array_add(task->host->fast->qemus, qemu);
    g_ptr_array_add(task->host->fast->alive, qemu);
    guest_changed(task->host);
    return qemu;
}

/* S58: no task touches a VM that is frozen or noted. */
static bool
is_off_limits(Host *host, const char *sid)
{
    const Qemu *qemu = guest_find(host, sid);

    return suspend_holds(host, sid) || (qemu != NULL && qemu->frozen);
}

static void
start_continue(Task *task)
{
    Host *host = task->host;
    Qemu *qemu = guest_find(host, task->sid);

    if (qemu == NULL) {
        task_end(task, HA_RC_ERROR);
        return;
    }
    qemu->continued = true;
    qemu->continued_ms = host->fast->now_ms;
    fast_say(host->fast, host, "%s runs", qemu->sid);
    check_continued(qemu);
    task_end(task, HA_RC_OK);
}

static void
start_exec(Task *task)
{
    Host *host = task->host;
    Fast *fast = host->fast;

    if (is_off_limits(host, task->sid) || storage_lacks(host, task->sid)
        || fast_chance(fast, fast->start_fails) || late_fails_start(host, task->sid)
        || command_fails(fast->failures, task->sid, host->name, 2)) {
        task_end(task, HA_RC_ERROR);
        return;
    }
    Qemu *rest = guest_find(host, task->sid);
    if (rest != NULL && rest->task != NULL && !rest->continued)
        guest_die(rest, true); /* what a migration left that is none any more (S43) */
    copies_claim(host, task->sid);
    check_stays_off(host, task->sid);
    check_created(guest_new_qemu(task));
    task_later(task, 10, 60, start_continue);
}

static void
start_record(Task *task)
{
    Host *host = task->host;
    Op *op = op_new(host, PROC_CFSD, OP_RUN);

    if (guest_find(host, task->sid) == NULL)
        suspend_end_orphans(host, task->sid);
    task->refs++;
    op->task = task;
    op_send(op);
}

static void
start_enter(Task *task)
{
    Host *host = task->host;
    bool guarded = !ha_generation_none(task->generation);
    g_autofree char *gate = guarded ? ha_generation_text(task->generation) : g_strdup("u");

    if (unkillable_find(host, task->sid) != NULL) {
        task_end(task, HA_RC_ERROR);
        return;
    }
    /* S41: first into the gate, then check, then exec. */
    if (is_off_limits(host, task->sid) || (guarded && !g_hash_table_contains(host->gates, gate))) {
        task_end(task, HA_RC_ERROR);
        return;
    }
    g_free(task->gate);
    task->gate = g_steal_pointer(&gate);
    guest_changed(host);
    task_later(task, 1, 20, start_record);
}

static void
move_commit(Task *task)
{
    const HaNode *target = g_hash_table_lookup(task->host->nodes, task->target);

    if (target == NULL || !target->online) {
        task_end(task, HA_RC_ERROR);
        return;
    }
    Op *op = op_new(task->host, PROC_CFSD, OP_MOVE);

    task->refs++;
    op->task = task;
    op_send(op);
}

static void
stop_record(Task *task)
{
    Op *op = op_new(task->host, PROC_CFSD, OP_RUN_CLEAR);

    suspend_end_orphans(task->host, task->sid);
    task->refs++;
    op->task = task;
    op_send(op);
}

static void
stop_kill(Task *task)
{
    Host *host = task->host;
    Fast *fast = host->fast;
    Qemu *qemu = guest_find(host, task->sid);

    if (is_off_limits(host, task->sid) || (qemu != NULL && fast_chance(fast, fast->stop_fails))
        || (task->kind == HA_JOB_MOVE && fast_chance(fast, fast->move_fails))
        || command_fails(fast->failures, task->sid, host->name,
                         task->kind == HA_JOB_MOVE ? 3 : 4)) {
        task_end(task, HA_RC_ERROR);
        return;
    }
    if (qemu != NULL && task->live) {
        migrate_begin(task);
    } else if (qemu != NULL) {
        g_free(task->start_id);
        task->start_id = g_strdup(qemu->start_id);
        availability_check_stop(qemu);
        guest_die(qemu, true);
        stop_record(task);
    } else if (task->kind == HA_JOB_MOVE) {
        move_commit(task);
    } else {
        task_end(task, HA_RC_OK);
    }
}

static void
guard_move(Task *task)
{
    Host *host = task->host;
    Qemu *stuck = unkillable_find(host, task->sid);
    Qemu *qemu = stuck != NULL ? stuck : guest_find(host, task->sid);
    bool guarded = !ha_generation_none(task->generation);
    g_autofree char *gate = guarded ? ha_generation_text(task->generation) : g_strdup("u");
    g_autofree char *leaves = ha_generation_text(task->leaves);

    if (qemu == NULL || is_off_limits(host, task->sid)
        || (!guarded && !g_str_equal(qemu->gate, leaves))
        || (guarded && !g_hash_table_contains(host->gates, gate))) {
        task_end(task, HA_RC_ERROR);
        return;
    }
    g_free(qemu->gate);
    qemu->gate = g_strdup(gate);
    /* The whole cgroup: also the task that is about to let it run (gate_adopt). */
    for (guint i = 0; i < host->tasks->len; i++) {
        Task *other = host->tasks->pdata[i];
        if (other->gate != NULL && g_str_equal(other->sid, task->sid)) {
            g_free(other->gate);
            other->gate = g_strdup(gate);
        }
    }
    guest_changed(host);
    task_end(task, HA_RC_OK);
}

void
guest_task_answer(Op *op, int outcome)
{
    Task *task = op->task;
    Host *host = task->host;

    if (task->dead || !host->power || host->boots != task->boots)
        return;
    switch (op->kind) {
    case OP_RUN: /* S40: unknown is not committed: nothing is started */
        if (outcome == ANSWER_OK)
            task_later(task, 30, 150, start_exec);
        else
            task_end(task, HA_RC_ERROR);
        break;
    case OP_RUN_CLEAR:
        if (task->kind == HA_JOB_MOVE && outcome == ANSWER_OK)
            move_commit(task);
        else
            task_end(task, task->kind == HA_JOB_STOP ? HA_RC_OK : HA_RC_ERROR);
        break;
    case OP_MIG_PREPARE:
    case OP_MIG_COMMIT:
    case OP_MIG_ABORT:
        migrate_answer(op, outcome);
        break;
    default:
        task_end(task, outcome == ANSWER_OK ? HA_RC_OK : HA_RC_ERROR);
    }
}

Task *
guest_task(Host *host, HaJobKind kind, const char *sid)
{
    Task *task = g_new0(Task, 1);

    task->refs = 1;
    task->host = host;
    task->boots = host->boots;
    task->boot = g_strdup(host->boot);
    guest_changed(host);
    task->kind = kind;
    task->sid = g_strdup(sid);
    task->start_id = g_strdup_printf("start-%u", (guint)++host->fast->starts);
    g_ptr_array_add(host->tasks, task);
    return task;
}

/* A guest that somebody works on, a backup for example (what ha/jobs.c does). */
static bool
is_locked(Host *host, const HaJob *job)
{
    const HaConfig *config = g_hash_table_lookup(host->visible->world.configs, job->sid);
    const char *action = job->kind == HA_JOB_START  ? "start"
                         : job->kind == HA_JOB_STOP ? "shutdown"
                         : job->live                ? "migrate"
                                                    : "relocate";

    if (config == NULL || config->lock == NULL || job->kind == HA_JOB_GUARD)
        return false;
    g_autoptr(HaEvent) event = ha_event_new(HA_EVENT_SERVICE_LOCKED, HA_F_SID, job->sid, HA_F_LOCK,
                                            config->lock, HA_F_ACTION, action, HA_F_END);
    fast_trace_manager(host, PROC_LRMD, event);
    return true;
}

HaOutcome
guest_submit(HaEnv *env, const HaJob *job, int *rc)
{
    Seat *seat = (Seat *)env;

    check_submitted(seat->host, job);
    if (job->kind == HA_JOB_MOVE)
        tell_move(seat->host, HA_EVENT_MOVE_BEGIN, job->sid, job->target, job->live);
    if (is_locked(seat->host, job)) {
        *rc = HA_RC_ERROR;
        return HA_DONE;
    }
    Task *task = guest_task(seat->host, job->kind, job->sid);
    task->id = job->id;
    task->target = g_strdup(job->target);
    task->live = job->live;
    task->generation = job->generation;
    task->leaves = job->leaves;
    switch (job->kind) {
    case HA_JOB_START:
        task_later(task, 5, 40, start_enter);
        break;
    case HA_JOB_STOP:
    case HA_JOB_MOVE:
        task_later(task, 50, 600, stop_kill);
        break;
    case HA_JOB_GUARD:
        task_later(task, 1, 10, guard_move);
        break;
    }
    return HA_PENDING;
}

void
guest_abort_job(HaEnv *env, uint64_t id)
{
    GPtrArray *tasks = ((Seat *)env)->host->tasks;

    for (guint i = tasks->len; i-- > 0;) {
        Task *task = tasks->pdata[i];
        if (task->id == id && task->kind == HA_JOB_START) {
            task_end(task, HA_RC_CRASHED);
            return;
        }
    }
}

bool
guest_adopt_move(HaEnv *env, const char *sid, uint64_t id)
{
    const GPtrArray *tasks = ((Seat *)env)->host->tasks;

    for (guint i = 0; i < tasks->len; i++) {
        Task *task = tasks->pdata[i];
        if (task->kind == HA_JOB_MOVE && task->id != 0 && g_str_equal(task->sid, sid)) {
            task->id = id;
            return true;
        }
    }
    return false;
}

void
guest_measure(Host *host)
{
    const GPtrArray *alive = host->fast->alive;
    GHashTableIter iter;
    gpointer node;

    g_hash_table_iter_init(&iter, host->nodes);
    while (g_hash_table_iter_next(&iter, NULL, &node))
        ((HaNode *)node)->cpu = ((HaNode *)node)->mem = 0;
    for (guint i = 0; i < alive->len; i++) {
        const Qemu *qemu = alive->pdata[i];
        const HaConfig *config =
            g_hash_table_lookup(host->fast->committed->world.configs, qemu->sid);
        HaNode *on = g_hash_table_lookup(host->nodes, qemu->host->name);
        if (qemu->continued && config != NULL && on != NULL) {
            on->cpu += config->cpu;
            on->mem += config->mem;
        }
    }
}

void
guest_start_by_hand(Host *host, const char *sid)
{
    if (host_runs(host) && host->quorate)
        task_later(guest_task(host, HA_JOB_START, sid), 50, 300, start_enter);
}
