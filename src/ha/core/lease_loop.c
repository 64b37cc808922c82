#include "ha/core/lease_loop.h"

enum { IDLE_STEP_MS = 1000 };

struct LeaseLoop {
    HaEnv *env;
    LeaseLockFunc lock;
    char *name;
    LeaseState state;
    HaTime renewed;    /* when a renewal was last requested */
    HaTime checked_in; /* when the main loop last called */
};

static void
set_locked(LeaseLoop *loop, bool locked)
{
    if (loop->lock != NULL)
        loop->lock(loop->env, locked);
}

static void
emit(LeaseLoop *loop, HaEvent *event)
{
    loop->env->emit(loop->env, event);
    ha_event_free(event);
}

static void
emit_generation(LeaseLoop *loop, HaEventKind kind)
{
    g_autofree char *text = ha_generation_text(loop->state.generation);

    emit(loop, ha_event_new(kind, HA_F_GENERATION, text, HA_F_END));
}

static HaOutcome
guard(LeaseLoop *loop, HaGuardVerb verb, HaTime deadline)
{
    return loop->env->guard(loop->env, verb, loop->state.generation, deadline);
}

static bool
is_renewed(const LeaseLoop *loop)
{
    return loop->state.phase == LEASE_HELD || loop->state.phase == LEASE_CLOSING;
}

/* ------------------------------------------------------------------ giving the lease up */

static void
begin_end(LeaseLoop *loop)
{
    emit_generation(loop, HA_EVENT_LOCAL_END);
    loop->state.phase = LEASE_ENDING;
    loop->state.local_ends++;
}

/* S29, S41: close the gate, kill, prove, close the device, release; each after the one before. */
static void
give_up(LeaseLoop *loop)
{
    if (guard(loop, HA_GUARD_END, (HaTime){ 0, 0 }) != HA_DONE)
        return; /* not proven: the device stays armed and resets this host by D */
    if (guard(loop, HA_GUARD_CLOSE, (HaTime){ 0, 0 }) != HA_DONE)
        return;
    if (loop->state.phase == LEASE_ENDING)
        emit_generation(loop, HA_EVENT_LOCAL_END_PROVEN);
    /* Its VMs are dead, so it does not matter whether the release is committed. */
    loop->env->lease_release(loop->env, loop->name, loop->state.generation);
    loop->state.phase = LEASE_NONE;
}

/* ------------------------------------------------------------------ keeping it */

/* S27: the device may be fed until s + W. */
static void
promise(LeaseLoop *loop)
{
    loop->state.deadline = ha_time_after(loop->state.heard, loop->env->timing->fires_ms);
    if (guard(loop, HA_GUARD_PROMISE, loop->state.deadline) == HA_REFUSED)
        begin_end(loop);
}

static bool
has_expired(const LeaseLoop *loop, HaTime now)
{
    return ha_elapsed_ms(loop->state.heard, now) >= loop->env->timing->local_end_ms;
}

static void
report_stall(LeaseLoop *loop)
{
    g_autofree char *text = g_strdup_printf(
        "the main loop of quorate-lrmd has been blocked for %d s: giving up the HA lease so that "
        "this node's HA VMs are recovered elsewhere; restart quorate-lrmd",
        LEASE_STALL_MS / 1000);

    emit(loop, ha_event_new(HA_EVENT_REPORT, HA_F_TEXT, text, HA_F_END));
}

static void
renew(LeaseLoop *loop, HaTime now)
{
    HaLease lease = { .left_ms = -1 };

    lease.renew = ha_elapsed_ms(loop->renewed, now) >= loop->env->timing->renew_ms;
    if (lease.renew)
        loop->renewed = now;
    HaOutcome outcome = loop->env->lease_hold(loop->env, loop->name, &lease);
    if (outcome == HA_PENDING)
        return;
    if (outcome == HA_REFUSED
        || ha_generation_compare(lease.generation, loop->state.generation) != 0) {
        begin_end(loop);
    } else if (ha_elapsed_ms(loop->state.heard, lease.heard) > 0) {
        loop->state.heard = lease.heard;
        /* While closing, watchdogd may have closed the device already. */
        if (loop->state.phase == LEASE_HELD)
            promise(loop);
    }
}

static void
keep(LeaseLoop *loop)
{
    HaTime now = loop->env->now(loop->env);

    /* The clock first: an expired lease stays expired, whatever was heard meanwhile (S20). */
    if (has_expired(loop, now)) {
        begin_end(loop);
    } else if (ha_elapsed_ms(loop->checked_in, now) >= LEASE_STALL_MS) {
        report_stall(loop);
        begin_end(loop);
    } else {
        renew(loop, now);
    }
}

static void
step(LeaseLoop *loop)
{
    if (is_renewed(loop))
        keep(loop);
    if (loop->state.phase == LEASE_CLOSING || loop->state.phase == LEASE_ENDING)
        give_up(loop);
}

int64_t
lease_loop_step(LeaseLoop *loop)
{
    set_locked(loop, true);
    step(loop);
    const HaTiming *timing = loop->env->timing;
    int64_t wake_ms = is_renewed(loop) ? MIN(loop->renewed.boot_ms + timing->renew_ms,
                                             loop->state.heard.boot_ms + timing->local_end_ms)
                                       : loop->env->now(loop->env).boot_ms + IDLE_STEP_MS;
    set_locked(loop, false);
    return wake_ms;
}

/* ------------------------------------------------------------------ calls of the main loop */

static void
enter(LeaseLoop *loop)
{
    set_locked(loop, true);
    loop->checked_in = loop->env->now(loop->env);
}

static LeaseState
leave(LeaseLoop *loop)
{
    step(loop);
    LeaseState state = loop->state;
    set_locked(loop, false);
    return state;
}

LeaseState
lease_loop_check_in(LeaseLoop *loop)
{
    enter(loop);
    return leave(loop);
}

LeaseState
lease_loop_hold(LeaseLoop *loop, const HaLease *lease)
{
    enter(loop);
    g_assert(loop->state.phase == LEASE_NONE);
    loop->state.phase = LEASE_HELD;
    loop->state.generation = lease->generation;
    loop->state.heard = loop->renewed = lease->heard;
    /* The main loop may have been blocked since it got the lease. */
    if (!has_expired(loop, loop->checked_in))
        promise(loop);
    return leave(loop);
}

LeaseState
lease_loop_end(LeaseLoop *loop, HaGeneration generation)
{
    enter(loop);
    g_assert(loop->state.phase == LEASE_NONE);
    loop->state.generation = generation;
    begin_end(loop);
    return leave(loop);
}

LeaseState
lease_loop_close(LeaseLoop *loop)
{
    enter(loop);
    if (loop->state.phase == LEASE_HELD)
        loop->state.phase = LEASE_CLOSING;
    return leave(loop);
}

LeaseState
lease_loop_abandon(LeaseLoop *loop)
{
    enter(loop);
    if (loop->state.phase == LEASE_HELD)
        loop->state.phase = LEASE_NONE;
    return leave(loop);
}

LeaseLoop *
lease_loop_new(HaEnv *env, LeaseLockFunc lock)
{
    LeaseLoop *loop = g_new0(LeaseLoop, 1);

    loop->env = env;
    loop->lock = lock;
    loop->name = ha_agent_lease(env->node);
    return loop;
}

void
lease_loop_free(LeaseLoop *loop)
{
    if (loop != NULL) {
        g_free(loop->name);
        g_free(loop);
    }
}
