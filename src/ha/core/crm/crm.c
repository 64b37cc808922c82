#include "ha/core/crm/crm_priv.h"
#include <string.h>
#include "ha/core/crm/crm_invariants.h"

/* The states of the cluster manager (docs/internals/ha.md), and how a round is committed. */

static const char *const state_names[] = { "wait_for_quorum", "slave", "master",
                                           "lost_manager_lock" };

static void
forget_commit(Crm *crm)
{
    g_clear_pointer(&crm->next, ha_status_free);
    g_clear_pointer(&crm->events, g_ptr_array_unref);
    crm->commit_pending = false;
    crm_power_decided(crm, HA_PENDING);
}

static void
forget_state(Crm *crm)
{
    forget_commit(crm);
    commit_parts_clear(&crm->parts);
    g_clear_pointer(&crm->status, ha_status_free);
    g_hash_table_remove_all(crm->last_seen);
    g_clear_pointer(&crm->affinity, ha_affinity_free);
    g_clear_pointer(&crm->rules_text, g_free);
    g_clear_pointer(&crm->groups_text, g_free);
    g_clear_pointer(&crm->mode, g_free);
    g_clear_pointer(&crm->unmeasured, g_free);
    g_clear_pointer(&crm->brake, g_free);
    g_clear_pointer(&crm->silent, g_hash_table_unref);
    g_clear_pointer(&crm->returned, g_hash_table_unref);
    g_clear_pointer(&crm->uplinks, g_hash_table_unref);
    g_clear_pointer(&crm->copy_waits, g_hash_table_unref);
    g_clear_pointer(&crm->start_waits, g_hash_table_unref);
    g_clear_pointer(&crm->futile_wait, g_free);
    g_hash_table_remove_all(crm->unplaced);
    crm->imbalance_rounds = 0;
    crm->groups_rounds = 3;
    crm->quiet_version = 0;
}

Crm *
crm_new(HaEnv *env)
{
    Crm *crm = g_new0(Crm, 1);

    crm->power = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, crm_power_free);
    crm->last_seen = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    crm->unplaced = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    forget_state(crm);
    ha_emit(env, ha_event_new(HA_EVENT_CRM_STATUS, HA_F_FROM, "startup", HA_F_TO,
                              state_names[crm->state], HA_F_END));
    return crm;
}

void
crm_free(Crm *crm)
{
    if (crm == NULL)
        return;
    forget_state(crm);
    g_hash_table_unref(crm->power);
    g_hash_table_unref(crm->last_seen);
    g_hash_table_unref(crm->unplaced);
    g_free(crm);
}

int64_t
crm_wake_ms(const Crm *crm)
{
    return crm->wake_ms;
}

bool
crm_left(const Crm *crm)
{
    return crm->left;
}

const char *
crm_state(const Crm *crm)
{
    return state_names[crm->state];
}

bool
crm_is_master(const Crm *crm)
{
    return crm->state == CRM_MASTER;
}

void
crm_shutdown(Crm *crm, HaEnv *env)
{
    if (crm->shutdown_requested)
        return;
    crm->shutdown_requested = true;
    ha_emit(env, ha_event_new(HA_EVENT_CRM_SHUTDOWN_REQUESTED, HA_F_END));
}

/* ------------------------------------------------------------------ lease */

static void
drop_lease(Crm *crm, HaEnv *env)
{
    /* Whatever comes of it: this process acts under that generation no more. */
    if (crm->has_lease)
        env->lease_release(env, HA_MANAGER_LEASE, crm->lease.generation);
    crm->has_lease = false;
    crm->has_asked = false;
}

static bool
was_renewed(const Crm *crm, HaEnv *env, HaTime now)
{
    HaLease lease = { .left_ms = -1 };

    return env->lease_hold(env, HA_MANAGER_LEASE, &lease) == HA_DONE
           && ha_generation_compare(lease.generation, crm->lease.generation) == 0
           && ha_elapsed_ms(lease.heard, now) < env->timing->local_end_ms;
}

