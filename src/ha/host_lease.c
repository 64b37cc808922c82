#include <string.h>
#include <sys/eventfd.h>
#include "cfs/client/generation_json.h"
#include "guest/qemu/frozen.h"
#include "guest/qemu/gate.h"
#include "ha/host_priv.h"
#include "sys/clock.h"

enum { TRY_DEVICE_MS = 30000 };

/* ------------------------------------------------------------------ S18: after a restart */

static bool
gate_is_open(HaGeneration generation)
{
    g_autoptr(GPtrArray) gates = gate_generations(NULL);

    for (guint i = 0; gates != NULL && i < gates->len; i++) {
        if (cfs_generation_compare(*(const CfsGeneration *)gates->pdata[i], generation) == 0) {
            return !gate_is_frozen(generation, 0);
        }
    }
    return false;
}

/* A lease that a local manager of this boot held goes on, if watchdogd knows its deadline and less
 * than K has passed: then the guests in its gate have never been unguarded. */
static void
adopt(HaHost *host)
{
    g_autofree char *name = ha_agent_lease(host->node);
    JsonObject *lease = ha_mirror_lease(host->mirror, name);
    HaGeneration generation =
        lease != NULL ? cfs_generation_from_json(lease, "generation") : (HaGeneration){ 0, 0 };

    host->adopted = true;
    if (ha_generation_none(generation) || strcmp(q_json_string(lease, "state", ""), "held") != 0
        || strcmp(q_json_string(lease, "node", ""), host->node) != 0
        || strcmp(q_json_string(lease, "boot", ""), host->boot) != 0
        || ha_generation_compare(host->local.owner, generation) != 0 || !gate_is_open(generation)) {
        return;
    }
    HaLeaseView record = { .generation = generation, .times = ha_mirror_lease_times(lease) };
    HaTiming timing = host->profile;
    HaTime heard = ha_retime_adopt(&host->retime, &timing, &record, host->local.deadline, ha_now());
    if (ha_elapsed_ms(heard, ha_now()) < timing.local_end_ms) {
        g_autoptr(HaLeaseLock) lock = ha_lease_lock(host->thread);
        host->timing = timing;
        host->opened = generation;
        ha_keeper_adopt(host->own, generation, heard);
    }
}

/* What a manager before us left open and nobody may go on with. A new generation must not be taken
 * beside it: that would declare its guests dead (S34). */
static bool
old_gates_are_gone(HaHost *host)
{
    g_autoptr(GError) error = NULL;
    g_autoptr(GPtrArray) gates = gate_generations(&error);

    if (gates == NULL) {
        ha_host_refuse(host, error->message);
        return false;
    }
    bool gone = true; /* a gate that holds only suspended VMs counts as gone */
    for (guint i = 0; i < gates->len; i++) {
        const CfsGeneration *gate = gates->pdata[i];
        HaGeneration generation = { gate->epoch, gate->sequence };

        gone = ha_local_end_run(host->end, generation) == HA_DONE && gone;
    }
    return gone;
}

/* ------------------------------------------------------------------ leases */

static bool
open_own_gate(HaHost *host, HaGeneration generation)
{
    g_autoptr(GError) error = NULL;

    if (ha_generation_compare(host->opened, generation) == 0) {
        return true;
    }
    if (!gate_open(generation, &error)) {
        ha_host_refuse(host, error->message);
        return false;
    }
    host->opened = generation;
    return true;
}

static bool
holds_nothing(HaHost *host)
{
    g_autoptr(HaLeaseLock) lock = ha_lease_lock(host->thread);

    return ha_keeper_idle(host->own);
}

/* @may_take: the old gates are gone. The lease thread may have dropped a new grant since then. */
static HaOutcome
hold_locked(HaHost *host, bool may_take, HaLease *lease)
{
    g_autoptr(HaLeaseLock) lock = ha_lease_lock(host->thread);

    if (ha_keeper_idle(host->own)) {
        if (!may_take || !watchdog_client_open(host->watchdog)) {
            lease->left_ms = -1;
            return HA_REFUSED;
        }
        host->timing = ha_host_wanted_timing(host);
    }
    return ha_keeper_hold(host->own, &host->timing, lease);
}

/* Gates are cgroups, which may block: they are handled without the lease thread's lock. */
static HaOutcome
hold_own_agent(HaHost *host, HaLease *lease)
{
    if (!host->adopted) {
        if (!host->configured || !ha_mirror_settled(host->mirror)) {
            return HA_PENDING;
        }
        adopt(host);
    }
    bool may_take = holds_nothing(host) && host->refusal == NULL && old_gates_are_gone(host);
    HaOutcome outcome = hold_locked(host, may_take, lease);
    if (outcome == HA_DONE && !open_own_gate(host, lease->generation)) {
        return HA_REFUSED;
    }
    return outcome;
}

