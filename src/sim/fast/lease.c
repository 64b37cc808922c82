#include "sim/fast/fast_priv.h"

/* Leases as in S18 to S22: grants are updates, renewals are heard, a lapse is voted. */

const HaLeaseView *
lease_accepted(Fast *fast, const char *name)
{
    return g_hash_table_lookup(fast->state->world.leases, name);
}

LeaseMemory *
lease_memory(Fast *fast, const char *name)
{
    LeaseMemory *memory = g_hash_table_lookup(fast->leases, name);

    if (memory == NULL) {
        memory = g_new0(LeaseMemory, 1);
        char *key = g_strdup(name);
        memory->name = key;
        g_hash_table_insert(fast->leases, key, memory);
    }
    return memory;
}

void
lease_forget(const Host *voter)
{
    GHashTableIter iter;
    gpointer memory;

    g_hash_table_iter_init(&iter, voter->fast->leases); /* all of them: in any order */
    while (g_hash_table_iter_next(&iter, NULL, &memory))
        ((LeaseMemory *)memory)->heard[voter->index] = (Heard){ 0 };
}

/* S21: this voter has not heard of the holder for L, on its slowest clock. */
int64_t
lease_left_for(const Host *voter, const LeaseMemory *memory, HaGeneration generation)
{
    const Heard *heard = &memory->heard[voter->index];
    HaTime now = host_now(voter);
    int64_t since = MIN(now.boot_ms - voter->voter_mono_ms, now.raw_ms - voter->voter_raw_ms);

    for (int i = 0; i < 2; i++) {
        if (ha_generation_compare(heard->of[i].generation, generation) == 0)
            since = MIN(since,
                        MIN(now.boot_ms - heard->of[i].mono_ms, now.raw_ms - heard->of[i].raw_ms));
    }
    const HaLeaseView *lease = lease_accepted(voter->fast, memory->name);
    int64_t lapse_ms = lease != NULL ? lease->times.lapse_ms : voter->fast->timing.lapse_ms;
    int64_t wait_ms = lease != NULL && g_str_has_prefix(memory->name, "ha_agent_")
                          ? grace_wait_left_ms(voter, lease->node)
                          : 0;
    int64_t left_ms = lapse_ms - since;
    return wait_ms > 0 ? MAX(left_ms, wait_ms) : left_ms;
}

static void
learn(const Host *voter, LeaseMemory *memory, HaGeneration generation)
{
    Heard *heard = &memory->heard[voter->index];
    HaTime now = host_now(voter);

    if (ha_generation_compare(heard->of[0].generation, generation) != 0)
        heard->of[1] = heard->of[0];
    heard->of[0].generation = generation;
    heard->of[0].mono_ms = now.boot_ms;
    heard->of[0].raw_ms = now.raw_ms;
}

static void
grant(Fast *fast, Op *op, bool by_lapse)
{
    State *state = state_next(fast);
    HaLeaseView *view = g_new0(HaLeaseView, 1);
    const HaLeaseView *old = lease_accepted(fast, op->lease);
    HaGeneration before = old != NULL ? old->generation : (HaGeneration){ 0, 0 };
    Ring *ring = op->host->ring;
    LeaseMemory *memory = lease_memory(fast, op->lease);

    view->state = op->kind == OP_FENCE ? HA_LEASE_FENCED : HA_LEASE_HELD;
    view->node = g_strdup(op->kind == OP_FENCE ? "" : op->host->name);
    view->boot = g_strdup(op->host->boot);
    view->generation = (HaGeneration){ ring->epoch, state->sequence };
    view->times = op->times;
    op->generation = view->generation;
    if (op->kind == OP_TAKE)
        memory->life = op->life;
    check_granted(fast, op->lease, before, view->generation, by_lapse, op->host->index);
    for (guint i = 0; i < fast->count; i++) {
        if (ring->member[i] && proc_runs(fast->hosts[i], PROC_CFSD))
            learn(fast->hosts[i], memory, view->generation);
    }
    state_set_lease(fast, state, op->lease, view);
    cfs_accept(fast, state, op);
    if (op->kind == OP_TAKE && op->proc == PROC_LRMD)
        suspend_granted(op->host);
}

