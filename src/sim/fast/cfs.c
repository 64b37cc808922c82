#include "sim/fast/fast_priv.h"
#include <string.h>
#include "base/numbers.h"
#include "base/string_list.h"

/*
 * The cluster filesystem as the managers meet it: one history made by majorities. An update is
 * accepted in order, on what was accepted before it; committed, seen and answered once a majority
 * has it on disk (S11 to S13). What was accepted and not committed when the ring changes survives,
 * or does not. Views lag; updates whose outcome stays unknown may still happen (S14).
 */

/* ------------------------------------------------------------------ states */

State *
state_ref(State *state)
{
    state->refs++;
    return state;
}

static void
status_unref(SharedStatus *shared)
{
    if (--shared->refs > 0)
        return;
    ha_status_free(shared->status);
    g_free(shared);
}

void
state_unref(State *state)
{
    if (--state->refs > 0)
        return;
    status_unref(state->status);
    g_hash_table_unref(state->world.configs);
    g_hash_table_unref(state->world.leases);
    g_hash_table_unref(state->world.lrm);
    g_hash_table_unref(state->moves);
    g_hash_table_unref(state->world.offs);
    g_ptr_array_unref(state->world.commands);
    g_free(state);
}

State *
state_next(Fast *fast)
{
    State *state = g_memdup2(fast->state, sizeof *state);

    state->refs = 1;
    state->sequence++;
    state->status->refs++;
    g_hash_table_ref(state->world.configs);
    g_hash_table_ref(state->world.leases);
    g_hash_table_ref(state->world.lrm);
    g_hash_table_ref(state->moves);
    g_hash_table_ref(state->world.offs);
    g_ptr_array_ref(state->world.commands);
    state->own_configs = state->own_leases = state->own_lrm = state->own_commands = false;
    state->own_moves = state->own_offs = false;
    state->changed_disks = NULL;
    return state;
}

/* Its own table with the same pointers, which live as long as the history. */
static GHashTable *
own_table(GHashTable **table, bool *own)
{
    GHashTableIter iter;
    gpointer key, value;

    if (*own)
        return *table;
    GHashTable *copy = g_hash_table_new(g_str_hash, g_str_equal);
    g_hash_table_iter_init(&iter, *table); /* from table to table: the order does not matter */
    while (g_hash_table_iter_next(&iter, &key, &value))
        g_hash_table_insert(copy, key, value);
    g_hash_table_unref(*table);
    *table = copy;
    *own = true;
    return copy;
}

void
state_add_config(Fast *fast, State *state, HaConfig *config)
{
    fast_keep(fast, config, (GDestroyNotify)ha_config_free);
    g_hash_table_insert(own_table(&state->world.configs, &state->own_configs), config->sid, config);
}

HaConfig *
state_config(Fast *fast, State *state, const char *sid)
{
    const HaConfig *config = sid != NULL ? g_hash_table_lookup(state->world.configs, sid) : NULL;

    if (config == NULL)
        return NULL;
    HaConfig *copy = ha_config_copy(config);
    state_add_config(fast, state, copy);
    return copy;
}

void
state_set_lease(Fast *fast, State *state, const char *name, HaLeaseView *view)
{
    fast_keep(fast, view, (GDestroyNotify)ha_lease_view_free);
    g_hash_table_insert(own_table(&state->world.leases, &state->own_leases),
                        fast_keep(fast, g_strdup(name), g_free), view);
}

HaLeaseView *
state_lease(Fast *fast, State *state, const char *name)
{
    const HaLeaseView *view = g_hash_table_lookup(state->world.leases, name);

    if (view == NULL)
        return NULL;
    HaLeaseView *copy = g_memdup2(view, sizeof *view);
    copy->node = g_strdup(view->node);
    copy->boot = g_strdup(view->boot);
    state_set_lease(fast, state, name, copy);
    return copy;
}

void
state_set_lrm(Fast *fast, State *state, const char *node, HaLrmStatus *status)
{
    fast_keep(fast, status, (GDestroyNotify)ha_lrm_status_free);
    g_hash_table_insert(own_table(&state->world.lrm, &state->own_lrm),
                        fast_keep(fast, g_strdup(node), g_free), status);
}

void
state_set_off(Fast *fast, State *state, HaOff *off)
{
    g_hash_table_replace(own_table(&state->world.offs, &state->own_offs), off->node, off);
}