static HaOutcome
hold_manager(HaHost *host, HaLease *lease)
{
    g_autoptr(HaLeaseLock) lock = ha_lease_lock(host->thread);

    if (ha_keeper_idle(host->own)) {
        if (host->refusal != NULL || !host->configured) {
            lease->left_ms = -1;
            return HA_REFUSED;
        }
        host->timing = host->profile;
        if (ha_host_power_is_off(host, ha_mirror_lease(host->mirror, HA_MANAGER_LEASE))) {
            ha_keeper_hurry(host->own);
        }
    }
    HaOutcome outcome = ha_keeper_hold(host->own, &host->timing, lease);
    host->busy.held_ms = outcome == HA_DONE ? q_clock_boot_ms() : 0;
    return outcome;
}

static HaOutcome
fence(HaHost *host, const char *name, HaLease *lease)
{
    HaKeeper *keeper = g_hash_table_lookup(host->fenced, name);
    JsonObject *view = ha_mirror_lease(host->mirror, name);
    HaGeneration seen =
        view != NULL ? cfs_generation_from_json(view, "generation") : (HaGeneration){ 0, 0 };

    if (view != NULL && strcmp(q_json_string(view, "state", ""), "fenced") == 0) {
        lease->generation = seen; /* by us or by a master before us */
        return HA_DONE;
    }
    if (keeper == NULL) {
        keeper = ha_keeper_new(host->fences, name, NULL, (HaKeeperNews)ha_host_step_soon, host);
        g_hash_table_replace(host->fenced, g_strdup(name), keeper);
    }
    if (ha_host_power_is_off(host, view)) {
        ha_keeper_hurry(keeper);
    }
    HaOutcome outcome = ha_keeper_fence(keeper, &host->timing, lease);
    if (outcome == HA_DONE && ha_generation_compare(lease->generation, seen) <= 0) {
        /* Given back since, or taken again by its node. */
        ha_keeper_forget(keeper);
        outcome = ha_keeper_fence(keeper, &host->timing, lease);
    }
    /* A recovery needs the fenced lease in the snapshot, which follows in a moment. Acting before
     * that would cost one more commit. */
    return outcome == HA_DONE ? HA_PENDING : outcome;
}

HaOutcome
ha_host_lease_hold(HaEnv *env, const char *name, HaLease *lease)
{
    HaHost *host = (HaHost *)env;
    g_autofree char *own_agent = ha_agent_lease(host->node);

    if (strcmp(name, HA_MANAGER_LEASE) == 0) {
        return hold_manager(host, lease);
    }
    if (host->role == HA_HOST_LRM && strcmp(name, own_agent) == 0) {
        return hold_own_agent(host, lease);
    }
    return fence(host, name, lease);
}

HaOutcome
ha_host_lease_release(HaEnv *env, const char *name, HaGeneration generation)
{
    HaHost *host = (HaHost *)env;

    /* Whoever asks to release has emptied the gate; a task that still comes must find it closed. */
    if (host->role == HA_HOST_LRM && gate_is_open(generation)) {
        ha_local_end_run(host->end, generation);
    }
    g_autoptr(HaLeaseLock) lock = ha_lease_lock(host->thread);
    return ha_keeper_release(host->own, generation);
}

/* ------------------------------------------------------------------ watchdog and gate */

/* The times adapt to the device, unless its timeout is too short to be fed. */
static bool
device_fits(HaHost *host)
{
    g_autoptr(GError) error = NULL;
    HaTiming timing = ha_host_wanted_timing(host);

    g_clear_pointer(&host->device_refusal, g_free);
    if (ha_timing_check(&timing, &error)) {
        return true;
    }
    host->device_refusal =
        g_strdup_printf("the watchdog device, set to %d ms: %s", timing.device_ms, error->message);
    ha_host_refuse(host, host->device_refusal);
    return false;
}

static HaOutcome
arm(HaHost *host)
{
    HaOutcome outcome = watchdog_client_arm(host->watchdog);

    if (outcome == HA_REFUSED) {
        g_autofree char *why = g_strdup(watchdog_client_why(host->watchdog));
        g_free(host->device_refusal);
        host->device_refusal = g_strdup(why != NULL ? why : "the watchdog cannot be armed");
        ha_host_refuse(host, host->device_refusal);
    } else if (outcome == HA_DONE) {
        if (!device_fits(host)) {
            return HA_REFUSED;
        }
        if (host->refusal != NULL && host->world->datacenter != NULL) {
            ha_host_configure(host); /* a refusal of the device is over */
        }
    }
    return outcome;
}

/* A node without services has no need of its device, and gets none while that is refused: it would
 * never find out that it works again. */
void
ha_host_try_device(HaHost *host)
{
    int64_t now_ms = q_clock_boot_ms();
    g_autoptr(HaLeaseLock) lock = ha_lease_lock(host->thread);

    if (host->role != HA_HOST_LRM || now_ms - host->asked_device_ms < TRY_DEVICE_MS) {
        host->tried_device = false; /* the manager is at it */
    } else if (host->tried_device) {
        host->tried_device =
            watchdog_client_close(host->watchdog, (HaGeneration){ 0, 0 }) == HA_PENDING;
    } else if (host->device_refusal != NULL && now_ms >= host->try_device_ms
               && arm(host) != HA_PENDING) {
        host->try_device_ms = now_ms + TRY_DEVICE_MS;
        host->tried_device = watchdog_client_open(host->watchdog);
    }
}

