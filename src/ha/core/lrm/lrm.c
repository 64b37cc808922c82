#include "ha/core/lrm/lrm_priv.h"
#include <string.h>
#include "ha/core/lrm/lrm_invariants.h"

/* The states of the local manager (docs/internals/ha.md), and what each of them does. */

static const char *const state_names[] = { "wait_for_agent_lock", "active", "lost_agent_lock",
                                           "maintenance" };

static void
report(HaEnv *env, const char *text)
{
    ha_emit(env, ha_event_new(HA_EVENT_REPORT, HA_F_TEXT, text, HA_F_END));
}

Lrm *
lrm_new(HaEnv *env, LeaseLoop *loop)
{
    Lrm *lrm = g_new0(Lrm, 1);

    lrm->workers = g_ptr_array_new_with_free_func(worker_free);
    lrm->attempts = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, lrm_attempts_free);
    lrm->failed_turns = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    lrm->failed_stops = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    lrm->killed = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    lrm->known_down = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    lrm->resets =
        g_hash_table_new_full(g_str_hash, g_str_equal, g_free, (GDestroyNotify)g_array_unref);
    lrm->up_since = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    lrm->gate_jobs = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    lrm->status = ha_lrm_status_new();
    lrm->lease_name = ha_agent_lease(env->node);
    lrm->loop = loop;
    lrm->dirty = true;
    ha_emit(env, ha_event_new(HA_EVENT_LRM_STATUS, HA_F_FROM, "startup", HA_F_TO,
                              state_names[lrm->state], HA_F_END));
    return lrm;
}

void
lrm_free(Lrm *lrm)
{
    if (lrm == NULL)
        return;
    ha_status_free(lrm->view);
    g_ptr_array_unref(lrm->workers);
    g_hash_table_unref(lrm->attempts);
    g_hash_table_unref(lrm->failed_turns);
    g_hash_table_unref(lrm->failed_stops);
    g_hash_table_unref(lrm->killed);
    g_hash_table_unref(lrm->known_down);
    g_hash_table_unref(lrm->resets);
    g_hash_table_unref(lrm->up_since);
    g_hash_table_unref(lrm->gate_jobs);
    ha_lrm_status_free(lrm->status);
    g_clear_pointer(&lrm->suspended, g_ptr_array_unref);
    g_clear_pointer(&lrm->poweroffs.sids, g_ptr_array_unref);
    g_free(lrm->lease_name);
    g_free(lrm);
}

int64_t
lrm_wake_ms(const Lrm *lrm)
{
    return lrm->wake_ms;
}

bool
lrm_left(const Lrm *lrm)
{
    return lrm->left;
}

const char *
lrm_state(const Lrm *lrm)
{
    return state_names[lrm->state];
}

HaMode
lrm_mode(const Lrm *lrm)
{
    return lrm->mode;
}

HaGeneration
lrm_generation(const Lrm *lrm)
{
    return lrm->has_lease ? lrm->lease.generation : (HaGeneration){ 0, 0 };
}

HaTime
lrm_deadline(const Lrm *lrm)
{
    return lrm->lease.deadline;
}

void
lrm_set_state(Lrm *lrm, HaEnv *env, LrmState state)
{
    ha_emit(env, ha_event_new(HA_EVENT_LRM_STATUS, HA_F_FROM, state_names[lrm->state], HA_F_TO,
                              state_names[state], HA_F_END));
    lrm->state = state;
    lrm->released = false;
    lrm->idle_rounds = 0;
    lrm->dirty = true;
}

static void
set_mode(Lrm *lrm, HaMode mode)
{
    lrm->dirty = lrm->dirty || lrm->mode != mode;
    lrm->mode = mode;
}

/* ------------------------------------------------------------------ status file and view */

bool
lrm_same_set(GHashTable *a, GHashTable *b)
{
    GHashTableIter iter;
    gpointer key;

    if (a == NULL || b == NULL)
        return a == b;
    if (g_hash_table_size(a) != g_hash_table_size(b))
        return false;
    g_hash_table_iter_init(&iter, a); /* all of them: in any order */
    while (g_hash_table_iter_next(&iter, &key, NULL)) {
        if (!g_hash_table_contains(b, key))
            return false;
    }
    return true;
}