/* Holds the manager lease at this instant: taken or renewed, and not past s + K. */
static bool
hold(Crm *crm, HaEnv *env)
{
    HaTime now = env->now(env);
    const HaTiming *timing = env->timing;
    HaLease lease = { .left_ms = -1 };

    /* The environment may have renewed it during a long step. It believes no response that arrives
     * after s + K, so what ran out stays so (S20). */
    if (crm->has_lease && ha_elapsed_ms(crm->lease.heard, now) >= timing->local_end_ms
        && !was_renewed(crm, env, now)) {
        drop_lease(crm, env);
        return false;
    }
    lease.renew = !crm->has_asked || ha_elapsed_ms(crm->asked, now) >= timing->renew_ms;
    if (lease.renew) {
        crm->asked = now;
        crm->has_asked = true;
    }
    HaOutcome outcome = env->lease_hold(env, HA_MANAGER_LEASE, &lease);
    if (outcome != HA_DONE) {
        if (outcome == HA_REFUSED && crm->has_lease)
            drop_lease(crm, env);
        if (lease.left_ms > 0)
            crm->wake_ms = MIN(crm->wake_ms, now.boot_ms + lease.left_ms);
        return false;
    }
    if (ha_elapsed_ms(lease.heard, now) >= timing->local_end_ms)
        return false;
    if (lease.fresh)
        ha_emit(env, ha_event_new(HA_EVENT_LOCK_ACQUIRED, HA_F_LOCK, "manager", HA_F_END));
    crm->lease = lease;
    crm->has_lease = true;
    return true;
}

/* ------------------------------------------------------------------ transitions */

static void
set_state(Crm *crm, HaEnv *env, CrmState state)
{
    ha_emit(env, ha_event_new(HA_EVENT_CRM_STATUS, HA_F_FROM, state_names[crm->state], HA_F_TO,
                              state_names[state], HA_F_END));
    if (crm->state == CRM_MASTER) {
        forget_state(crm);
        crm->idle_rounds = 0;
    }
    crm->state = state;
}

static bool
healthy(const HaWorld *world, HaEnv *env)
{
    if (!world->quorate)
        return false;
    if (world->error != NULL) {
        ha_emit(env, ha_event_new(HA_EVENT_CFS_ERROR, HA_F_OP, "read-manager-status", HA_F_TEXT,
                                  world->error, HA_F_END));
        return false;
    }
    return !ha_status_awaits_fencing(world->status, env->node);
}

static bool
has_configured(const HaWorld *world)
{
    GHashTableIter iter;
    gpointer config;

    g_hash_table_iter_init(&iter, world->configs); /* any: the order does not matter */
    while (g_hash_table_iter_next(&iter, NULL, &config)) {
        if (!((HaConfig *)config)->unmanaged)
            return true;
    }
    return false;
}

/* A request for maintenance was taken back, and nobody has noticed. */
static bool
has_stale_maintenance(const HaStatus *status)
{
    g_autoptr(GPtrArray) nodes = q_sorted_keys(status->nodes);

    for (guint i = 0; i < nodes->len; i++) {
        if (ha_status_node(status, nodes->pdata[i]) == HA_NODE_MAINTENANCE
            && !g_hash_table_contains(status->requests, nodes->pdata[i]))
            return true;
    }
    return false;
}

/* Also if the status names another master as online: that one may have failed since it wrote it. */
static bool
something_to_do(const HaWorld *world)
{
    const HaStatus *status = world->status;

    return has_configured(world) || has_stale_maintenance(status) || world->commands->len > 0
           || g_hash_table_size(status->services) > 0 || status->disarm_mode != NULL;
}

static bool
may_be_active(const HaWorld *world, HaEnv *env, bool need_services)
{
    return healthy(world, env) && (!need_services || something_to_do(world));
}

