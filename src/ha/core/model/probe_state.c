#include "ha/core/model/probe_state.h"

enum {
    REBOOTS_MAX = 3,       /* without a response, as in an update; more are a boot loop */
    SAME_REBOOT_MS = 2000, /* firmware may reset the machine a second time */
    SHUTDOWN_FACTOR = 3,   /* times `failures`: the checks that a guest's shutdown may fail */
};

static int64_t
grace_ms(const HaProbe *probe)
{
    return (int64_t)probe->grace_s * 1000;
}

/* @left_ms: (out): one of the two periods in @state */
static void
begin_grace(HaProbeState *state, const HaProbe *probe, int64_t *left_ms)
{
    *left_ms = grace_ms(probe);
    state->responded = false;
    state->failures = 0;
}

HaGuestState
ha_probe_guest_state(HaGuestState guest, bool locked)
{
    if (locked && guest.phase == HA_GUEST_RUNNING) {
        guest.phase = HA_GUEST_PAUSED;
    }
    return guest;
}

HaProbeState
ha_probe_state_new(const HaProbe *probe, HaGuestState guest, int64_t now_ms)
{
    return (HaProbeState){ .guest = guest, .updated_ms = now_ms, .grace_left_ms = grace_ms(probe) };
}

static void
note_pause(HaProbeState *state, const HaProbe *probe)
{
    state->interrupted = true;
    if (state->responded) {
        begin_grace(state, probe, &state->grace_left_ms);
    }
    /* The guest gets at least one check after the pause. */
    state->failures = MIN(state->failures, probe->failures - 1);
}

static void
note_reset(HaProbeState *state, const HaProbe *probe, bool by_user, int64_t now_ms)
{
    state->ready = false;
    state->rebooted = true;
    if (by_user) {
        state->reboots = 0;
    } else if (state->reboots == 0 || now_ms - state->reboot_ms >= SAME_REBOOT_MS) {
        state->reboots++;
        state->reboot_ms = now_ms;
    }
    if (state->reboots <= REBOOTS_MAX) {
        state->interrupted = true;
        begin_grace(state, probe, by_user ? &state->grace_left_ms : &state->reboot_left_ms);
    } else {
        state->reboot_left_ms = 0;
    }
}

void
ha_probe_state_update(HaProbeState *state, const HaProbe *probe, HaGuestState guest, int64_t now_ms)
{
    const HaGuestState before = state->guest;

    if (guest.phase == HA_GUEST_PAUSED || before.phase == HA_GUEST_PAUSED
        || guest.resumes != before.resumes) {
        note_pause(state, probe);
    } else {
        int64_t elapsed_ms = now_ms - state->updated_ms;

        state->grace_left_ms = MAX(state->grace_left_ms - elapsed_ms, 0);
        state->reboot_left_ms = MAX(state->reboot_left_ms - elapsed_ms, 0);
    }
    if (guest.reboots != before.reboots || guest.resets != before.resets) {
        note_reset(state, probe, guest.resets != before.resets, now_ms);
    }
    if (guest.phase == HA_GUEST_HALTED) {
        state->grace_left_ms = state->reboot_left_ms = 0;
    }
    state->guest = guest;
    state->updated_ms = now_ms;
}

bool
ha_probe_state_begin_check(HaProbeState *state, const HaProbe *probe)
{
    if (state->checking
        || (state->check_ms != 0
            && state->updated_ms - state->check_ms < (int64_t)probe->interval_s * 1000)) {
        return false;
    }
    state->checking = true;
    state->check_ms = state->updated_ms;
    state->interrupted = state->guest.phase == HA_GUEST_PAUSED;
    state->rebooted = false;
    return true;
}

/* Nothing announces that a guest has begun to reboot: until the reset, that looks like a service
 * that has crashed. So a guest whose kernel works gets more checks than one that hangs. */
static bool
may_be_shutting_down(const HaProbeState *state, const HaProbe *probe)
{
    return state->responded && state->tolerated < SHUTDOWN_FACTOR * probe->failures
           && state->updated_ms - state->passed_ms < grace_ms(probe);
}

static void
note_response(HaProbeState *state)
{
    state->ready = state->responded = true;
    state->passed_ms = state->updated_ms;
    state->grace_left_ms = state->reboot_left_ms = 0;
    state->reboots = state->tolerated = state->failures = 0;
}

bool
ha_probe_state_end_check(HaProbeState *state, const HaProbe *probe, HaCheckResult result)
{
    state->checking = false;
    if (result == HA_CHECK_PASSED) {
        if (!state->rebooted) { /* else the previous boot may have responded */
            note_response(state);
        }
        return false;
    }
    if (result == HA_CHECK_IGNORED || state->interrupted || state->grace_left_ms > 0
        || state->reboot_left_ms > 0) {
        return false;
    }
    if (result == HA_CHECK_SERVICE_DOWN && may_be_shutting_down(state, probe)) {
        state->tolerated++;
        return false;
    }
    state->failures++;
    return true;
}

bool
ha_probe_state_is_unhealthy(const HaProbeState *state, const HaProbe *probe)
{
    return state->guest.phase == HA_GUEST_PANICKED || state->failures >= probe->failures;
}