void
state_set_move(Fast *fast, State *state, const char *sid, const Move *move)
{
    if (move != NULL)
        g_hash_table_insert(own_table(&state->moves, &state->own_moves), (gpointer)move->sid,
                            (gpointer)move);
    else if (g_hash_table_contains(state->moves, sid))
        g_hash_table_remove(own_table(&state->moves, &state->own_moves), sid);
}

void
state_set_status(State *state, HaStatus *status)
{
    status_unref(state->status);
    state->status = g_new(SharedStatus, 1);
    *state->status = (SharedStatus){ 1, status };
    state->world.status = status;
    state->world.status_version++;
}

GPtrArray *
state_commands(State *state)
{
    if (!state->own_commands) {
        GPtrArray *copy = q_strings_copy(state->world.commands);
        g_ptr_array_unref(state->world.commands);
        state->world.commands = copy;
        state->own_commands = true;
    }
    state->world.commands_version++;
    return state->world.commands;
}

/* ------------------------------------------------------------------ calls and their answers */

Op *
op_new(Host *host, ProcKind proc, OpKind kind)
{
    Op *op = g_new0(Op, 1);

    op->refs = 1;
    op->kind = kind;
    op->host = host;
    op->proc = proc;
    op->life = host->procs[proc].life;
    op->cfsd_life = host->procs[PROC_CFSD].life;
    op->boot = g_strdup(host->boot);
    return op;
}

void
op_unref(Op *op)
{
    if (--op->refs > 0)
        return;
    ha_commit_free(op->commit);
    g_free(op->lease);
    g_free(op->boot);
    if (op->task != NULL)
        task_unref(op->task);
    g_free(op);
}

typedef struct {
    Op *op;
    int outcome;
    int64_t left_ms;
    State *state;
} Answer;

static void
answer_free(gpointer data)
{
    Answer *answer = data;

    op_unref(answer->op);
    if (answer->state != NULL)
        state_unref(answer->state);
    g_free(answer);
}

static void
tell_lrm(Fast *fast, Host *host, uint64_t id, gpointer error)
{
    if (host->stalled > 0)
        fast_after_stall(host, tell_lrm, id, error != NULL ? g_error_copy(error) : NULL,
                         error != NULL ? (GDestroyNotify)g_error_free : NULL);
    else
        lrm_committed(host->lrm, &host->lrm_seat.env, id, error);
}

static void
tell_manager(Host *host, const Op *op, int outcome)
{
    g_autoptr(GError) error = NULL;

    if (host->procs[op->proc].life != op->life)
        return;
    if (outcome == ANSWER_CONFLICT)
        q_set_error(&error, Q_ERROR_CONFLICT, "it changed meanwhile");
    else if (outcome == ANSWER_NO_QUORUM)
        q_set_error(&error, Q_ERROR_NO_QUORUM, "no quorum");
    else if (outcome == ANSWER_UNKNOWN)
        q_set_error(&error, Q_ERROR_UNKNOWN, "no answer in time");
    if (op->proc == PROC_CRMD && host->crm != NULL)
        crm_committed(host->crm, &host->crm_seat.env, op->commit->id, error);
    else if (op->proc == PROC_LRMD && host->lrm != NULL)
        tell_lrm(host->fast, host, op->commit->id, error);
}

static void
give_answer(Fast *fast, Host *host, uint64_t number, gpointer data)
{
    Answer *answer = data;
    Op *op = answer->op;

    if (answer->state != NULL)
        cfs_show(host, answer->state);
    if (op->task != NULL)
        guest_task_answer(op, answer->outcome);
    else if (op->kind == OP_COMMIT)
        tell_manager(host, op, answer->outcome);
    else if (op->kind != OP_TIMES && host->procs[op->proc].life == op->life)
        keep_answer(op, answer->outcome, answer->left_ms);
}

static void
answer_after(Op *op, int outcome, int64_t left_ms, int64_t wait_ms)
{
    Fast *fast = op->host->fast;

    if (op->answered)
        return;
    op->answered = true;
    op->refs++;
    Answer *answer = g_new0(Answer, 1);
    *answer = (Answer){ op, outcome, left_ms, NULL };
    if (outcome == ANSWER_OK && op->kind != OP_RENEW)
        answer->state = state_ref(fast->committed);
    int64_t at_ms = fast->now_ms + fast_dice(fast, 1, 8) + wait_ms;
    if (op->task != NULL) /* a process of its own, which learns of a broken connection too */
        fast_at(fast, at_ms, op->host, -1, give_answer, 0, answer, answer_free);
    else if (op->host->procs[op->proc].life == op->life)
        fast_at(fast, at_ms, op->host, (int)op->proc, give_answer, 0, answer, answer_free);
    else
        answer_free(answer);
}

