#pragma once
#include "ha/core/model/env.h"

/*
 * A VM that cannot be killed (A6). Only a reset of its node proves it dead, so:
 *
 * 1. The LRM reports it, and after HA_KILL_PATIENCE_MS reports it as overdue (lrm_escalate.c).
 * 2. If the VM is to run and another node could start it, the CRM evacuates the node as for a
 *    maintenance, and orders a reset once that costs nothing (escalation.c).
 * 3. The LRM checks the cost again, and lets its watchdog reset the host. From there on the node is
 *    lost and fenced like any other, so the recovery needs no new kind of proof.
 *
 * If the VM exits before step 3, the node returns to service.
 */
enum { HA_KILL_PATIENCE_MS = 15000 };

/** ha_lrm_wait: (nullable): what the LRM of @node (nullable) has published for @sid */
const HaLrmWait *ha_lrm_wait(const HaWorld *world, const char *node, const char *sid,
                             HaLrmWaitKind kind);

/** ha_unkillable: (nullable): the LRM's report on the recorded run of @config (nullable) */
const HaLrmWait *ha_unkillable(const HaWorld *world, const HaConfig *config);

typedef enum {
    HA_RESET_IS_FREE,
    HA_RESET_COSTS_QUORUM,
    HA_RESET_COSTS_VM,        /* one that works would be stopped */
    HA_RESET_COSTS_MIGRATION, /* one to or from the node */
} HaResetCost;

/** ha_reset_cost: what a reset of @node would cost now.
 *  @sid: (out) (optional): the VM in question, borrowed from @world or @status */
HaResetCost ha_reset_cost(const HaWorld *world, const HaStatus *status, const char *node,
                          const char **sid);