static void
become_master(Crm *crm, HaEnv *env, const HaWorld *world)
{
    set_state(crm, env, CRM_MASTER);
    forget_state(crm);
    crm->resign = (CrmResign){ .last_resort = crm->resign.last_resort };
    crm->status = ha_status_copy(world->status);
    /* What belongs to the round alone. */
    crm->has_counted = false;
    crm->mode = g_strdup(world->datacenter->mode);
    if (!g_str_equal(crm->mode, "basic"))
        ha_emit(env, ha_event_new(HA_EVENT_SCHEDULER_MODE, HA_F_MODE, crm->mode, HA_F_END));
}

static void
count_idle(Crm *crm, HaEnv *env, const HaWorld *world)
{
    const HaStatus *status = crm->status;

    if (!healthy(world, env) || status->disarm_mode != NULL || has_configured(world)
        || g_hash_table_size(status->services) > 0) {
        crm->idle_rounds = 0;
        return;
    }
    if (crm->has_counted && ha_elapsed_ms(crm->counted, env->now(env)) < env->timing->round_ms)
        return;
    if (++crm->idle_rounds <= env->timing->crm_idle_rounds)
        return;
    crm->idle_rounds = 0;
    ha_emit(env,
            ha_event_new(HA_EVENT_CRM_IDLE, HA_F_ROUNDS, env->timing->crm_idle_rounds, HA_F_END));
    env->lease_release(env, HA_MANAGER_LEASE, crm->lease.generation);
    crm->has_lease = crm->has_asked = false;
    set_state(crm, env, CRM_WAIT_FOR_QUORUM);
}

static void
transition(Crm *crm, HaEnv *env, const HaWorld *world)
{
    switch (crm->state) {
    case CRM_WAIT_FOR_QUORUM:
        if (!may_be_active(world, env, true))
            break;
        if (!crm_stands_by(crm, env, world) && hold(crm, env))
            become_master(crm, env, world);
        else
            set_state(crm, env, CRM_SLAVE);
        break;
    case CRM_SLAVE:
        if (!may_be_active(world, env, true))
            set_state(crm, env, CRM_WAIT_FOR_QUORUM);
        else if (!crm_stands_by(crm, env, world) && hold(crm, env))
            become_master(crm, env, world);
        else
            crm_power_depose(crm, env, world);
        break;
    case CRM_LOST_MANAGER_LOCK:
        if (may_be_active(world, env, false) && !crm_stands_by(crm, env, world) && hold(crm, env))
            become_master(crm, env, world);
        break;
    case CRM_MASTER:
        if (hold(crm, env))
            count_idle(crm, env, world);
        else
            set_state(crm, env, CRM_LOST_MANAGER_LOCK);
        break;
    }
}

/* ------------------------------------------------------------------ a round, committed */

static bool
own_moves_equal(const HaOwnMove *a, const HaOwnMove *b)
{
    if (a == NULL || b == NULL)
        return a == b;
    return a->failed == b->failed && a->again_s == b->again_s && g_strcmp0(a->to, b->to) == 0
           && g_strcmp0(a->why, b->why) == 0;
}

static bool
services_equal(const HaService *a, const HaService *b)
{
    guint failed_a = a->failed_nodes != NULL ? a->failed_nodes->len : 0;
    guint failed_b = b->failed_nodes != NULL ? b->failed_nodes->len : 0;

    if (a->state != b->state || a->timeout_s != b->timeout_s || a->running != b->running
        || a->was_running != b->was_running || a->awaited != b->awaited
        || a->unanswered != b->unanswered || a->stop_failed != b->stop_failed
        || a->guarded != b->guarded || a->loss != b->loss
        || a->command_timeout_s != b->command_timeout_s || failed_a != failed_b
        || g_strcmp0(a->node, b->node) != 0 || g_strcmp0(a->uid, b->uid) != 0
        || g_strcmp0(a->target, b->target) != 0 || g_strcmp0(a->command, b->command) != 0
        || g_strcmp0(a->command_node, b->command_node) != 0
        || g_strcmp0(a->command_options, b->command_options) != 0
        || g_strcmp0(a->maintenance_node, b->maintenance_node) != 0
        || !own_moves_equal(a->own_move, b->own_move))
        return false;
    for (guint i = 0; i < failed_a; i++) {
        if (!g_str_equal(a->failed_nodes->pdata[i], b->failed_nodes->pdata[i]))
            return false;
    }
    return true;
}