/*
 * Whether the committed status says what ours does. A write whose outcome was unknown may come
 * after a newer one (S14), so what was written once is looked at again.
 */
static bool
is_on_file(const Lrm *lrm, HaEnv *env, const HaWorld *world)
{
    const HaLrmStatus *filed = g_hash_table_lookup(world->lrm, env->node);
    GHashTableIter iter;
    gpointer uid, value;

    if (filed == NULL || filed->mode != lrm->mode || !lrm_same_set(filed->ready, lrm->status->ready)
        || !filed->reports_shutdown || filed->host_goes_down != lrm_host_goes_down(lrm)
        || !ha_lrm_waits_equal(filed->waits, lrm->status->waits)
        || g_strcmp0(filed->state, state_names[lrm->state]) != 0
        || g_hash_table_size(filed->results) != g_hash_table_size(lrm->status->results))
        return false;
    g_hash_table_iter_init(&iter, lrm->status->results); /* all of them: in any order */
    while (g_hash_table_iter_next(&iter, &uid, &value)) {
        const HaResult *ours = value, *theirs = g_hash_table_lookup(filed->results, uid);
        if (theirs == NULL || theirs->rc != ours->rc || theirs->state != ours->state)
            return false;
    }
    return true;
}

static void
write_status(Lrm *lrm, HaEnv *env, const HaWorld *world)
{
    g_autoptr(GError) error = NULL;

    if (!world->quorate)
        return;
    if (world->error == NULL)
        lrm_update_waits(lrm, env, world);
    /* Gone with the tree that it was written to: this node has joined another cluster since. */
    if (world->error == NULL && !g_hash_table_contains(world->lrm, env->node))
        lrm->dirty = true;
    if (lrm->status_commit != 0 || world->error != NULL
        || (!lrm->dirty && is_on_file(lrm, env, world)))
        return;
    g_free(lrm->status->state);
    lrm->status->state = g_strdup(state_names[lrm->state]);
    lrm->status->mode = lrm->mode;
    lrm->status->host_goes_down = lrm_host_goes_down(lrm);
    lrm->status->reports_shutdown = true;
    lrm->status->timestamp_s = world->wall_s;

    g_autoptr(HaCommit) commit = ha_commit_new(NULL, (HaGeneration){ 0, 0 });
    HaChange *change = ha_commit_add(commit, HA_CHANGE_LRM_STATUS, NULL);
    commit->id = ++lrm->commits;
    change->node = g_strdup(env->node);
    change->text = ha_lrm_status_text(lrm->status);
    HaOutcome outcome = env->commit(env, commit, &error);
    if (outcome == HA_REFUSED) {
        ha_emit(env, ha_event_new(HA_EVENT_CFS_ERROR, HA_F_OP, "write-lrm-status", HA_F_TEXT,
                                  error->message, HA_F_END));
        return;
    }
    if (outcome == HA_PENDING)
        lrm->status_commit = commit->id;
    lrm->dirty = false;
}

/* HA is switched off by now; what had to be done before that is done. */
static bool
is_suspended(const Lrm *lrm)
{
    return lrm->view->disarm_mode != NULL && g_strcmp0(lrm->view->disarm_state, "deferred") != 0;
}

/* What the master wants of this node. Returns: false: it cannot be read; the old view stays. */
static bool
refresh_view(Lrm *lrm, HaEnv *env, const HaWorld *world)
{
    if (world->error != NULL)
        return false;
    if (lrm->view == NULL || lrm->view_version != world->status_version) {
        ha_status_free(lrm->view);
        lrm->view = ha_status_copy(world->status);
        lrm->view_version = world->status_version;
    }
    /* Nobody moves guests off a node while HA is switched off: it lets go of them where they are.
     */
    bool lets_go = is_suspended(lrm);
    if (lrm->shutdown_requested && !(lets_go && lrm->mode == HA_MODE_MAINTENANCE))
        return true;
    if (!lets_go && g_hash_table_contains(lrm->view->requests, env->node))
        set_mode(lrm, HA_MODE_MAINTENANCE);
    else if (is_suspended(lrm))
        set_mode(lrm, HA_MODE_DISARM);
    else if (lrm->mode == HA_MODE_MAINTENANCE || lrm->mode == HA_MODE_DISARM)
        set_mode(lrm, HA_MODE_ACTIVE);
    return true;
}

