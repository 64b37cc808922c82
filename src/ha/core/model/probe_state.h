#pragma once
#include "ha/core/model/probe.h"

/*
 * Decides whether a failed check of a health probe counts. Rule A4: it counts only if the guest
 * could have responded. The caller makes the checks (ha/health.c, or the simulator).
 *
 * A start, a reboot and a resume each begin a grace period, which ends with the first response and
 * does not elapse while the VM is paused. Only a bounded number of them follow one response, so
 * neither a boot loop nor recurring short pauses hide a guest that has failed.
 */

typedef enum {
    HA_GUEST_RUNNING,  /* also if QEMU does not report its state */
    HA_GUEST_PAUSED,   /* for any cause but a fault of the guest, or shutting down on request */
    HA_GUEST_HALTED,   /* by its watchdog, or by an internal error of QEMU */
    HA_GUEST_PANICKED, /* its kernel has reported that */
} HaGuestPhase;

/* A guest's state as guest/node/watch.h knows it. The counters show what happened between two
 * reads. */
typedef struct {
    HaGuestPhase phase;
    unsigned reboots; /* resets by the guest or its watchdog */
    unsigned resets;  /* resets by a user */
    unsigned resumes;
} HaGuestState;

typedef enum {
    HA_CHECK_PASSED,
    HA_CHECK_FAILED,
    /* The service is gone, but the guest's kernel works, as it does while the guest shuts down. */
    HA_CHECK_SERVICE_DOWN,
    HA_CHECK_IGNORED, /* it failed under `quiet`, without a route, or with frozen file systems */
} HaCheckResult;

/* Belongs to one QEMU process, and is kept only in the LRM's memory. */
typedef struct {
    HaGuestState guest; /* at updated_ms */
    int64_t updated_ms;
    int64_t grace_left_ms;  /* after a start, a pause or a user's reset */
    int64_t reboot_left_ms; /* after a reboot; a boot loop forfeits it */
    int64_t check_ms;       /* when the last check began; 0: never */
    int64_t passed_ms;      /* when the last one passed */
    int64_t reboot_ms;      /* when the last reboot was counted */
    bool checking;
    bool interrupted; /* the current check does not count if it fails */
    bool rebooted;    /* during the current check */
    bool ready;       /* it has responded since it booted */
    bool responded;   /* since its last grace period began */
    int reboots;      /* since its last response */
    int tolerated;    /* checks since then that a shutdown may have failed */
    int failures;     /* counted since then */
} HaProbeState;

/** ha_probe_guest_state: a @locked VM counts as paused: a backup, snapshot or migration may slow
 *  it down or throttle it, and HA cannot restart it meanwhile */
HaGuestState ha_probe_guest_state(HaGuestState guest, bool locked);

/** ha_probe_state_new: for a guest that may be booting, which is all that a restarted LRM knows */
HaProbeState ha_probe_state_new(const HaProbe *probe, HaGuestState guest, int64_t now_ms);

/** ha_probe_state_update: call it before any of the functions below */
void ha_probe_state_update(HaProbeState *state, const HaProbe *probe, HaGuestState guest,
                           int64_t now_ms);

/** ha_probe_state_begin_check: Returns: true: a check is due, and the caller has to make it */
[[nodiscard]] bool ha_probe_state_begin_check(HaProbeState *state, const HaProbe *probe);

/** ha_probe_state_end_check: Returns: true: it counts as a failure */
bool ha_probe_state_end_check(HaProbeState *state, const HaProbe *probe, HaCheckResult result);

bool ha_probe_state_is_unhealthy(const HaProbeState *state, const HaProbe *probe);