/* Whether @next says anything that @status does not; time stamps do not count. */
static bool
says_the_same(const HaStatus *status, const HaStatus *next)
{
    GHashTableIter iter;
    gpointer key, value, other;

    if (g_strcmp0(status->master_node, next->master_node) != 0
        || g_strcmp0(status->disarm_mode, next->disarm_mode) != 0
        || g_strcmp0(status->disarm_state, next->disarm_state) != 0
        || g_hash_table_size(status->nodes) != g_hash_table_size(next->nodes)
        || g_hash_table_size(status->requests) != g_hash_table_size(next->requests)
        || g_hash_table_size(status->flaps) != g_hash_table_size(next->flaps)
        || g_hash_table_size(status->resets) != g_hash_table_size(next->resets)
        || g_hash_table_size(status->services) != g_hash_table_size(next->services))
        return false;
    /* All of them are compared: the order does not matter. */
    g_hash_table_iter_init(&iter, status->nodes);
    while (g_hash_table_iter_next(&iter, &key, &value)) {
        if (!g_hash_table_lookup_extended(next->nodes, key, NULL, &other) || other != value)
            return false;
    }
    g_hash_table_iter_init(&iter, status->requests);
    while (g_hash_table_iter_next(&iter, &key, NULL)) {
        if (!g_hash_table_contains(next->requests, key))
            return false;
    }
    g_hash_table_iter_init(&iter, status->resets);
    while (g_hash_table_iter_next(&iter, &key, &value)) {
        if (g_hash_table_lookup(next->resets, key) != value)
            return false;
    }
    g_hash_table_iter_init(&iter, status->flaps);
    while (g_hash_table_iter_next(&iter, &key, &value)) {
        other = g_hash_table_lookup(next->flaps, key);
        if (other == NULL || memcmp(value, other, sizeof(HaFlaps)) != 0)
            return false;
    }
    g_hash_table_iter_init(&iter, status->services);
    while (g_hash_table_iter_next(&iter, &key, &value)) {
        other = g_hash_table_lookup(next->services, key);
        if (other == NULL || !services_equal(value, other))
            return false;
    }
    return true;
}

static void
tell(HaEnv *env, GPtrArray *events)
{
    for (guint i = 0; i < events->len; i++)
        env->emit(env, events->pdata[i]);
}

static void
add_status(HaRound *round)
{
    HaChange *change = ha_commit_add(round->commit, HA_CHANGE_STATUS, NULL);

    change->text = round->crm->predicts ? NULL : ha_status_text(round->status);
    change->version = round->world->status_version;
}

/* Only its requested states are committed. */
static void
void_round(HaRound *round)
{
    crm_power_decided(round->crm, HA_REFUSED);
    g_ptr_array_set_size(round->events, 0);
    ha_status_free(round->status);
    round->status = ha_status_copy(round->world->status);
}

/* The status goes first, so that whoever loses a race finds out by it. @news: it says something
 * that the one on record does not. */