static bool
is_at(const HaService *service, const char *node)
{
    return g_strcmp0(service->node, node) == 0;
}

/* G8: such a recovery may be held for long, and must not delay a shutdown. */
static bool
awaits_other_disks(const HaWorld *world, const HaService *service)
{
    const HaConfig *config = service->state == HA_STATE_RECOVERY && world->error == NULL
                                 ? ha_world_config(world, service->sid)
                                 : NULL;

    return config != NULL && config->disks.fault != NULL && config->run == NULL;
}

static int
count_active(Lrm *lrm, HaEnv *env, const HaWorld *world)
{
    GHashTableIter iter;
    gpointer value;
    int count = 0;

    if (lrm->view == NULL)
        return 0;
    g_hash_table_iter_init(&iter, lrm->view->services); /* counting: in any order */
    while (g_hash_table_iter_next(&iter, NULL, &value)) {
        const HaService *service = value;
        if ((is_at(service, env->node) || g_strcmp0(service->target, env->node) == 0)
            && service->state != HA_STATE_STOPPED && service->state != HA_STATE_FREEZE
            && service->state != HA_STATE_ERROR && service->state != HA_STATE_REQUEST_START
            && !awaits_other_disks(world, service))
            count++;
    }
    return count;
}

static bool
has_any_service(Lrm *lrm, HaEnv *env)
{
    GHashTableIter iter;
    gpointer value;

    if (lrm->view == NULL)
        return false;
    g_hash_table_iter_init(&iter, lrm->view->services); /* any: the order does not matter */
    while (g_hash_table_iter_next(&iter, NULL, &value)) {
        if (is_at(value, env->node))
            return true;
    }
    return false;
}

/* Where a guest goes to, the lease that it comes under is kept until it is there: its disks may be
 * on their way for long before anything of it is seen here. */
static bool
awaits_guest(Lrm *lrm, HaEnv *env)
{
    GHashTableIter iter;
    gpointer value;

    if (lrm->view == NULL)
        return false;
    g_hash_table_iter_init(&iter, lrm->view->services); /* any: the order does not matter */
    while (g_hash_table_iter_next(&iter, NULL, &value)) {
        const HaService *service = value;
        if (g_strcmp0(service->target, env->node) == 0
            && (service->state == HA_STATE_MIGRATE || service->state == HA_STATE_RELOCATE))
            return true;
    }
    return false;
}

/*
 * One that was taken over from the local manager before us is given back from the active state; who
 * is about to leave takes none, and arms no device that nobody would close.
 */
static bool
needs_lease(Lrm *lrm, HaEnv *env, const HaWorld *world)
{
    if (lrm->has_lease || lrm->shutdown_requested)
        return lrm->has_lease;
    return lrm->mode != HA_MODE_DISARM && count_active(lrm, env, world) > 0
           && !ha_status_awaits_fencing(lrm->view, env->node);
}

/* ------------------------------------------------------------------ transitions */

/* What has begun is brought to its end; what waits is dropped: the master has frozen it. */
static bool
is_disarming(Lrm *lrm, HaEnv *env, const HaWorld *world)
{
    for (guint i = lrm->workers->len; i-- > 0;) {
        if (((Worker *)lrm->workers->pdata[i])->job_id == 0)
            g_ptr_array_remove_index(lrm->workers, i);
    }
    return lrm_run_workers(lrm, env, world);
}

