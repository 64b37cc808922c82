#pragma once
#include "ha/core/model/env.h"

typedef enum {
    HA_ALIVE,           /* nothing proves it dead: nobody else may start it */
    HA_DEAD_NO_RECORD,  /* no run record */
    HA_DEAD_GUARD,      /* guard < the generation of its node's lease */
    HA_DEAD_POWER,      /* power-off record for that boot */
    HA_DEAD_OTHER_BOOT, /* its node itself, under another boot */
    HA_DEAD_STATED,     /* an operator's recorded statement for that guest */
} HaProof;

/**
 * ha_proof_of_death:
 * @run: (nullable)
 * @lease: (nullable): the agent lease of the node of @run
 * @boot: (nullable): the boot under which that node itself was last seen in an open epoch
 *
 * S34, all of it: "not a member" and "not seen for a while" prove nothing.
 */
HaProof ha_proof_of_death(const HaRun *run, const HaLeaseView *lease, const char *boot);

/**
 * ha_run_is_kept: somebody answers for it: nobody promised to end it (S33), or its guard is a lease
 * that is still renewed, as far as this node hears. Else it has been ended in all likelihood; only
 * taking that lease proves it.
 */
bool ha_run_is_kept(const HaRun *run, const HaLeaseView *lease);