static void
commit_round(HaRound *round, bool news)
{
    Crm *crm = round->crm;
    HaEnv *env = round->env;
    g_autoptr(GError) error = NULL;

    if (round->stopped)
        g_ptr_array_set_size(round->commit->changes, 0);
    if (commit_parts_end_round(&crm->parts, round->commit))
        void_round(round);
    else if (!round->stopped && (news || round->commit->changes->len > 0))
        add_status(round);

    HaOutcome outcome = HA_DONE;
    if (round->commit->changes->len > 0) {
        round->commit->id = ++crm->commit_id;
        round->commit->events = round->events;
        round->commit->status = round->status;
        outcome = env->commit(env, round->commit, &error);
    }
    crm_note_progress(crm, env,
                      outcome == HA_DONE || g_error_matches(error, Q_ERROR, Q_ERROR_CONFLICT));
    if (outcome != HA_PENDING) {
        crm_power_decided(crm, outcome);
        commit_parts_note_outcome(&crm->parts, env, error);
    }
    if (outcome == HA_REFUSED) {
        ha_emit(env, ha_event_new(HA_EVENT_CFS_ERROR, HA_F_OP, "manage", HA_F_TEXT, error->message,
                                  HA_F_END));
        return;
    }
    crm->next = g_steal_pointer(&round->status);
    crm->events = g_ptr_array_ref(round->events);
    crm->commit_pending = outcome == HA_PENDING;
    if (outcome == HA_DONE) {
        tell(env, crm->events);
        ha_status_free(crm->status);
        crm->status = g_steal_pointer(&crm->next);
        forget_commit(crm);
    }
}

/* Whether this round counts for those who count rounds. */
static bool
round_counts(Crm *crm, HaEnv *env)
{
    HaTime now = env->now(env);

    if (crm->has_counted && ha_elapsed_ms(crm->counted, now) < env->timing->round_ms)
        return false;
    crm->counted = now;
    crm->has_counted = true;
    return true;
}

/* The last round found nothing to do on this very snapshot, and asked nobody for anything. A round
 * visits every service, so a settled cluster gets fewer of them. Any change starts one at once. */
static bool
nothing_new(const Crm *crm, HaEnv *env, const HaWorld *world)
{
    enum { SETTLED_ROUND_MS = 10000 };
    bool rests = crm->settled && crm->resign.stuck_ms == 0;

    return world->version != 0 && world->version == crm->quiet_version && crm->has_counted
           && ha_elapsed_ms(crm->counted, env->now(env))
                  < (rests ? SETTLED_ROUND_MS : env->timing->round_ms);
}

static void
manage(Crm *crm, HaEnv *env, const HaWorld *world)
{
    const HaStatus *base = world->status;
    HaRound round;

    round_begin(&round, crm, env, world, base);
    commit_parts_begin_round(&crm->parts, round.now_ms);
    round.counts = round_counts(crm, env);
    g_free(round.status->master_node);
    round.status->master_node = g_strdup(env->node);
    round_run(&round);
    if (env->checks_all)
        ha_assert_no_violation(round_find_violation(&round));
    bool fully_disarmed = round.fully_disarmed;
    bool waits = round.power_runs || g_hash_table_size(round.lost) > 0;
    bool news = !says_the_same(base, round.status);
    if (news)
        round.status->timestamp_s = world->wall_s;
    crm->settled = !news && round_is_settled(&round);
    commit_round(&round, news);
    crm->quiet_version = waits || round.commit->changes->len > 0 ? 0 : world->version;
    if (crm->parts.has_deferred && round.commit->changes->len == 0) {
        crm->quiet_version = 0;
        crm->wake_ms = round.now_ms;
    }

    round_end(&round);

    if (fully_disarmed && !crm->disarmed) {
        ha_emit(env, ha_event_new(HA_EVENT_DISARM_WATCHDOG_RELEASED, HA_F_END));
        crm->disarmed = true;
    } else if (!fully_disarmed && crm->disarmed) {
        ha_emit(env, ha_event_new(HA_EVENT_REARMING, HA_F_END));
        crm->disarmed = false;
    }
}