static void
from_active(Lrm *lrm, HaEnv *env, const HaWorld *world)
{
    if (!lrm->released && !lrm_hold(lrm, env, world)) {
        lrm_set_state(lrm, env, LRM_LOST_AGENT_LOCK);
    } else if (lrm->released && lrm->mode == HA_MODE_ACTIVE
               && (has_any_service(lrm, env) || awaits_guest(lrm, env))) {
        lrm_set_state(lrm, env, LRM_WAIT_FOR_AGENT_LOCK); /* it changed its mind meanwhile */
    } else if (lrm->mode == HA_MODE_MAINTENANCE) {
        lrm_set_state(lrm, env, LRM_MAINTENANCE);
    } else if (lrm->mode == HA_MODE_DISARM && !is_disarming(lrm, env, world)) {
        if (!lrm_release(lrm, env, world))
            return;
        ha_emit(env, ha_event_new(HA_EVENT_LRM_DISARMED, HA_F_MAINTENANCE, 0, HA_F_END));
        lrm_set_state(lrm, env, LRM_WAIT_FOR_AGENT_LOCK);
    } else if (has_any_service(lrm, env) || awaits_guest(lrm, env)
               || lrm_run_workers(lrm, env, world)) {
        lrm->idle_rounds = 0;
    } else {
        lrm->idle_rounds += lrm->counts;
        if (lrm->idle_rounds <= env->timing->lrm_idle_rounds || !lrm_release(lrm, env, world))
            return;
        ha_emit(env, ha_event_new(HA_EVENT_LRM_IDLE, HA_F_ROUNDS, env->timing->lrm_idle_rounds,
                                  HA_F_END));
        lrm->idle_rounds = 0;
        lrm_set_state(lrm, env, LRM_WAIT_FOR_AGENT_LOCK);
    }
}

static void
from_maintenance(Lrm *lrm, HaEnv *env, const HaWorld *world)
{
    bool disarms = lrm->mode == HA_MODE_DISARM;
    int active = disarms ? 0 : count_active(lrm, env, world);
    bool busy = disarms ? is_disarming(lrm, env, world) : lrm->workers->len > 0;

    if (lrm->mode == HA_MODE_DISARM && active == 0 && !busy) {
        if (!lrm_release(lrm, env, world))
            return;
        ha_emit(env, ha_event_new(HA_EVENT_LRM_DISARMED, HA_F_MAINTENANCE, 1, HA_F_END));
        lrm_set_state(lrm, env, LRM_WAIT_FOR_AGENT_LOCK);
    } else if ((active > 0 || busy) && !lrm_hold(lrm, env, world)) {
        if (lrm->ending)
            lrm_set_state(lrm, env, LRM_LOST_AGENT_LOCK);
    } else if (lrm->mode != HA_MODE_MAINTENANCE) {
        if (lrm_hold(lrm, env, world))
            lrm_set_state(lrm, env, LRM_ACTIVE);
        else if (lrm->ending)
            lrm_set_state(lrm, env, LRM_LOST_AGENT_LOCK);
    }
}

static void
transition(Lrm *lrm, HaEnv *env, const HaWorld *world)
{
    switch (lrm->state) {
    case LRM_WAIT_FOR_AGENT_LOCK:
        if (needs_lease(lrm, env, world) && world->quorate && lrm_hold(lrm, env, world))
            lrm_set_state(lrm, env, LRM_ACTIVE);
        break;
    case LRM_LOST_AGENT_LOCK:
        /* Nobody gives a lease back while HA is disarmed; without one there is nothing to lose. */
        if (lrm->mode == HA_MODE_DISARM && !lrm->has_lease && !lrm->ending)
            lrm_set_state(lrm, env, LRM_WAIT_FOR_AGENT_LOCK);
        else if (world->quorate && lrm_hold(lrm, env, world))
            lrm_set_state(lrm, env, LRM_ACTIVE);
        break;
    case LRM_ACTIVE:
        from_active(lrm, env, world);
        break;
    case LRM_MAINTENANCE:
        from_maintenance(lrm, env, world);
        break;
    }
}

/* ------------------------------------------------------------------ work */

/* While it restarts, the master freezes its services; not so once HA is being disarmed, when it
 * does nothing for them any more. */
static bool
waits_for_freeze(Lrm *lrm, HaEnv *env, const HaWorld *world)
{
    enum { HOST_PATIENCE_MS = 30 * 1000 }; /* A6: there may be no master */

    if (lrm_host_goes_down(lrm)
        && ha_elapsed_ms(lrm->told_to_leave, env->now(env)) >= HOST_PATIENCE_MS)
        return false;
    return !is_suspended(lrm) && count_active(lrm, env, world) > 0
           && !lrm_stops_waiting_for_master(lrm, env, world);
}

