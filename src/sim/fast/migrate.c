#include "sim/fast/fast_priv.h"

/*
 * Live migration, S46 and S47: a task on the source, one on the target in the target's gate. Both
 * may send COMMIT and ABORT; what became of it they believe only from committed state of an open
 * epoch.
 */
enum { POLL_MS = 200, ABORT_AFTER = 15, GIVE_UP_AFTER = 60 };

const Move *
migrate_of(const State *state, const char *sid)
{
    return g_hash_table_lookup(state->moves, sid);
}

static Qemu *
find_start(Fast *fast, const char *start_id)
{
    for (guint i = 0; i < fast->alive->len; i++) {
        Qemu *qemu = fast->alive->pdata[i];
        if (g_str_equal(qemu->start_id, start_id))
            return qemu;
    }
    return NULL;
}

static bool
linked(Fast *fast, const Host *a, const Host *b)
{
    return host_runs(a) && host_runs(b) && fast->down[a->index][b->index] == 0
           && fast->down[b->index][a->index] == 0;
}

static void
send_op(Task *task, OpKind kind)
{
    Op *op = op_new(task->host, PROC_CFSD, kind);

    task->refs++;
    op->task = task;
    op_send(op);
}

static void settle(Task *task);

static void
give_up(Task *task)
{
    task->tries = 0;
    send_op(task, OP_MIG_ABORT);
}

/* ------------------------------------------------------------------ what became of it */

static void
settle_source(Task *task, const HaRun *run)
{
    Qemu *source = find_start(task->host->fast, task->move->start_id);

    if (run != NULL && g_str_equal(run->start_id, task->move->start_id)) { /* aborted */
        if (source != NULL && source->paused && !source->frozen) {
            source->paused = source->irrevocable = false;
            fast_say(task->host->fast, task->host, "%s goes on here", source->sid);
            check_continued(source);
        }
        task_end(task, HA_RC_ERROR);
        return;
    }
    bool moved = run != NULL && g_str_equal(run->start_id, task->move->target_start);
    if (source != NULL && !source->frozen)
        guest_die(source, true);
    task_end(task, moved ? HA_RC_OK : HA_RC_ERROR);
}

static void
settle_target(Task *task, const HaRun *run)
{
    Qemu *target = find_start(task->host->fast, task->move->target_start);

    if (target == NULL) {
        task_end(task, HA_RC_ERROR);
    } else if (run != NULL && g_str_equal(run->start_id, task->move->target_start)) {
        copies_claim(task->host, target->sid);
        target->continued = true;
        target->continued_ms = task->host->fast->now_ms;
        guest_changed(task->host);
        fast_say(task->host->fast, task->host, "%s goes on, moved here", target->sid);
        check_continued(target);
        task_end(task, HA_RC_OK);
    } else {
        guest_die(target, true);
        task_end(task, HA_RC_ERROR);
    }
}

/* Memory is still on its way, which may take long. */
static bool
streams(const Task *task)
{
    Fast *fast = task->host->fast;
    const Qemu *source = find_start(fast, task->move->start_id);

    return source != NULL && !source->paused && !source->frozen
           && linked(fast, source->host, task->host);
}

/* S47: only committed state of an open epoch tells; until then nothing runs. */
static void
settle(Task *task)
{
    Host *host = task->host;
    bool source = g_str_equal(host->name, task->move->source);

    if (!host->quorate || host->visible == NULL) {
        task_later(task, POLL_MS, POLL_MS, settle);
        return;
    }
    if (migrate_of(host->visible, task->sid) == task->move) {
        task->seen = true;
        if ((source || !streams(task)) && ++task->tries % ABORT_AFTER == 0)
            give_up(task);
        else
            task_later(task, POLL_MS / 2, POLL_MS, settle);
        return;
    }
    if (!task->seen && ++task->tries < GIVE_UP_AFTER) { /* its PREPARE may still come */
        task_later(task, POLL_MS, POLL_MS, settle);
        return;
    }
    const HaConfig *config = g_hash_table_lookup(host->visible->world.configs, task->sid);
    const HaRun *run = config != NULL ? config->run : NULL;
    if (source)
        settle_source(task, run);
    else
        settle_target(task, run);
}

/* ------------------------------------------------------------------ the steps, on the source */

static void
commit(Task *task)
{
    send_op(task, OP_MIG_COMMIT);
}

static bool
goes_well(Task *task, Qemu **source, Qemu **target)
{
    Fast *fast = task->host->fast;

    *source = find_start(fast, task->move->start_id);
    *target = find_start(fast, task->move->target_start);
    return *source != NULL && *target != NULL && !(*source)->frozen && !(*target)->frozen
           && linked(fast, task->host, host_find(fast, task->move->target));
}

/* All is there: both tasks are told. */
static void
complete(Task *task)
{
    Qemu *source, *target;

    if (!goes_well(task, &source, &target) || target->task == NULL || target->task->dead) {
        settle(task);
        return;
    }
    task_later(target->task, 1, 20, commit);
    task_later(task, 5, 50, commit);
}

/* Step 5: from here the source goes on only if an ABORT is committed. */
static void
no_return(Task *task)
{
    Qemu *source, *target;

    if (goes_well(task, &source, &target)) {
        suspend_end_orphans(source->host, source->sid);
        source->irrevocable = true;
        task_later(task, 10, 100, complete);
        return;
    }
    if (source != NULL && source->paused && !source->frozen) {
        source->paused = false;
        check_continued(source);
    }
    give_up(task);
}

