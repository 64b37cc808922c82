#include "ha/core/lrm/lease_loop.h"
#include "ha/core/lrm/suspension.h"

enum { IDLE_STEP_MS = 1000 };

struct LeaseLoop {
    HaEnv *env;
    LeaseLockFunc lock;
    char *name;
    LeaseState state;
    HaTime renewed;    /* when a renewal was last requested */
    HaTime checked_in; /* when the main loop last called */
    HaTime ending;     /* since when */
    bool is_ended;     /* while ending: each VM is suspended or proven dead */

    Suspension *suspension;
    bool has_policy;
    uint64_t lineage;
    bool suspends;         /* while ending: else it kills */
    uint64_t held_lineage; /* while ending: of the lease */
    HaTime extended;       /* the check of the block for which a deadline was last promised */
    HaGeneration replaced; /* a block_owner whose deadline is being closed; or {0, 0} */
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
emit_generation(LeaseLoop *loop, HaEventKind kind, const char *reason)
{
    g_autofree char *text = ha_generation_text(loop->state.generation);

    emit(loop, ha_event_new(kind, HA_F_GENERATION, text, HA_F_REASON, reason, HA_F_END));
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

static const HaSuspensionNote *
note_of(const LeaseLoop *loop)
{
    return suspension_note(loop->suspension);
}

static bool
close_deadline(LeaseLoop *loop, HaGeneration *owner)
{
    if (!ha_generation_none(*owner) && !note_of(loop)->doomed
        && loop->env->guard(loop->env, HA_GUARD_CLOSE, *owner, (HaTime){ 0, 0 }) == HA_DONE)
        *owner = (HaGeneration){ 0, 0 };
    return ha_generation_none(*owner);
}

/* ------------------------------------------------------------------ the deadline of a block */

/* S55: the host is reset W after the last check that found the block. */
static void
extend_block(LeaseLoop *loop)
{
    HaTime verified;

    if (!suspension_verified(loop->suspension, &verified) || note_of(loop)->doomed
        || verified.boot_ms == loop->extended.boot_ms)
        return;
    HaTime deadline = ha_time_after(verified, loop->env->timing->fires_ms);
    loop->extended = verified;
    if (loop->state.block_deadline.boot_ms == G_MAXINT64)
        loop->state.block_deadline = deadline;
    if (loop->env->guard(loop->env, HA_GUARD_EXTEND, loop->state.block_owner, deadline)
        == HA_REFUSED)
        suspension_doom(loop->suspension, "quorate-watchdogd refused the deadline of the storage "
                                          "block; it may have been promised too late");
}

static void
keep_block(LeaseLoop *loop)
{
    suspension_step(loop->suspension, NULL);
    if (note_of(loop)->storage != HA_STORAGE_OPEN)
        extend_block(loop);
    else
        close_deadline(loop, &loop->state.block_owner);
}

/* A new lease takes the block over once watchdogd keeps its deadline. Returns: it has */
static bool
take_block_over(LeaseLoop *loop)
{
    if (!ha_generation_none(loop->state.block_owner)
        && guard(loop, HA_GUARD_PROMISE, loop->state.deadline) == HA_DONE) {
        loop->replaced = loop->state.block_owner;
        loop->state.block_owner = (HaGeneration){ 0, 0 };
    }
    return close_deadline(loop, &loop->replaced) && ha_generation_none(loop->state.block_owner);
}

/* ------------------------------------------------------------------ giving the lease up */

static void
enter_ending(LeaseLoop *loop, bool suspends)
{
    loop->suspends = suspends;
    loop->held_lineage = loop->lineage;
    loop->ending = loop->env->now(loop->env);
    loop->state.phase = LEASE_ENDING;
    loop->state.local_ends++;
}

/* S29 */
static void
begin_end(LeaseLoop *loop, const char *why)
{
    emit_generation(loop, HA_EVENT_LOCAL_END, why);
    enter_ending(loop, false);
}

/* S53 */
static void
expire(LeaseLoop *loop)
{
    if (loop->state.phase == LEASE_CLOSING || !loop->has_policy || loop->env->start_step == NULL) {
        begin_end(loop, "no majority of the cluster confirmed it in time");
    } else {
        emit_generation(loop, HA_EVENT_SUSPENDING, NULL);
        enter_ending(loop, true);
    }
}

/* S59: a released lease could be taken from this node at once. */
static void
give_back(LeaseLoop *loop, HaGeneration generation)
{
    if (note_of(loop)->vms->len > 0)
        loop->env->lease_drop(loop->env);
    else
        loop->env->lease_release(loop->env, loop->name, generation);
}

static void
report_ended(LeaseLoop *loop)
{
    if (note_of(loop)->vms->len == 0) {
        emit_generation(loop, HA_EVENT_LOCAL_END_PROVEN, NULL);
        return;
    }
    g_autofree char *generation = ha_generation_text(loop->state.generation);
    g_autofree char *took =
        g_strdup_printf("%d ms", (int)ha_elapsed_ms(loop->ending, loop->env->now(loop->env)));
    emit(loop, ha_event_new(HA_EVENT_SUSPENSION_DONE, HA_F_GENERATION, generation, HA_F_SERVICES,
                            (int)note_of(loop)->vms->len, HA_F_TEXT, took, HA_F_END));
}

/* S29, S41, S53: close the gate, suspend or kill, prove, close the device, give the lease back;
 * each after the one before. */
static void
give_up(LeaseLoop *loop)
{
    LeaseState *state = &loop->state;

    loop->is_ended =
        loop->is_ended
        || suspension_end(loop->suspension, state->generation, loop->suspends, loop->held_lineage);
    if (!loop->is_ended || note_of(loop)->doomed)
        return; /* not proven: the device stays armed and resets this host by D */
    if (!close_deadline(loop, &loop->replaced))
        return;
    if (note_of(loop)->storage != HA_STORAGE_OPEN && ha_generation_none(state->block_owner)) {
        state->block_owner = state->generation;
        state->block_deadline = (HaTime){ G_MAXINT64, G_MAXINT64 };
        loop->extended = (HaTime){ 0, 0 };
    } else if (guard(loop, HA_GUARD_CLOSE, (HaTime){ 0, 0 }) != HA_DONE) {
        return;
    }
    if (state->phase == LEASE_ENDING)
        report_ended(loop);
    /* Its VMs are harmless, so it does not matter whether a release is committed. */
    give_back(loop, state->generation);
    state->phase = LEASE_NONE;
    loop->is_ended = loop->suspends = false;
}

/* ------------------------------------------------------------------ keeping it */

/* S27: the device may be fed until s + W. */
static void
promise(LeaseLoop *loop)
{
    loop->state.deadline = ha_time_after(loop->state.heard, loop->env->timing->fires_ms);
    if (guard(loop, HA_GUARD_PROMISE, loop->state.deadline) == HA_REFUSED)
        begin_end(loop, "quorate-watchdogd refused its deadline");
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

/* S61: a longer K is in force at once, so the deadline must not wait for the next renewal. An
 * outage before that would reset the host. */
static bool
has_grown(const LeaseLoop *loop)
{
    return ha_elapsed_ms(loop->state.heard, loop->state.deadline) < loop->env->timing->fires_ms;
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
        expire(loop);
    } else if (ha_elapsed_ms(loop->state.heard, lease.heard) > 0) {
        loop->state.heard = lease.heard;
        /* While closing, watchdogd may have closed the device already. */
        if (loop->state.phase == LEASE_HELD)
            promise(loop);
    } else if (loop->state.phase == LEASE_HELD && has_grown(loop)) {
        promise(loop);
    }
}

static void
keep(LeaseLoop *loop)
{
    HaTime now = loop->env->now(loop->env);

    /* The clock first: an expired lease stays expired, whatever was heard meanwhile (S20). */
    if (has_expired(loop, now)) {
        expire(loop);
    } else if (note_of(loop)->doomed) {
        begin_end(loop, "this node is about to be reset");
    } else if (ha_elapsed_ms(loop->checked_in, now) >= LEASE_STALL_MS) {
        report_stall(loop);
        begin_end(loop, "the main loop of quorate-lrmd is blocked");
    } else {
        renew(loop, now);
    }
}

/* S53: from the first missed renewal until each VM is suspended or dead. */
static void
set_urgency(LeaseLoop *loop)
{
    int64_t age_ms = ha_elapsed_ms(loop->state.heard, loop->env->now(loop->env));
    bool has_missed = loop->state.phase == LEASE_HELD && age_ms >= 2L * loop->env->timing->renew_ms;

    suspension_set_urgent(loop->suspension, loop->state.generation,
                          has_missed || loop->state.phase == LEASE_ENDING);
}

static void
step(LeaseLoop *loop)
{
    if (is_renewed(loop))
        keep(loop);
    set_urgency(loop);
    if (loop->state.phase == LEASE_HELD) {
        HaLease lease = { .generation = loop->state.generation, .heard = loop->state.heard };
        suspension_step(loop->suspension, take_block_over(loop) ? &lease : NULL);
    }
    if (loop->state.phase == LEASE_CLOSING || loop->state.phase == LEASE_ENDING)
        give_up(loop);
    /* Without an owner, a block is an earlier process's, whose generation has to be ended first. */
    if (loop->state.phase == LEASE_NONE && !ha_generation_none(loop->state.block_owner))
        keep_block(loop);
    else if (loop->state.phase == LEASE_NONE && note_of(loop)->storage == HA_STORAGE_OPEN)
        suspension_step(loop->suspension, NULL);
    g_assert(!loop->suspends || loop->state.phase == LEASE_ENDING);
    g_assert(!loop->is_ended || loop->state.phase == LEASE_ENDING
             || loop->state.phase == LEASE_CLOSING);
    loop->state.suspended = note_of(loop)->vms->len;
    loop->state.doomed = note_of(loop)->doomed;
    loop->state.ended = note_of(loop)->ended;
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
    if (loop->state.phase != LEASE_NONE || !ha_generation_none(loop->state.block_owner))
        wake_ms = MIN(wake_ms, suspension_wake_ms(loop->suspension));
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
    if (ha_generation_compare(generation, note_of(loop)->ended) <= 0 && note_of(loop)->vms->len > 0)
        enter_ending(loop, false); /* its VMs are suspended already */
    else
        begin_end(loop, "it expired while quorate-lrmd was not running");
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

LeaseState
lease_loop_reset_host(LeaseLoop *loop, const char *why)
{
    enter(loop);
    if (loop->state.phase == LEASE_HELD)
        suspension_doom(loop->suspension, why);
    return leave(loop);
}

void
lease_loop_give_back(LeaseLoop *loop, HaGeneration generation)
{
    enter(loop);
    /* Its gate was opened with the grant. */
    loop->env->guard(loop->env, HA_GUARD_END, generation, (HaTime){ 0, 0 });
    give_back(loop, generation);
    leave(loop);
}

void
lease_loop_set_policy(LeaseLoop *loop, uint64_t lineage)
{
    enter(loop);
    loop->lineage = lineage;
    loop->has_policy = true;
    set_locked(loop, false);
}

GPtrArray *
lease_loop_suspended(LeaseLoop *loop)
{
    enter(loop);
    GPtrArray *vms = ha_suspended_list_copy(note_of(loop)->vms);
    set_locked(loop, false);
    return vms;
}

void
lease_loop_resume(LeaseLoop *loop, const char *sid, HaGeneration generation)
{
    enter(loop);
    if (loop->state.phase == LEASE_HELD
        && ha_generation_compare(generation, loop->state.generation) == 0)
        suspension_resume(loop->suspension, sid, generation);
    set_locked(loop, false);
}

void
lease_loop_discard(LeaseLoop *loop, const char *sid, const char *why)
{
    enter(loop);
    suspension_discard(loop->suspension, sid, why);
    set_locked(loop, false);
}

LeaseLoop *
lease_loop_new(HaEnv *env, LeaseLockFunc lock)
{
    LeaseLoop *loop = g_new0(LeaseLoop, 1);

    loop->env = env;
    loop->lock = lock;
    loop->name = ha_agent_lease(env->node);
    loop->suspension = suspension_new(env);
    return loop;
}

void
lease_loop_free(LeaseLoop *loop)
{
    if (loop != NULL) {
        suspension_free(loop->suspension);
        g_free(loop->name);
        g_free(loop);
    }
}