static void
leave_active(Lrm *lrm, HaEnv *env, const HaWorld *world)
{
    /* What a local end has interrupted is taken up again; services that run are frozen instead. */
    if (lrm->mode == HA_MODE_RESTART)
        lrm_queue_services(lrm, env, world);
    bool busy = lrm_run_workers(lrm, env, world);

    if (lrm->mode == HA_MODE_RESTART) {
        if (waits_for_freeze(lrm, env, world) || busy || !lrm_release(lrm, env, world))
            return;
        lrm->left = lrm_may_leave(lrm, env, world);
    } else if (!busy) {
        /* A guest that did not stop keeps the watchdog armed: the reset ends it. */
        if (!lrm->stop_failed && !lrm_release(lrm, env, world))
            return;
        lrm->left = lrm->stop_failed || lrm_may_leave(lrm, env, world);
    }
}

/* Nothing is left to do on this very snapshot; looked at anew each round all the same. */
static bool
nothing_new(const Lrm *lrm, const HaWorld *world)
{
    return world->version != 0 && world->version == lrm->quiet_version && !lrm->counts
           && !lrm->dirty && !lrm->shutdown_requested
           && (world->local->sick == NULL || g_hash_table_size(world->local->sick) == 0);
}

/* The same, and it has its lease and services for it: all that is left to do is to renew that. */
static bool
only_renews(const Lrm *lrm, const HaWorld *world)
{
    return lrm->state == LRM_ACTIVE && lrm->mode == HA_MODE_ACTIVE && lrm->has_lease && lrm->kept
           && !lrm->closing && !lrm->released && lrm->idle_rounds == 0 && nothing_new(lrm, world);
}

static void
note_quiet(Lrm *lrm, const HaWorld *world)
{
    bool quiet = lrm->workers->len == 0 && !lrm->dirty && lrm->status_commit == 0
                 && lrm->records_commit == 0 && g_hash_table_size(lrm->gate_jobs) == 0
                 && lrm->suspended == NULL;
    lrm->quiet_version = quiet ? world->version : 0;
}

static void
work_active(Lrm *lrm, HaEnv *env, const HaWorld *world)
{
    if (nothing_new(lrm, world))
        return;
    if (!refresh_view(lrm, env, world)) {
        /* nothing new to carry out */
    } else if (lrm->shutdown_requested && lrm->mode != HA_MODE_MAINTENANCE) {
        /* One that moves its services away first goes on to do that. */
        leave_active(lrm, env, world);
    } else if (lrm->mode != HA_MODE_DISARM) {
        lrm_queue_services(lrm, env, world);
        lrm_check_health(lrm, env, world);
        lrm_run_workers(lrm, env, world);
        lrm_keep_records(lrm, env, world);
    }
    write_status(lrm, env, world);
    note_quiet(lrm, world);
}

static void
work_lost(Lrm *lrm, HaEnv *env, const HaWorld *world)
{
    write_status(lrm, env, world);
    if (!lrm->shutdown_requested || lrm->ending)
        return;
    /* the local end is proven: nothing of ours runs any more, and nobody has to wait */
    lrm->left = lrm_release(lrm, env, world) && lrm_may_leave(lrm, env, world);
}

/* A6: a host that goes down migrates what it can, and then stops the rest. */
static bool
stops_remaining_vms(Lrm *lrm, HaEnv *env, const HaWorld *world)
{
    bool is_alone = lrm_has_nowhere_to_go(lrm, env, world);

    if (!lrm_evacuation_has_stalled(lrm, env, world) && (!is_alone || lrm_has_jobs(lrm)))
        return false;
    report(env, is_alone ? "no remaining node can take this node's services: stopping them"
                         : "the remaining VMs cannot migrate: stopping them for the shutdown");
    lrm_queue_stops(lrm, env);
    set_mode(lrm,
             is_alone && lrm->shutdown == HA_SHUTDOWN_REBOOT ? HA_MODE_RESTART : HA_MODE_SHUTDOWN);
    return true;
}

static void
work_maintenance(Lrm *lrm, HaEnv *env, const HaWorld *world)
{
    /* Its lease was taken for the time after: given back here, it would be taken on and on. */
    bool is_over = lrm->mode == HA_MODE_ACTIVE;

    if (refresh_view(lrm, env, world)) {
        if (lrm->mode == HA_MODE_DISARM) {
            write_status(lrm, env, world); /* it is letting go of them */
            return;
        }
        bool lets_go = !is_over && count_active(lrm, env, world) == 0 && lrm->workers->len == 0;
        if (!lets_go && stops_remaining_vms(lrm, env, world)) {
            write_status(lrm, env, world);
            return;
        }
        if (lets_go && lrm_release(lrm, env, world) && lrm->shutdown_requested
            && lrm_may_leave(lrm, env, world)) {
            write_status(lrm, env, world);
            lrm->left = true;
            return;
        }
        lrm_queue_services(lrm, env, world);
        lrm_check_health(lrm, env, world);
        lrm_run_workers(lrm, env, world);
        if (!lets_go) /* else what runs on here in state error would be guarded again */
            lrm_keep_records(lrm, env, world);
    }
    write_status(lrm, env, world);
}