static void
switch_over(Task *task)
{
    Qemu *source, *target;

    if (!goes_well(task, &source, &target)
        || fast_chance(task->host->fast, task->host->fast->move_fails)) {
        give_up(task);
        return;
    }
    if (task->host->fast->slow_moves > 0) {
        task_later(task, 400, 400, switch_over);
        return;
    }
    source->paused = true;
    task_later(task, 5, 80, no_return);
}

/* S41: into the gate that the target has promised, then the process. */
static void
open_target(Task *task)
{
    Fast *fast = task->host->fast;
    Host *host = host_find(fast, task->move->target);
    g_autofree char *gate = ha_generation_text(task->move->generation);

    if (!linked(fast, task->host, host) || !g_hash_table_contains(host->gates, gate)
        || !g_str_equal(host->boot, task->move->boot)) {
        give_up(task);
        return;
    }
    if (host->visible == NULL || migrate_of(host->visible, task->sid) != task->move) {
        if (++task->tries % ABORT_AFTER == 0)
            give_up(task);
        else
            task_later(task, 20, 100, open_target);
        return;
    }
    /* What an earlier try left is not settled yet. */
    if (guest_find(host, task->sid) != NULL || suspend_holds(host, task->sid)) {
        give_up(task);
        return;
    }
    Task *other = guest_task(host, HA_JOB_MOVE, task->sid);
    g_free(other->start_id);
    other->start_id = g_strdup(task->move->target_start);
    other->gate = g_steal_pointer(&gate);
    other->move = task->move;
    Qemu *target = guest_new_qemu(other);
    other->refs++;
    target->task = other;
    task_later(other, POLL_MS, POLL_MS, settle);
    task->tries = 0;
    task_later(task, 500, 6000, switch_over);
}

static void
prepare(Task *task)
{
    Host *host = task->host;
    Fast *fast = host->fast;
    g_autofree char *name = ha_agent_lease(task->target);
    const HaLeaseView *lease =
        host->visible != NULL ? g_hash_table_lookup(host->visible->world.leases, name) : NULL;
    const Qemu *source = guest_find(host, task->sid);

    if (source == NULL || !source->continued || host_find(fast, task->target) == NULL) {
        task_end(task, HA_RC_ERROR);
        return;
    }
    if (lease == NULL || lease->state != HA_LEASE_HELD
        || g_strcmp0(lease->node, task->target) != 0) {
        if (++task->tries > 10)
            task_end(task, HA_RC_ERROR);
        else
            task_later(task, 300, 600, prepare);
        return;
    }
    Move *move = fast_keep(fast, g_new0(Move, 1), g_free);
    move->sid = fast_keep(fast, g_strdup(task->sid), g_free);
    move->source = host->name;
    move->target = host_find(fast, task->target)->name;
    move->boot = fast_keep(fast, g_strdup(lease->boot), g_free);
    move->generation = lease->generation;
    move->start_id = fast_keep(fast, g_strdup(source->start_id), g_free);
    move->target_start =
        fast_keep(fast, g_strdup_printf("start-%u", (guint)++fast->starts), g_free);
    task->move = move;
    task->tries = 0;
    send_op(task, OP_MIG_PREPARE);
}

void
migrate_begin(Task *task)
{
    prepare(task);
}

void
migrate_answer(Op *op, int outcome)
{
    Task *task = op->task;

    if (op->kind != OP_MIG_PREPARE) {
        settle(task);
    } else if (outcome == ANSWER_OK) {
        task->seen = true;
        task_later(task, 20, 100, open_target);
    } else if (outcome == ANSWER_UNKNOWN) {
        settle(task);
    } else {
        task_end(task, HA_RC_ERROR);
    }
}

/* S43: a migration from here that no task looks after. */
void
migrate_reconcile(Host *host, const char *sid)
{
    const Move *move = migrate_of(host->visible, sid);

    if (move == NULL || !g_str_equal(move->source, host->name))
        return;
    for (guint i = 0; i < host->tasks->len; i++) {
        if (((Task *)host->tasks->pdata[i])->move == move)
            return;
    }
    Task *task = guest_task(host, HA_JOB_MOVE, sid);
    task->move = move;
    task->seen = true;
    give_up(task);
}

/* ------------------------------------------------------------------ in order */

bool
migrate_apply(Fast *fast, Op *op, State *state)
{
    const Task *task = op->task;
    const Move *move = task->move, *open = migrate_of(state, move->sid);
    const HaConfig *found = g_hash_table_lookup(state->world.configs, move->sid);
    g_autofree char *source = ha_agent_lease(move->source);
    g_autofree char *target = ha_agent_lease(move->target);

    if (found == NULL || g_strcmp0(found->node, move->source) != 0)
        return false;
    if (op->kind == OP_MIG_PREPARE) {
        if (open != NULL || found->run == NULL || !g_str_equal(found->run->start_id, move->start_id)
            || !apply_holds(&state->world, source, task->generation)
            || !apply_holds(&state->world, target, move->generation))
            return false;
        state_set_move(fast, state, move->sid, move);
        state_config(fast, state, move->sid)->run->migrating = true;
        return true;
    }
    if (open != move)
        return false;
    if (op->kind == OP_MIG_COMMIT && !apply_holds(&state->world, target, move->generation))
        return false;
    HaConfig *config = state_config(fast, state, move->sid);
    state_set_move(fast, state, move->sid, NULL);
    if (op->kind == OP_MIG_ABORT) {
        if (config->run != NULL)
            config->run->migrating = false;
        return true;
    }
    ha_run_free(config->run);
    config->run = g_new0(HaRun, 1);
    config->run->node = g_strdup(move->target);
    config->run->boot = g_strdup(move->boot);
    config->run->start_id = g_strdup(move->target_start);
    config->run->guard = move->generation;
    g_free(config->node);
    config->node = g_strdup(move->target);
    config->version++;
    return true;
}
