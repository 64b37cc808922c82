#pragma once
#include "ha/core/lrm/suspended.h"

/*
 * Suspends this node's HA VMs when its lease expires, and resumes or kills them later (safety.md
 * S53 to S58). It is part of the lease loop, which calls everything here under its lock. The slow
 * work is done by steps that the environment carries out.
 */
typedef struct Suspension Suspension;

typedef enum {
    HA_STEP_FREEZE, /* stop, freeze and examine the gate of `generation`, except for `vms` */
    HA_STEP_BLOCK,  /* block the storage of `vms`; fine if it is blocked already */
    HA_STEP_CHECK,  /* verify that block */
    HA_STEP_LIFT,   /* destroy the sockets that dead processes left behind it, then remove it */
    HA_STEP_MOVE,   /* move the VM into a frozen cgroup in the gate of `generation` */
    HA_STEP_THAW,   /* thaw the VM and continue it */
    HA_STEP_KILL,   /* kill the VM while it is frozen, and prove it dead (S30) */
    HA_STEP_BOOST,  /* give the VMs of `generation` the highest CPU weight, and no CPU limit */
    HA_STEP_RELAX,  /* give all VMs their own CPU settings again */
} HaStepKind;

/*
 * Steps take effect in the order in which they were started, and before a later HA_GUARD_END; only
 * a KILL runs beside the others. The environment sets the results under the lease loop's lock, and
 * then steps the loop.
 */
struct HaStep {
    HaStepKind kind;
    HaGeneration generation;
    GPtrArray *vms; /* HaSuspended: copies; exactly one for MOVE, THAW and KILL */
    HaOutcome outcome;
    int budget_ms;    /* of a FREEZE: until the watchdog may fire; t of it is needed at least */
    char *why;        /* with HA_REFUSED */
    GPtrArray *found; /* HaFrozen: added by a FREEZE */
};

HaStep *ha_step_ref(HaStep *step);
void ha_step_unref(HaStep *step);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(HaStep, ha_step_unref)

Suspension *suspension_new(HaEnv *env); /* continues from the note, if there is one */
void suspension_free(Suspension *suspension);

const HaSuspensionNote *suspension_note(const Suspension *suspension); /* the present state */

/**
 * suspension_end:
 * @suspend: false: kill everything in the gate that is not suspended already (S29)
 * @lineage: under which @generation was held
 *
 * Call it with the same arguments until it returns true.
 *
 * Returns: whether each VM in the gate of @generation is suspended or proven dead
 */
bool suspension_end(Suspension *suspension, HaGeneration generation, bool suspend,
                    uint64_t lineage);

/** suspension_set_urgent: whether the VMs of @generation may soon have to drain or exit. */
void suspension_set_urgent(Suspension *suspension, HaGeneration generation, bool urgent);

/** suspension_step: for the time between two ends: verifies the block, kills, and resumes.
 *  @lease: (nullable): held, and watchdogd keeps its deadline and no other */
void suspension_step(Suspension *suspension, const HaLease *lease);

/** suspension_verified: when the newest successful check of the block began. Returns: false: none
 *  has succeeded */
bool suspension_verified(const Suspension *suspension, HaTime *at);
int64_t suspension_wake_ms(const Suspension *suspension); /* G_MAXINT64: no timer is needed */

/* Verdicts of the committed state, for a VM in HA_VM_SUSPENDED; others are ignored. */
void suspension_resume(Suspension *suspension, const char *sid, HaGeneration generation);
void suspension_discard(Suspension *suspension, const char *sid, const char *why);

/** suspension_doom: from now on no deadline is promised and the watchdog is not closed. */
void suspension_doom(Suspension *suspension, const char *why);