void
op_answer(Op *op, int outcome, int64_t left_ms)
{
    answer_after(op, outcome, left_ms, 0);
}

static void
time_out(Fast *fast, Host *host, uint64_t number, gpointer data)
{
    op_answer(data, ANSWER_UNKNOWN, -1);
}

static void order(Fast *fast, Host *host, uint64_t number, gpointer data);

void
op_send(Op *op)
{
    Host *host = op->host;
    Fast *fast = host->fast;

    if (!host->procs[PROC_CFSD].alive || (!host->quorate && op->kind != OP_RENEW)) {
        op_answer(op, ANSWER_NO_QUORUM, -1);
        op_unref(op);
        return;
    }
    if (op->kind != OP_RENEW) {
        op->refs++;
        fast_at(fast, fast->now_ms + 10000, NULL, -1, time_out, 0, op, (GDestroyNotify)op_unref);
    }
    int64_t late_ms = fast->losing > 0 && fast_dice(fast, 0, 2) == 0 ? fast_dice(fast, 5, 300) : 0;
    fast_at(fast, fast->now_ms + fast_dice(fast, 1, 6) + late_ms, host, PROC_CFSD, order, 0, op,
            (GDestroyNotify)op_unref);
}

/* ------------------------------------------------------------------ what is seen */

void
cfs_show(Host *host, State *state)
{
    if (host->visible != NULL && host->visible->sequence >= state->sequence)
        return;
    bool members = host->visible != NULL && host->visible->members != state->members;
    if (host->visible != NULL)
        state_unref(host->visible);
    host->visible = state_ref(state);
    host->news++;
    if (members)
        host_reset_nodes(host);
    host_step_soon(host, PROC_LRMD);
    host_step_soon(host, PROC_CRMD);
}

static void
shown(Fast *fast, Host *host, uint64_t number, gpointer data)
{
    cfs_show(host, data);
}

static void
spread(Fast *fast, const Ring *ring)
{
    for (guint i = 0; i < fast->count; i++) {
        if (ring->member[i] && fast->hosts[i]->procs[PROC_CFSD].alive)
            fast_at(fast, fast->now_ms + fast_dice(fast, 1, 6), fast->hosts[i], PROC_CFSD, shown, 0,
                    state_ref(fast->committed), (GDestroyNotify)state_unref);
    }
}

/* ------------------------------------------------------------------ accepted, committed */

static void
accepted_free(Accepted *accepted)
{
    if (accepted->state != NULL)
        state_unref(accepted->state);
    if (accepted->op != NULL)
        op_unref(accepted->op);
    g_free(accepted);
}

/* When a majority of the voters will have it on disk; -1: too few disks work. */
static int64_t
disk_time(Fast *fast, const Ring *ring)
{
    int64_t times[FAST_HOSTS];
    guint count = 0;

    for (guint i = 0; i < fast->count; i++) {
        const Host *host = fast->hosts[i];
        if (ring->member[i] && host->disk_stuck == 0 && proc_runs(host, PROC_CFSD))
            times[count++] =
                fast_dice(fast, 1, 4) + (host->disk_ms > 0 ? fast_dice(fast, 1, host->disk_ms) : 0);
    }
    if (!net_decides(fast, ring, count))
        return -1;
    qsort(times, count, sizeof *times, q_compare_i64);
    return times[MIN(net_members(fast->state) / 2, count - 1)];
}

static void
commit_first(Fast *fast)
{
    Accepted *first = g_ptr_array_steal_index(fast->tail, 0);
    Op *op = first->op;

    if (first->state != NULL) {
        if (op != NULL)
            check_committed(fast, fast->committed, op);
        state_unref(fast->committed);
        fast->committed = state_ref(first->state);
        if (first->state->own_configs)
            check_owners(fast);
        if (first->state->changed_disks != NULL)
            suspend_overtake(fast, first->state->changed_disks, NULL);
    }
    if (op != NULL) {
        /* An acknowledgement needs the own disk too (S12). */
        if (op->host->disk_stuck == 0)
            answer_after(op, first->state != NULL ? ANSWER_OK : ANSWER_CONFLICT, -1,
                         op->host->disk_ms);
    }
    accepted_free(first);
}