HaOutcome
ha_host_guard(HaEnv *env, HaGuardVerb verb, HaGeneration generation, HaTime deadline)
{
    HaHost *host = (HaHost *)env;
    g_autoptr(HaLeaseLock) lock = ha_lease_lock(host->thread);

    switch (verb) {
    case HA_GUARD_ARM:
        host->asked_device_ms = q_clock_boot_ms();
        return arm(host);
    case HA_GUARD_PROMISE:
        return watchdog_client_promise(host->watchdog, generation, deadline);
    case HA_GUARD_EXTEND:
        /* A restarted LRM has not fitted its times to the device before it takes a lease. */
        deadline = ha_time_after(
            deadline, MAX(ha_host_wanted_timing(host).fires_ms - host->timing.fires_ms, 0));
        return watchdog_client_promise(host->watchdog, generation, deadline);
    case HA_GUARD_END:
        return ha_local_end_run(host->end, generation);
    case HA_GUARD_CLOSE:
        return watchdog_client_close(host->watchdog, generation);
    }
    return HA_REFUSED;
}

/* ------------------------------------------------------------------ the lease loop's environment
 */

static HaHost *
host_of(HaEnv *lease_env)
{
    return (HaHost *)((char *)lease_env - offsetof(HaHost, lease_env));
}

static HaOutcome
loop_hold(HaEnv *env, const char *name, HaLease *lease)
{
    return ha_keeper_hold(host_of(env)->own, env->timing, lease);
}

static HaOutcome
loop_release(HaEnv *env, const char *name, HaGeneration generation)
{
    return ha_keeper_release(host_of(env)->own, generation);
}

static HaOutcome
loop_guard(HaEnv *env, HaGuardVerb verb, HaGeneration generation, HaTime deadline)
{
    HaHost *host = host_of(env);
    HaGeneration owner = { 0, 0 };

    g_assert(verb != HA_GUARD_ARM);
    HaOutcome outcome = ha_host_guard(&host->env, verb, generation, deadline);
    if (verb != HA_GUARD_CLOSE || outcome != HA_REFUSED) {
        return outcome;
    }
    /* A watchdogd that keeps no deadline of this generation has closed it already. */
    watchdog_client_deadline(host->watchdog, &owner, &deadline);
    return ha_generation_compare(owner, generation) == 0 ? HA_REFUSED : HA_DONE;
}

static void
loop_emit(HaEnv *env, const HaEvent *event)
{
    HaHost *host = host_of(env);
    const char *why =
        ha_event_kind(event) == HA_EVENT_RESET_DUE ? ha_local_end_why(host->end) : NULL;
    g_autoptr(HaEvent) explained =
        why != NULL ? ha_event_new(ha_event_kind(event), HA_F_REASON, why, HA_F_END) : NULL;

    ha_self_fence_record(host->self_fences, explained != NULL ? explained : event);
    ha_journal_event(host->journal, explained != NULL ? explained : event);
    /* S55: without its block the host must not wait for the deadline. */
    if (ha_event_kind(event) == HA_EVENT_SELF_RESET && ha_local_end_block_failed(host->end)) {
        watchdog_client_reset(host->watchdog);
    }
    eventfd_write(host->news_fd, 1);
}

static void
loop_drop(HaEnv *env)
{
    ha_keeper_drop(host_of(env)->own);
}

static void
loop_start_step(HaEnv *env, HaStep *step)
{
    ha_local_end_step(host_of(env)->end, step, env->timing->kill_ms);
}

static bool
loop_save_note(HaEnv *env, const HaSuspensionNote *note)
{
    return guest_frozen_save(note, NULL);
}

static char *
loop_load_note(HaEnv *env)
{
    g_autoptr(HaSuspensionNote) note = guest_frozen_note();

    return ha_suspension_note_text(note);
}

static void
loop_lock(HaEnv *env, bool lock)
{
    if (lock) {
        ha_lease_lock(host_of(env)->thread);
    } else {
        ha_lease_unlock(host_of(env)->thread);
    }
}

static int64_t
loop_step(gpointer loop)
{
    return lease_loop_step(loop);
}

void
ha_host_start_lease_loop(HaHost *host)
{
    host->lease_env = (HaEnv){
        .node = host->node,
        .timing = &host->timing,
        .now = host->env.now,
        .lease_hold = loop_hold,
        .lease_release = loop_release,
        .guard = loop_guard,
        .emit = loop_emit,
        .lease_drop = loop_drop,
        .start_step = loop_start_step,
        .save_note = loop_save_note,
        .load_note = loop_load_note,
    };
    host->self_fences = ha_self_fences_open(HA_SELF_FENCES_FILE, host->boot);
    host->lease_loop = lease_loop_new(&host->lease_env, loop_lock);
    ha_lease_thread_start(host->thread, loop_step, host->lease_loop);
}
