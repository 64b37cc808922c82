#pragma once
#include "monitor/core/finding.h"

/* Why a VM stays down after a failure. */
typedef enum {
    HA_DOWN_NO_QUORUM,
    HA_DOWN_NOT_HA,
    HA_DOWN_DISARMED,
    HA_DOWN_NO_MASTER,
    HA_DOWN_ERROR,
    HA_DOWN_FROZEN,
    HA_DOWN_NOT_FENCED,
    HA_DOWN_UNGUARDED,
    HA_DOWN_REPLICA_HELD,
    HA_DOWN_NO_MEMORY,
    HA_DOWN_NO_NODE,
    HA_DOWN_CANNOT_START,
    HA_DOWN_LOCAL_DISK,
    HA_DOWN_LOCAL_DISKS,
    HA_DOWN_NO_REPLICA_LEFT,
    HA_DOWN_NO_STORAGE,
    HA_DOWN_RULES,
    HA_DOWN_ALREADY, /* it is outside HA, and its node is offline now */
} HaDownCause;

/**
 * ha_statement_stays_down:
 * @nodes: (nullable): the nodes that fail
 * @why: (nullable): the clause of ha_outcome_why_down(), for a cause that has no fixed wording
 *
 * Returns: (transfer full): a finding "vm-stays-down", with vmid, nodes, cause (such as
 * "local-disk") and reason, which is the clause after the colon of "VM 102 would not restart if
 * node1 fails: its disk is only on that node"
 */
JsonObject *ha_statement_stays_down(uint32_t vmid, const char *const *nodes, HaDownCause cause,
                                    const char *why);
