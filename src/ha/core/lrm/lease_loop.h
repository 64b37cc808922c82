#pragma once
#include "ha/core/lrm/suspended.h"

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
 * When the lease expires, the VMs are suspended instead of killed (suspension.h) if the main loop
 * has allowed that. They stay with this loop until they are resumed or proven dead.
 */
typedef struct LeaseLoop LeaseLoop;

#define LEASE_STALL_MS 60000

typedef enum {
    LEASE_NONE,
    LEASE_HELD,    /* renewed and promised */
    LEASE_CLOSING, /* being released in order: still renewed, but no VM may use it */
    LEASE_ENDING,  /* expired or lost: its VMs are being suspended or killed */
} LeasePhase;

typedef struct {
    LeasePhase phase;
    HaGeneration generation;
    HaTime heard;        /* s */
    HaTime deadline;     /* D, as promised last */
    uint64_t local_ends; /* begun so far: one may begin and finish between two check-ins */

    guint suspended;          /* VMs, including those that are being resumed or killed */
    bool doomed;              /* the watchdog is left to reset this host */
    HaGeneration ended;       /* this and earlier generations must not be continued */
    HaGeneration block_owner; /* expired, but has the deadline of the storage block; or {0, 0} */
    HaTime block_deadline;    /* the first that this process promised for it */
} LeaseState;

/** LeaseLockFunc: takes (@lock true) or releases the lock that every call below runs under. */
typedef void (*LeaseLockFunc)(HaEnv *env, bool lock);

/**
 * lease_loop_new:
 * @env: borrowed; read, commit, submit and power are not used; the others are, with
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
/** lease_loop_reset_host: kills the VMs of a held lease, and leaves the watchdog to reset the host
 *  even if they all exit. */
LeaseState lease_loop_reset_host(LeaseLoop *loop, const char *why);
/** lease_loop_give_back: in LEASE_NONE: for a lease that expired before the loop got it. */
void lease_loop_give_back(LeaseLoop *loop, HaGeneration generation);

/** lease_loop_set_policy: until its first call, an expired lease kills the VMs. */
void lease_loop_set_policy(LeaseLoop *loop, uint64_t lineage);
GPtrArray *lease_loop_suspended(LeaseLoop *loop); /* (transfer full) (element-type HaSuspended) */
/* These two take effect with the next check-in. */
/** lease_loop_resume: the RESUME of a suspended VM is committed under @generation. */
void lease_loop_resume(LeaseLoop *loop, const char *sid, HaGeneration generation);
/** lease_loop_discard: a suspended VM cannot be resumed. */
void lease_loop_discard(LeaseLoop *loop, const char *sid, const char *why);