/* A device that was armed for a lease, and then HA was disarmed before that was taken. */
static void
close_unused(Lrm *lrm, HaEnv *env, const HaLocal *local)
{
    if (lrm->mode == HA_MODE_DISARM && !lrm->has_lease && !lrm->ending && local->watchdog_open
        && ha_generation_none(local->owner))
        env->guard(env, HA_GUARD_CLOSE, (HaGeneration){ 0, 0 }, (HaTime){ 0, 0 });
}

static void
work(Lrm *lrm, HaEnv *env, const HaWorld *world)
{
    switch (lrm->state) {
    case LRM_WAIT_FOR_AGENT_LOCK:
        close_unused(lrm, env, world->local);
        if (lrm->shutdown_requested && !lrm->has_lease && lrm->lease.suspended == 0
            && lrm_may_leave(lrm, env, world))
            lrm->left = true;
        else
            write_status(lrm, env, world);
        break;
    case LRM_ACTIVE:
        work_active(lrm, env, world);
        break;
    case LRM_LOST_AGENT_LOCK:
        work_lost(lrm, env, world);
        break;
    case LRM_MAINTENANCE:
        work_maintenance(lrm, env, world);
        break;
    }
}

/* ------------------------------------------------------------------ a step */

static bool
count_round(Lrm *lrm, HaEnv *env)
{
    HaTime now = env->now(env);

    if (lrm->has_counted && ha_elapsed_ms(lrm->counted, now) < env->timing->round_ms)
        return false;
    lrm->counted = now;
    lrm->has_counted = true;
    return true;
}

/* A6: nothing restarts cfsd on a host that goes down. Without a lease, nothing is left to hand
 * over. */
static bool
leaves_without_cfsd(const Lrm *lrm, const HaWorld *world)
{
    return lrm_host_goes_down(lrm) && world->error != NULL && !lrm->has_lease && !lrm->ending
           && lrm->lease.suspended == 0 && ha_generation_none(world->local->owner);
}

static void
step(Lrm *lrm, HaEnv *env)
{
    const HaWorld *world = env->read(env);

    if (lrm->left)
        return;
    lrm->wake_ms = env->now(env).boot_ms + MIN(env->timing->round_ms, env->timing->renew_ms);
    lrm->counts = count_round(lrm, env);
    lrm_keep(lrm, env, world);
    lrm_escalate(lrm, env, world);
    if ((lrm->ending || lrm->lost) && (lrm->state == LRM_ACTIVE || lrm->state == LRM_MAINTENANCE))
        lrm_set_state(lrm, env, LRM_LOST_AGENT_LOCK);
    lrm->lost = false;
    lrm_note_ready(lrm, world);
    lrm_mark_shutdown(lrm, env, world);
    lrm_abort_arrivals(lrm, env, world);
    lrm_follow_poweroffs(lrm, env, world);
    if (lrm_resume(lrm, env, world)) {
        refresh_view(lrm, env, world);
        write_status(lrm, env, world);
        return;
    }
    if (lrm_leaves_suspended(lrm) || lrm_exits_at_once(lrm, env, world)) {
        lrm->left = true;
        return;
    }
    if (only_renews(lrm, world))
        return;
    refresh_view(lrm, env, world);
    lrm_note_up(lrm, env, world);
    if (lrm->closing && !lrm_release(lrm, env, world))
        return; /* begun for whatever reason, it is brought to its end */
    transition(lrm, env, world);
    work(lrm, env, world);
    lrm->left = lrm->left || leaves_without_cfsd(lrm, world);
    if (lrm->left && lrm->has_lease) /* a VM did not stop: the watchdog has to reset this host */
        lrm_follow_lease(lrm, lease_loop_abandon(lrm->loop));
}

