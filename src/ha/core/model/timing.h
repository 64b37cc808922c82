#pragma once
#include "base/error.h"

#define WATCHDOG_FEED_MS 250 /* between two feeds; also the f of the profile `classic` */
#define WATCHDOG_CHECK_MS 50 /* f of S38: the interval when the latest allowed feed is near */

/*
 * The times of one profile (safety.md S38), counted from s, the send time of the last renewal that
 * a majority heard. All in milliseconds.
 */
typedef struct {
    const char *profile; /* "fast", "steady", "classic" */
    int nodes;
    int tolerance_ms; /* as configured, in place of the profile's K; 0: not set */

    int token_ms;       /* T: Corosync's token timeout */
    int membership_ms;  /* M: silent death to new membership */
    int renew_ms;       /* r */
    int heard_ms;       /* a: until a majority heard a renewal */
    int reaction_ms;    /* j */
    int kill_ms;        /* t: kill and proof */
    int feed_check_ms;  /* f: the last feed is at most this long before the latest allowed one */
    int under_way_ms;   /* X: what may still be on its way to a disk */
    int slack_ms;       /* S */
    int local_end_ms;   /* K */
    int fires_ms;       /* W: the device fires at the latest */
    int device_ms;      /* H: the device's timeout */
    int granularity_ms; /* g: of the device */
    int standstill_ms;  /* R: expiry to standstill */
    int lapse_ms;       /* L */
    int rate_permille;  /* rho: how far clock rates may be off */

    int round_ms;  /* a round at least this often */
    int forget_ms; /* a node that is gone this long is forgotten */
    int crm_idle_rounds;
    int lrm_idle_rounds;
} HaTiming;

typedef struct {
    int nodes;            /* of the cluster; 0 counts as 3 */
    int granularity_ms;   /* g of the device; -1: unknown, counts as 1000 */
    int standstill_ms;    /* R; -1: unknown, counts as 1000 */
    int sync_timeout_ms;  /* of a registered qdevice, else 0: adds to M */
    int tolerance_ms;     /* `ha: tolerance`; 0: not set, the profile decides */
    int64_t token_ms;     /* Corosync's token timeout; 0: the one that `pvecm create` writes */
    int64_t consensus_ms; /* Corosync's consensus timeout; 0: its default, 1.2 tokens */
} HaTimingFacts;

/**
 * ha_timing:
 * @profile: "fast", "steady" or "classic"
 * @facts: (nullable)
 *
 * Computes the times for this cluster. K is the tolerance, or else the profile's, and at least what
 * one membership change needs with Corosync's timeouts. W and L follow from K.
 *
 * Errors: Q_ERROR_INVALID: unknown profile, or `fast` with a QDevice
 */
bool ha_timing(const char *profile, const HaTimingFacts *facts, HaTiming *timing, GError **error);

/** ha_timing_fit_device: raises W and L as far as a node's watchdog needs it. @timeout_ms: H as
 *  read back, 0 if the device is closed. @late_ms: g. */
void ha_timing_fit_device(HaTiming *timing, int timeout_ms, int late_ms);

/** ha_timing_device_ms: the longest H that costs no failover time when K is @local_end_ms. */
int ha_timing_device_ms(const HaTiming *timing, int local_end_ms);

/** ha_timing_least_local_end_ms: the shortest K that survives one membership change. */
int ha_timing_least_local_end_ms(const HaTiming *timing);

/** ha_timing_default_token_ms: the token timeout that `pvecm` writes for so many nodes. */
int ha_timing_default_token_ms(int nodes);

/** ha_timing_check: the inequalities (1) to (5) of S38. Errors: Q_ERROR_INVALID, for the first
 *  that fails. */
[[nodiscard]] bool ha_timing_check(const HaTiming *timing, GError **error);

/* The times on record for one lease generation. Its holder changes them (S61, retime.h). */
typedef struct {
    int hold_ms;     /* K */
    int fires_ms;    /* W; 0 while @serial is, because a grant does not record it */
    int lapse_ms;    /* L */
    uint32_t serial; /* counts the changes since the grant */
} HaLeaseTimes;

/** ha_timing_follow_record: sets K, W and L to those of @times. */
void ha_timing_follow_record(HaTiming *timing, const HaLeaseTimes *times);

/* A point in time on the clocks that a holder reads (S24): elapsed is the larger difference. */
typedef struct {
    int64_t boot_ms; /* CLOCK_BOOTTIME */
    int64_t raw_ms;  /* CLOCK_MONOTONIC_RAW */
} HaTime;

int64_t ha_elapsed_ms(HaTime since, HaTime now);
HaTime ha_time_after(HaTime since, int64_t ms);
