#include "ha/core/lrm/lrm_priv.h"
#include <string.h>

/*
 * The main loop's side of this node's lease: it takes the lease (safety.md S18, S26), ties VMs to
 * it (S33) and decides to release it. Renewals and the local end are in lease_loop.c.
 */

enum { RECORDS_MAX = 512 }; /* in one update, which has at most 1024 conditions */

/* What was under way goes down with the gate; nobody is to count that as a failed start. */
static void
forget_work(Lrm *lrm)
{
    g_ptr_array_set_size(lrm->workers, 0);
    g_hash_table_remove_all(lrm->gate_jobs);
    lrm->resume_commit = 0;
    g_autofree const HaResult **results = q_sorted_values(lrm->status->results);
    for (guint i = 0; results[i] != NULL; i++)
        g_hash_table_add(lrm->known_down, g_strdup(results[i]->sid));
}

void
lrm_follow_lease(Lrm *lrm, LeaseState state)
{
    if (state.local_ends != lrm->lease.local_ends) {
        forget_work(lrm);
        lrm->lost = true;
    } else if (lrm->closing && state.phase == LEASE_NONE) {
        lrm->released = true;
    }
    if (state.phase != lrm->lease.phase)
        lrm->has_asked = false;
    lrm->lease = state;
    lrm->closing = state.phase == LEASE_CLOSING;
    lrm->has_lease = state.phase == LEASE_HELD || lrm->closing;
    lrm->ending = state.phase == LEASE_ENDING || state.doomed;
}

/* ------------------------------------------------------------------ taking */

static HaOutcome
ask(Lrm *lrm, HaEnv *env, HaTime now, HaLease *lease)
{
    *lease = (HaLease){ .left_ms = -1 };
    lease->renew = !lrm->has_asked || ha_elapsed_ms(lrm->asked, now) >= env->timing->renew_ms;
    if (lease->renew) {
        lrm->asked = now;
        lrm->has_asked = true;
    }
    HaOutcome outcome = env->lease_hold(env, lrm->lease_name, lease);
    if (outcome != HA_DONE && lease->left_ms > 0)
        lrm->wake_ms = MIN(lrm->wake_ms, now.boot_ms + lease->left_ms);
    return outcome;
}

static void
take_over(Lrm *lrm, HaEnv *env, const HaLease *lease, bool adopted)
{
    g_autofree char *text = ha_generation_text(lease->generation);

    lrm->kept = adopted;
    ha_emit(env, adopted ? ha_event_new(HA_EVENT_LEASE_ADOPTED, HA_F_GENERATION, text, HA_F_END)
                         : ha_event_new(HA_EVENT_LOCK_ACQUIRED, HA_F_NODE, env->node, HA_F_LOCK,
                                        "agent", HA_F_GENERATION, text, HA_F_END));
    lrm_follow_lease(lrm, lease_loop_hold(lrm->loop, lease));
}

/*
 * watchdogd keeps a deadline that is not ours: that of the local manager before us. Less than K
 * after its last renewal we go on with its lease (S18); else we end what it left, first of all.
 */
static void
settle_old_owner(Lrm *lrm, HaEnv *env, const HaLocal *local, HaTime now)
{
    HaTime heard = ha_time_after(local->deadline, -(int64_t)env->timing->fires_ms);
    HaOutcome outcome = HA_REFUSED;
    HaLease lease;

    /* The deadline of a storage block says nothing about a renewal. */
    bool is_over = ha_generation_compare(local->owner, lrm->lease.ended) <= 0;

    if (!is_over && ha_elapsed_ms(heard, now) < env->timing->local_end_ms) {
        lrm->wake_ms = MIN(lrm->wake_ms, heard.boot_ms + env->timing->local_end_ms);
        outcome = ask(lrm, env, now, &lease);
    }
    if (outcome == HA_DONE && ha_generation_compare(lease.generation, local->owner) == 0)
        take_over(lrm, env, &lease, true);
    else if (outcome != HA_PENDING)
        lrm_follow_lease(lrm, lease_loop_end(lrm->loop, local->owner));
}