void
lrm_step(Lrm *lrm, HaEnv *env)
{
    step(lrm, env);
    ha_assert_no_violation(lrm_find_violation(lrm, env->checks_all));
}

enum { FIRST_WRITES = 10 };

void
lrm_committed(Lrm *lrm, HaEnv *env, uint64_t id, const GError *error)
{
    if (id == lrm->resume_commit) {
        lrm->resume_commit = 0;
    } else if (id == lrm->poweroffs.commit) {
        lrm_poweroffs_committed(lrm, error);
    } else if (id == lrm->marks_commit) {
        lrm->marks_commit = 0;
        lrm->marks_refused = error != NULL;
    } else if (id == lrm->records_commit) {
        /* Whatever came of it: the snapshot tells, and what is missing is asked for again. */
        lrm->records_commit = 0;
    } else if (id == lrm->status_commit) {
        lrm->status_commit = 0;
        if (error != NULL) {
            lrm->dirty = true;
            /* Without quorum this would be said each second; it is no news then. */
            /* On a new node, the first writes can come before apid has made its directory. */
            if (!g_error_matches(error, Q_ERROR, Q_ERROR_NO_QUORUM)
                && !(id <= FIRST_WRITES && g_error_matches(error, Q_ERROR, Q_ERROR_NOT_FOUND)))
                ha_emit(env, ha_event_new(HA_EVENT_CFS_ERROR, HA_F_OP, "write-lrm-status",
                                          HA_F_TEXT, error->message, HA_F_END));
        }
    }
    lrm_step(lrm, env);
}

/* ------------------------------------------------------------------ shutdown */

static void
plan_shutdown(Lrm *lrm, HaEnv *env, const HaWorld *world)
{
    const char *policy =
        world->datacenter != NULL ? world->datacenter->shutdown_policy : "conditional";
    bool reboot = lrm->shutdown == HA_SHUTDOWN_REBOOT;
    bool migrate = g_str_equal(policy, "migrate");
    bool freeze =
        g_str_equal(policy, "freeze") || (reboot && !migrate && !g_str_equal(policy, "failover"));
    const char *kind = reboot ? "reboot" : "shutdown", *plan, *ignored = NULL;

    ha_emit(env, ha_event_new(HA_EVENT_SHUTDOWN_REQUESTED, HA_F_POLICY, policy, HA_F_END));
    /* In maintenance, stops_remaining_vms() comes after the migrations. */
    if (!migrate && (lrm->mode != HA_MODE_MAINTENANCE || count_active(lrm, env, world) == 0))
        lrm_queue_stops(lrm, env);
    if (lrm->mode == HA_MODE_MAINTENANCE) {
        plan = "keep-maintenance";
        ignored = policy;
    } else if (migrate) {
        plan = "maintenance";
        set_mode(lrm, HA_MODE_MAINTENANCE);
    } else if (freeze) {
        plan = "stop-and-freeze";
        set_mode(lrm, HA_MODE_RESTART);
    } else {
        plan = "stop";
        kind = "shutdown";
        set_mode(lrm, HA_MODE_SHUTDOWN);
    }
    ha_emit(env, ha_event_new(HA_EVENT_SHUTDOWN_PLAN, HA_F_KIND, kind, HA_F_IGNORED, ignored,
                              HA_F_PLAN, plan, HA_F_END));
}

void
lrm_shutdown(Lrm *lrm, HaEnv *env, HaShutdown kind)
{
    if (lrm->shutdown_requested)
        return;
    const HaWorld *world = env->read(env);
    lrm->shutdown_requested = true;
    lrm->shutdown = kind;
    lrm->told_to_leave = lrm->evacuation_seen = lrm->migration_expected = env->now(env);
    if (kind != HA_SHUTDOWN_DAEMON) {
        plan_shutdown(lrm, env, world);
    } else if (lrm->mode != HA_MODE_MAINTENANCE || count_active(lrm, env, world) > 0) {
        ha_emit(env, ha_event_new(HA_EVENT_SHUTDOWN_PLAN, HA_F_KIND, "restart", HA_F_PLAN, "freeze",
                                  HA_F_END));
        set_mode(lrm, HA_MODE_RESTART);
    }
    write_status(lrm, env, world);
}
