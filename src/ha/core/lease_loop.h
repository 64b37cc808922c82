#pragma once
#include "ha/core/env.h"

/*
 * The time-critical part of the LRM: it renews this node's lease, promises watchdogd a deadline for
 * each renewal that was heard, and carries out the local end (safety.md S19, S20, S27, S29). It
 * reads no configuration and runs in a thread of its own, so a main loop that parses, logs, spawns
 * or waits for a disk does not delay it.
 *
 * The main loop (lrm.h) takes a lease, hands it over and learns what became of it at each check-in.
 * If it does not check in for LEASE_STALL_MS, the lease is given up by a local end: the node's VMs
 * would otherwise stay with an LRM that neither starts, stops nor migrates them.
 *
 * Another reaction to an expired lease is another phase between LEASE_HELD and LEASE_NONE; its slow
 * steps belong behind HaEnv.guard, which never waits.
 */
typedef struct LeaseLoop LeaseLoop;

#define LEASE_STALL_MS 60000

typedef enum {
    LEASE_NONE,
    LEASE_HELD,    /* renewed and promised */
    LEASE_CLOSING, /* being released in order: still renewed, but no VM may use it */
    LEASE_ENDING,  /* expired or lost: the local end is under way */
} LeasePhase;

typedef struct {
    LeasePhase phase;
    HaGeneration generation;
    HaTime heard;        /* s */
    HaTime deadline;     /* D, as promised last */
    uint64_t local_ends; /* begun so far: one may begin and finish between two check-ins */
} LeaseState;

/** LeaseLockFunc: takes (@lock true) or releases the lock that every call below runs under. */
typedef void (*LeaseLockFunc)(HaEnv *env, bool lock);

/**
 * lease_loop_new:
 * @env: borrowed; only node, timing, now, lease_hold, lease_release, guard and emit are used, with
 *   the lock held and from either thread
 * @lock: (nullable): NULL if one thread makes all calls
 */
LeaseLoop *lease_loop_new(HaEnv *env, LeaseLockFunc lock);
void lease_loop_free(LeaseLoop *loop);

/** lease_loop_step: for the lease thread, after each response of cfsd or watchdogd, after a proof
 *  of death, and at the time returned. Returns: env->now().boot_ms of the next step at the latest
 */
int64_t lease_loop_step(LeaseLoop *loop);

/* For the main loop. Each call is a check-in, steps, and returns the state after that. */
LeaseState lease_loop_check_in(LeaseLoop *loop);
/** lease_loop_hold: in LEASE_NONE: keeps @lease, of which a renewal was heard. */
LeaseState lease_loop_hold(LeaseLoop *loop, const HaLease *lease);
/** lease_loop_end: in LEASE_NONE: a local end for a generation that an earlier process held. */
LeaseState lease_loop_end(LeaseLoop *loop, HaGeneration generation);
/** lease_loop_close: releases a held lease whose gate has no VM left. */
LeaseState lease_loop_close(LeaseLoop *loop);
/** lease_loop_abandon: stops renewing a held lease and leaves the watchdog to reset the host. */
LeaseState lease_loop_abandon(LeaseLoop *loop);