void
lrm_keep(Lrm *lrm, HaEnv *env, const HaWorld *world)
{
    /* Else the deadline in @world may be our own, read before the lease loop closed it. */
    bool had_none = lrm->lease.phase == LEASE_NONE
                    && ha_generation_compare(world->local->owner, lrm->lease.block_owner) != 0;

    lrm_follow_lease(lrm, lease_loop_check_in(lrm->loop));
    if (had_none && !lrm->ending && !ha_generation_none(world->local->owner))
        settle_old_owner(lrm, env, world->local, env->now(env));
}

/* The earliest deadline is one that this process promised for the storage block. So no earlier
 * process has left one. */
static bool
is_block_deadline(const Lrm *lrm, const HaLocal *local)
{
    return ha_generation_compare(local->owner, lrm->lease.block_owner) == 0
           && local->deadline.boot_ms >= lrm->lease.block_deadline.boot_ms;
}

/* S26: device armed, then the lease, then its first heard renewal, kept as a deadline. */
bool
lrm_hold(Lrm *lrm, HaEnv *env, const HaWorld *world)
{
    HaTime now = env->now(env);
    HaLease lease;

    if (lrm->ending)
        return false;
    if (lrm->has_lease) {
        /* Once: a watchdogd that is away for a moment forgets nothing. */
        lrm->kept =
            lrm->kept || ha_generation_compare(world->local->owner, lrm->lease.generation) == 0;
        return lrm->kept;
    }
    if (!ha_generation_none(world->local->owner) && !is_block_deadline(lrm, world->local))
        return false; /* settle_old_owner() is at it */
    lrm->released = false;
    if (env->guard(env, HA_GUARD_ARM, (HaGeneration){ 0, 0 }, (HaTime){ 0, 0 }) != HA_DONE
        || ask(lrm, env, now, &lease) != HA_DONE)
        return false;
    if (ha_elapsed_ms(lease.heard, now) >= env->timing->local_end_ms) {
        lease_loop_give_back(lrm->loop, lease.generation);
        lrm->has_asked = false;
        return false;
    }
    take_over(lrm, env, &lease, false);
    return false; /* the next step finds the deadline kept */
}

/* ------------------------------------------------------------------ records, guards (S33) */

static bool
is_own_record(const HaEnv *env, const HaWorld *world, const HaConfig *config)
{
    return config->run != NULL && g_strcmp0(config->run->node, env->node) == 0
           && g_strcmp0(config->run->boot, world->boot) == 0;
}

static gint
compare_configs(gconstpointer a, gconstpointer b)
{
    return strcmp((*(const HaConfig *const *)a)->sid, (*(const HaConfig *const *)b)->sid);
}

/* Returns: (transfer container) (element-type HaConfig): what runs here, as far as anybody
 * committed, sorted */
static GPtrArray *
own_records(const HaEnv *env, const HaWorld *world)
{
    GPtrArray *own = g_ptr_array_new();
    GHashTableIter iter;
    gpointer config;

    g_hash_table_iter_init(&iter, world->configs); /* sorted below */
    while (g_hash_table_iter_next(&iter, NULL, &config)) {
        if (is_own_record(env, world, config))
            g_ptr_array_add(own, config);
    }
    g_ptr_array_sort(own, compare_configs);
    return own;
}

/* {0, 0}: it is in none */
static bool
is_in_gate(const HaLocal *local, const char *sid, HaGeneration generation)
{
    g_autofree char *gate =
        ha_generation_none(generation) ? g_strdup("u") : ha_generation_text(generation);

    return g_strcmp0(g_hash_table_lookup(local->gates, sid), gate) == 0;
}

