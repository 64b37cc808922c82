#pragma once
#include "ha/core/lrm/lease_loop.h"
#include "ha/core/model/env.h"

/*
 * The local resource manager: one per node. Carries out what the master decided, and takes and
 * releases the node's lease (safety.md S18, S26, S33). In between, a LeaseLoop keeps the lease.
 */
typedef struct Lrm Lrm;

Lrm *lrm_new(HaEnv *env, LeaseLoop *loop); /* emits its first state; @loop: borrowed */
void lrm_free(Lrm *lrm);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(Lrm, lrm_free)

/**
 * lrm_step:
 *
 * One iteration. Call it on any change (snapshot, heard renewal, answer of watchdogd, a guest's
 * process ended) and at lrm_wake_ms(). Without a call for LEASE_STALL_MS the lease is given up.
 */
void lrm_step(Lrm *lrm, HaEnv *env);
int64_t lrm_wake_ms(const Lrm *lrm); /* env->now().boot_ms */

void lrm_committed(Lrm *lrm, HaEnv *env, uint64_t id, const GError *error); /* as crm_committed() */

/** lrm_job_done: the result of a job that was pending; @rc: HA_RC_*; @why (nullable): it failed.
 *  Steps. */
void lrm_job_done(Lrm *lrm, HaEnv *env, uint64_t id, int rc, const char *why);

typedef enum { HA_SHUTDOWN_DAEMON, HA_SHUTDOWN_REBOOT, HA_SHUTDOWN_POWEROFF } HaShutdown;
/** lrm_shutdown: once; step on until lrm_left(). DAEMON: the guests run on (frozen). */
void lrm_shutdown(Lrm *lrm, HaEnv *env, HaShutdown kind);
/** lrm_restart: as HA_SHUTDOWN_DAEMON, but another LRM follows, which may inherit the lease. */
void lrm_restart(Lrm *lrm, HaEnv *env);
bool lrm_left(const Lrm *lrm);

const char *
lrm_state(const Lrm *lrm); /* "wait_for_agent_lock", "active", "lost_agent_lock", "maintenance" */
HaMode lrm_mode(const Lrm *lrm);
HaGeneration lrm_generation(const Lrm *lrm); /* under which guests run here; {0, 0} */
HaTime lrm_deadline(const Lrm *lrm);         /* D as promised last */