/* Free, of an earlier boot of the same node, or of an earlier crmd there: no vote (S18, S22). */
static bool
needs_no_vote(Fast *fast, Op *op, const HaLeaseView *lease)
{
    if (lease == NULL || lease->state == HA_LEASE_FREE)
        return true;
    if (op->kind == OP_FENCE && lease->state == HA_LEASE_HELD
        && power_refuses(fast->state, lease->node, lease->boot))
        return true; /* S22: on record as switched off */
    if (op->kind == OP_FENCE || lease->state != HA_LEASE_HELD
        || g_strcmp0(lease->node, op->host->name) != 0)
        return false;
    if (g_strcmp0(lease->boot, op->host->boot) != 0
        || (op->proc == PROC_LRMD && op->host->note->vms->len > 0))
        return true;
    uint64_t life = lease_memory(fast, op->lease)->life;
    return g_str_equal(op->lease, HA_MANAGER_LEASE) && life != 0 && life != op->life;
}

static void
take(Fast *fast, Host *host, uint64_t number, gpointer data)
{
    Op *op = data;
    const HaLeaseView *lease = lease_accepted(fast, op->lease);
    Ring *ring = host->ring;

    /* Valid only in the view of the vote, and if no renewal came between (S21). */
    if (ring == NULL || ring->id != op->ring || ring->epoch == 0 || net_stalled(fast, ring)
        || !net_decides(fast, ring, net_answering(fast, ring))
        || lease_memory(fast, op->lease)->renewed != op->stamp || lease == NULL
        || ha_generation_compare(lease->generation, op->generation) != 0) {
        op_answer(op, ANSWER_CONFLICT, 50);
        return;
    }
    grant(fast, op, true);
}

static void
vote(Fast *fast, Op *op, const HaLeaseView *lease)
{
    const LeaseMemory *memory = lease_memory(fast, op->lease);
    Ring *ring = op->host->ring;
    guint yes = 0;

    for (guint i = 0; i < fast->count; i++) {
        Host *voter = fast->hosts[i];
        yes += ring->member[i] && proc_runs(voter, PROC_CFSD) && voter->quorate
               && lease_left_for(voter, memory, lease->generation) <= 0;
    }
    if (!net_decides(fast, ring, yes)) {
        op_answer(op, ANSWER_CONFLICT,
                  MAX(lease_left_for(op->host, memory, lease->generation), 20));
        return;
    }
    op->generation = lease->generation;
    op->ring = ring->id;
    op->stamp = memory->renewed;
    op->refs++;
    fast_at(fast, fast->now_ms + fast_dice(fast, 1, 8), op->host, PROC_CFSD, take, 0, op,
            (GDestroyNotify)op_unref);
}

void
lease_order(Fast *fast, Op *op)
{
    const HaLeaseView *lease = lease_accepted(fast, op->lease);

    if (power_refuses(fast->state, op->host->name, op->boot)) {
        op_answer(op, ANSWER_CONFLICT, 500);
        return;
    }
    const HaOff *off = ha_world_off(&fast->state->world, op->host->name);
    if (op->kind == OP_TAKE && op->proc == PROC_LRMD && off != NULL
        && off->state == HA_OFF_RUNNING) {
        op_answer(op, ANSWER_CONFLICT, 500); /* S36: a late `off` would end what it starts */
        return;
    }
    if (needs_no_vote(fast, op, lease))
        grant(fast, op, false);
    else if (lease->state == HA_LEASE_FENCED)
        op_answer(op, op->kind == OP_FENCE ? ANSWER_OK : ANSWER_CONFLICT, 200);
    else
        vote(fast, op, lease);
}

/* S19: heard by whoever gets it; the holder learns when a majority has. */
void
lease_renew(Fast *fast, Op *op)
{
    const HaLeaseView *lease = lease_accepted(fast, op->lease);
    LeaseMemory *memory = lease_memory(fast, op->lease);
    Ring *ring = op->host->ring;
    guint heard = 0;

    if (lease == NULL || lease->state != HA_LEASE_HELD
        || ha_generation_compare(lease->generation, op->generation) != 0) {
        op_answer(op, ANSWER_CONFLICT, -1);
        return;
    }
    for (guint i = 0; i < fast->count; i++) {
        if (!ring->member[i] || !proc_runs(fast->hosts[i], PROC_CFSD))
            continue;
        learn(fast->hosts[i], memory, op->generation);
        heard++;
    }
    memory->renewed = ++fast->stamps;
    if (!net_decides(fast, ring, heard))
        return;
    check_heard(fast, op->generation, op->sent_ms);
    op_answer(op, ANSWER_OK, -1);
}