/* Returns: true: its processes are in that gate ({0, 0}: in none), as this very snapshot shows */
static bool
move_into_gate(Lrm *lrm, HaEnv *env, const HaLocal *local, const char *sid, HaGeneration generation)
{
    int rc = HA_RC_ERROR;

    if (is_in_gate(local, sid, generation))
        return true;
    if (g_hash_table_contains(lrm->gate_jobs, sid))
        return false;
    HaJob job = { .id = ++lrm->jobs,
                  .kind = HA_JOB_GUARD,
                  .sid = sid,
                  .timeout_s = -1,
                  .generation = generation,
                  .leaves = lrm->lease.generation };
    if (env->submit(env, &job, &rc) == HA_PENDING)
        g_hash_table_insert(lrm->gate_jobs, g_strdup(sid), g_memdup2(&job.id, sizeof job.id));
    return false; /* the next step finds it there, or tries again */
}

bool
lrm_gate_job_done(Lrm *lrm, uint64_t id)
{
    g_autoptr(GPtrArray) sids = q_sorted_keys(lrm->gate_jobs);

    for (guint i = 0; i < sids->len; i++) {
        if (*(uint64_t *)g_hash_table_lookup(lrm->gate_jobs, sids->pdata[i]) != id)
            continue;
        g_hash_table_remove(lrm->gate_jobs, sids->pdata[i]);
        return true;
    }
    return false;
}

static void
send_records(Lrm *lrm, HaEnv *env, HaCommit *commit)
{
    g_autoptr(GError) error = NULL;

    if (commit->changes->len == 0)
        return;
    commit->id = ++lrm->commits;
    if (env->commit(env, commit, &error) == HA_PENDING)
        lrm->records_commit = commit->id;
}

/* The step that follows this commit handles the remaining VMs. */
static bool
has_room(const HaCommit *commit)
{
    return commit->changes->len < RECORDS_MAX;
}

static void
add_guard(HaEnv *env, HaCommit *commit, const HaConfig *config, HaGeneration guard)
{
    HaChange *change = ha_commit_add(commit, HA_CHANGE_GUARD, config->sid);
    bool on = !ha_generation_none(guard);

    change->start_id = g_strdup(config->run->start_id);
    change->generation = guard;
    g_autofree char *text = on ? ha_generation_text(guard) : NULL;
    ha_emit(env, ha_event_new(on ? HA_EVENT_GUEST_GUARDED : HA_EVENT_GUEST_UNGUARDED, HA_F_SID,
                              config->sid, HA_F_GENERATION, text, HA_F_END));
}

/* Taken out of HA, a guest is nobody's to end, and nobody would start it again: it is let go as in
 * unguard_all(), first on record, then out of the gate. */
static void
let_go(Lrm *lrm, HaEnv *env, const HaWorld *world, HaCommit *commit)
{
    g_autoptr(GPtrArray) inside = q_sorted_keys(world->local->gates);

    for (guint i = 0; i < inside->len && has_room(commit); i++) {
        const char *sid = inside->pdata[i];
        const HaConfig *config = ha_world_config(world, sid);
        if (config == NULL || !(config->unmanaged || config->state == HA_REQUEST_IGNORED)
            || ha_status_service(lrm->view, sid) != NULL || !is_own_record(env, world, config)
            || g_hash_table_contains(world->local->busy, sid) || lrm_is_suspended(lrm, sid)
            || !is_in_gate(world->local, sid, lrm->lease.generation))
            continue;
        if (ha_generation_none(config->run->guard))
            move_into_gate(lrm, env, world->local, sid, (HaGeneration){ 0, 0 });
        else
            add_guard(env, commit, config, (HaGeneration){ 0, 0 });
    }
}

/*
 * While the lease is ours: the records of services that ended are cleared, and services that run
 * without our guard get it, whatever their state but frozen: first into the gate, then on record.
 */