static void
durable(Fast *fast, Host *host, uint64_t number, gpointer data)
{
    Ring *ring = net_open(fast);
    bool any = false;

    if (number == 1)
        fast->polls_disks = false;
    if (fast->tail->len == 0)
        return;
    Accepted *first = fast->tail->pdata[0];
    if (ring == NULL || disk_time(fast, ring) < 0) { /* looked at again, or the ring changes */
        if (first->due_ms <= fast->now_ms && !fast->polls_disks) {
            fast->polls_disks = true;
            fast_at(fast, fast->now_ms + 50, NULL, -1, durable, 1, NULL, NULL);
        }
        return;
    }
    while (fast->tail->len > 0 && ((Accepted *)fast->tail->pdata[0])->due_ms <= fast->now_ms) {
        any = any || ((Accepted *)fast->tail->pdata[0])->state != NULL;
        commit_first(fast);
    }
    if (any)
        spread(fast, ring);
}

void
cfs_accept(Fast *fast, State *state, Op *op)
{
    Ring *ring = net_open(fast);
    Accepted *accepted = g_new(Accepted, 1);
    Accepted *last = fast->tail->len > 0 ? fast->tail->pdata[fast->tail->len - 1] : NULL;
    int64_t takes_ms = ring != NULL ? MAX(disk_time(fast, ring), 1) : 1;

    *accepted = (Accepted){ state, op, fast->now_ms + takes_ms };
    if (last != NULL)
        accepted->due_ms = MAX(accepted->due_ms, last->due_ms);
    if (op != NULL) {
        op->refs++;
        op->ordered = true;
    }
    if (state != NULL) {
        guint members = fast->state->members;
        state_unref(fast->state);
        fast->state = state_ref(state);
        net_reconfigured(fast, members);
    }
    g_ptr_array_add(fast->tail, accepted);
    fast_at(fast, accepted->due_ms, NULL, -1, durable, 0, NULL, NULL);
}

/* Nobody knows what becomes of it: it may have reached the others, or reach them later (S14). */
static void
lose(Fast *fast, Op *op)
{
    op_answer(op, ANSWER_UNKNOWN, -1);
    if (fast_dice(fast, 0, 2) != 0)
        return;
    op->refs++;
    op->ordered = false;
    fast_at(fast, fast->now_ms + fast_dice(fast, 0, 10000), NULL, -1, order, 1, op,
            (GDestroyNotify)op_unref);
}

static void
drop_accepted(Fast *fast, const Ring *ring, const Accepted *accepted)
{
    Op *op = accepted->op;

    if (op == NULL)
        return;
    if (ring->member[op->host->index] && proc_runs(op->host, PROC_CFSD)
        && op->host->procs[PROC_CFSD].life == op->cfsd_life) {
        op->refs++; /* its sender sees that it is not in, and sends it again */
        op->ordered = false;
        g_ptr_array_add(op->host->waiting, op);
    } else {
        lose(fast, op);
    }
}

void
cfs_opened(Fast *fast, Ring *ring)
{
    guint keep = fast->tail->len;

    if (keep == 0)
        return;
    if (fast_dice(fast, 0, 1) == 0)
        keep = (guint)fast_dice(fast, 0, keep);
    for (guint i = 0; i < keep; i++) {
        Accepted *first = fast->tail->pdata[0];
        if (first->op != NULL && !ring->member[first->op->host->index])
            op_answer(first->op, ANSWER_UNKNOWN, -1); /* it happened, and its caller is away */
        commit_first(fast);
    }
    for (guint i = 0; i < fast->tail->len; i++)
        fast->lost_edits += ((const Accepted *)fast->tail->pdata[i])->op == NULL;
    fast_say(fast, NULL, "%u updates of the last view survive, %u do not", keep, fast->tail->len);
    /* Numbers are not used twice, whatever becomes of those that had them. */
    uint64_t sequence = fast->state->sequence;
    if (fast->tail->len > 0) {
        guint members = fast->state->members;
        state_unref(fast->state);
        fast->state = state_ref(fast->committed);
        State *same = state_next(fast);
        same->sequence = sequence + 1;
        state_unref(fast->state);
        state_unref(fast->committed);
        fast->state = state_ref(same);
        fast->committed = same;
        net_reconfigured(fast, members); /* a removal may be among what did not survive */
    }
    for (guint i = 0; i < fast->tail->len; i++)
        drop_accepted(fast, ring, fast->tail->pdata[i]);
    for (guint i = 0; i < fast->tail->len; i++)
        accepted_free(fast->tail->pdata[i]);
    g_ptr_array_set_size(fast->tail, 0);
}