static void
work_as_master(Crm *crm, HaEnv *env, const HaWorld *world)
{
    if (crm->shutdown_requested) {
        ha_emit(env, ha_event_new(HA_EVENT_MANAGER_LOCK_RELEASED, HA_F_END));
        env->lease_release(env, HA_MANAGER_LEASE, crm->lease.generation);
        crm->left = true;
    } else if (world->error != NULL) {
        ha_emit(env, ha_event_new(HA_EVENT_CFS_ERROR, HA_F_OP, "manage", HA_F_TEXT, world->error,
                                  HA_F_END));
    } else if (!world->quorate) {
        crm_note_progress(crm, env, false);
        crm->quiet_version = 0;
    } else if (!nothing_new(crm, env, world)) {
        manage(crm, env, world);
    }
}

static void
work(Crm *crm, HaEnv *env, const HaWorld *world)
{
    if (crm->state == CRM_MASTER) {
        work_as_master(crm, env, world);
        return;
    }
    if (crm->shutdown_requested)
        crm->left = true;
    else if (crm->state == CRM_LOST_MANAGER_LOCK)
        set_state(crm, env, CRM_WAIT_FOR_QUORUM);
}

static void
resign_if_unable(Crm *crm, HaEnv *env, const HaWorld *world)
{
    const char *why = crm_must_resign(crm, env, world);

    if (why == NULL)
        return;
    g_autofree char *text = g_strdup_printf("%s gives up the role of master: %s", env->node, why);
    ha_emit(env, ha_event_new(HA_EVENT_REPORT, HA_F_TEXT, text, HA_F_END));
    drop_lease(crm, env);
    set_state(crm, env, CRM_WAIT_FOR_QUORUM);
}

static void
step(Crm *crm, HaEnv *env)
{
    int64_t now_ms = env->now(env).boot_ms;
    const HaWorld *world = env->read(env);

    if (crm->left)
        return;
    crm->wake_ms = now_ms + MIN(env->timing->round_ms, env->timing->renew_ms);
    if (crm->state == CRM_MASTER)
        resign_if_unable(crm, env, world);
    crm_note_stalls(crm, env, world);
    if (crm->state != CRM_MASTER)
        crm_power_notice(crm, env, world);
    if (crm->commit_pending) {
        /* Renews and watches its lease, decides nothing before the outcome is known. */
        if (crm->state == CRM_MASTER && !hold(crm, env))
            set_state(crm, env, CRM_LOST_MANAGER_LOCK);
        /* A4: the outcome needs Corosync, whose restart may be waiting for this exit. */
        crm->left = crm->shutdown_requested && !world->quorate;
        return;
    }
    transition(crm, env, world);
    work(crm, env, world);
}

void
crm_step(Crm *crm, HaEnv *env)
{
    step(crm, env);
    ha_assert_no_violation(crm_find_violation(crm));
}

void
crm_committed(Crm *crm, HaEnv *env, uint64_t id, const GError *error)
{
    if (!crm->commit_pending || id != crm->commit_id)
        return; /* of a lease that is over */
    crm_note_progress(crm, env, error == NULL || g_error_matches(error, Q_ERROR, Q_ERROR_CONFLICT));
    crm_power_decided(crm, error == NULL                                      ? HA_DONE
                           : g_error_matches(error, Q_ERROR, Q_ERROR_UNKNOWN) ? HA_PENDING
                                                                              : HA_REFUSED);
    commit_parts_note_outcome(&crm->parts, env, error);
    if (error == NULL) {
        tell(env, crm->events);
        ha_status_free(crm->status);
        crm->status = g_steal_pointer(&crm->next);
    } else if (!g_error_matches(error, Q_ERROR, Q_ERROR_CONFLICT)) {
        ha_emit(env, ha_event_new(HA_EVENT_CFS_ERROR, HA_F_OP, "manage", HA_F_TEXT, error->message,
                                  HA_F_END));
    }
    /*
     * On a conflict somebody was faster, and the next round decides anew on what is there. The same
     * holds for an unknown outcome: the next commit is conditioned on the version that this one
     * would replace, so at most one of them takes effect.
     */
    forget_commit(crm);
    crm_step(crm, env);
}