void
lrm_keep_records(Lrm *lrm, HaEnv *env, const HaWorld *world)
{
    const HaLocal *local = world->local;

    if (!lrm->has_lease || !lrm->kept || lrm->view == NULL || lrm->records_commit != 0)
        return;
    g_autoptr(HaCommit) commit = ha_commit_new(lrm->lease_name, lrm->lease.generation);
    g_autoptr(GPtrArray) own = own_records(env, world);
    for (guint i = 0; i < own->len && has_room(commit); i++) {
        const HaConfig *config = own->pdata[i];
        const HaService *service = ha_status_service(lrm->view, config->sid);
        if (service == NULL || g_hash_table_contains(local->busy, service->sid)
            || lrm_is_suspended(lrm, service->sid))
            continue;
        if (!g_hash_table_contains(local->gates, service->sid)) {
            /* No start follows that would clean up, so the node's reconciliation clears this
             * record: it also removes the VM's taps, and runs its hook. */
            if (config->stays_off
                && (config->state != HA_REQUEST_STARTED || lrm_stays_off(env, world, service)))
                continue;
            HaChange *change = ha_commit_add(commit, HA_CHANGE_RUN_CLEAR, service->sid);
            change->start_id = g_strdup(config->run->start_id);
        } else if (service->state != HA_STATE_FREEZE && g_strcmp0(service->node, env->node) == 0
                   && (g_hash_table_contains(local->running, service->sid)
                       || lrm_why_unkillable(lrm, world, service->sid) != NULL)
                   && ha_generation_compare(config->run->guard, lrm->lease.generation) != 0
                   && move_into_gate(lrm, env, local, service->sid, lrm->lease.generation)) {
            add_guard(env, commit, config, lrm->lease.generation);
        }
    }
    let_go(lrm, env, world, commit);
    send_records(lrm, env, commit);
}

/* S33: what runs on is unguarded first, then let out of the gate. Returns: true: nothing is left.
 */
static bool
unguard_all(Lrm *lrm, HaEnv *env, const HaWorld *world)
{
    g_autoptr(GPtrArray) own = own_records(env, world);
    g_autoptr(HaCommit) commit = NULL;
    bool left = false;

    if (lrm->records_commit != 0 || world->error != NULL)
        return false;
    commit = ha_commit_new(lrm->lease_name, lrm->lease.generation);
    for (guint i = 0; i < own->len && has_room(commit); i++) {
        const HaConfig *config = own->pdata[i];
        if (ha_generation_compare(config->run->guard, lrm->lease.generation) == 0)
            add_guard(env, commit, config, (HaGeneration){ 0, 0 });
    }
    if (commit->changes->len > 0) {
        send_records(lrm, env, commit);
        return false;
    }
    g_autoptr(GPtrArray) inside = q_sorted_keys(world->local->gates);
    for (guint i = 0; i < inside->len; i++) {
        const HaConfig *config = ha_world_config(world, inside->pdata[i]);
        if (!is_in_gate(world->local, inside->pdata[i], lrm->lease.generation))
            continue;
        /* It arrives by a migration, or is being started: we answer for it until it is on record.
         */
        if (config == NULL || !is_own_record(env, world, config))
            left = true;
        else if (!move_into_gate(lrm, env, world->local, inside->pdata[i], (HaGeneration){ 0, 0 }))
            left = true;
    }
    return !left;
}

bool
lrm_release(Lrm *lrm, HaEnv *env, const HaWorld *world)
{
    if (lrm->ending || lrm->lease.suspended > 0) /* S59 */
        return false;
    if (lrm->released)
        return true;
    if (!lrm->has_lease)
        return ha_generation_none(world->local->owner);
    if (!lrm->closing && !unguard_all(lrm, env, world))
        return false;
    /* From here on watchdogd may close the device, whatever we want by then. */
    lrm->closing = true;
    lrm_follow_lease(lrm, lease_loop_close(lrm->loop));
    return lrm->released;
}