/* ------------------------------------------------------------------ order */

void
cfs_flush(Host *host)
{
    GPtrArray *waiting = host->waiting;

    host->waiting = g_ptr_array_new_with_free_func((GDestroyNotify)op_unref);
    for (guint i = 0; i < waiting->len; i++) {
        Op *op = waiting->pdata[i];
        op->refs++;
        fast_at(host->fast, host->fast->now_ms + 1 + i / 4, host, PROC_CFSD, order, 0, op,
                (GDestroyNotify)op_unref);
    }
    g_ptr_array_unref(waiting);
}

void
cfs_lose(Host *host)
{
    for (guint i = 0; i < host->waiting->len; i++) {
        Op *op = host->waiting->pdata[i];
        if (op->kind != OP_RENEW)
            lose(host->fast, op);
    }
    g_ptr_array_set_size(host->waiting, 0);
}

static void
update(Fast *fast, Op *op)
{
    State *state = state_next(fast);

    if (apply_op(fast, op, state)) {
        cfs_accept(fast, state, op);
        return;
    }
    state_unref(state);
    if (fast->tail->len > 0) /* an error that is definite comes from committed state, too */
        cfs_accept(fast, NULL, op);
    else
        op_answer(op, ANSWER_CONFLICT, -1);
}

/* @number 1: a message that was on its way when its sender was cut off, and arrives all the same.
 */
static void
order(Fast *fast, Host *host, uint64_t number, gpointer data)
{
    Op *op = data;

    if (number == 1) {
        if (net_open(fast) != NULL && !op->ordered && op->kind != OP_TAKE && op->kind != OP_FENCE)
            update(fast, op);
        return;
    }
    Ring *ring = host->ring;
    bool open = ring != NULL && ring->epoch != 0 && ring->epoch == fast->epoch
                && net_decides(fast, ring, net_answering(fast, ring));
    if (ring == NULL || net_stalled(fast, ring) || (!open && op->kind != OP_RENEW)) {
        if (host->waiting->len < 64) {
            op->refs++;
            g_ptr_array_add(host->waiting, op);
        }
        return;
    }
    if (op->kind == OP_RENEW)
        lease_renew(fast, op);
    else if (op->ordered || (op->answered && op->kind != OP_COMMIT && op->kind != OP_RUN))
        return;
    else if (op->kind == OP_TAKE || op->kind == OP_FENCE)
        lease_order(fast, op);
    else
        update(fast, op);
}

bool
cfs_edit(Fast *fast, bool (*edit)(Fast *fast, State *state, gpointer data), gpointer data)
{
    if (net_open(fast) == NULL && fast->epoch > 0)
        return false;
    State *state = state_next(fast);
    if (!edit(fast, state, data)) {
        state_unref(state);
        return false;
    }
    fast->edited_ms = fast->now_ms;
    if (fast->epoch > 0) {
        cfs_accept(fast, state, NULL);
        return true;
    }
    state_unref(fast->state);
    state_unref(fast->committed);
    fast->state = state_ref(state);
    fast->committed = state;
    return true;
}

void
cfs_begin(Fast *fast)
{
    State *state = g_new0(State, 1);

    fast->tail = g_ptr_array_new();
    state->refs = 1;
    state->world = (HaWorld){
        .configs = g_hash_table_new(g_str_hash, g_str_equal),
        .leases = g_hash_table_new(g_str_hash, g_str_equal),
        .lrm = g_hash_table_new(g_str_hash, g_str_equal),
        .commands = g_ptr_array_new_with_free_func(g_free),
        .datacenter =
            fast_keep(fast, ha_datacenter_new(fast->profile), (GDestroyNotify)ha_datacenter_free),
    };
    state->moves = g_hash_table_new(g_str_hash, g_str_equal);
    state->world.offs = g_hash_table_new(g_str_hash, g_str_equal);
    state->status = g_new(SharedStatus, 1);
    *state->status = (SharedStatus){ 1, ha_status_new() };
    state->world.status = state->status->status;
    state->members = fast->count < 32 ? (1u << fast->count) - 1 : ~0u;
    fast->state = state;
    fast->committed = state_ref(state);
}

void
cfs_end(Fast *fast)
{
    for (guint i = 0; i < fast->tail->len; i++)
        accepted_free(fast->tail->pdata[i]);
    g_ptr_array_unref(fast->tail);
    state_unref(fast->state);
    state_unref(fast->committed);
}
