#pragma once
#include "guest/config/file.h"
#include "ops/ops.h"

/* The recovery of a VM that no node can start because some of its disks are not there. */
typedef struct {
    GuestFile *file;
    char *node;      /* that can start it without them */
    GPtrArray *keys; /* char *: the disks */
    GPtrArray *kept; /* char *: those whose volumes stay in the configuration as unused */
    char *text;      /* "scsi1 (tank:vm-100-disk-1), efidisk0 (…)" */
} HaDetachPlan;

void ha_detach_plan_free(HaDetachPlan *plan);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(HaDetachPlan, ha_detach_plan_free)

/**
 * ha_detach_plan:
 * @explanation: of the service, by ha_explain()
 *
 * Chooses the node that lacks the fewest disks, then the one with the newest replica. A disk on a
 * storage that is only lost is never given up, nor is the VM's last disk.
 *
 * Returns: (transfer full) (nullable): NULL unless the service waits in recovery and detaching
 *   disks would let it start
 */
HaDetachPlan *ha_detach_plan(CfsClient *cfs, JsonObject *explanation);

/**
 * ha_accept_loss:
 * @detached: (out) (transfer full) (nullable): a warning that names the disks that were detached,
 *   also if the call fails afterwards
 *
 * Lets the CRM recover @sid from its newest replica, however old, and without the disks of
 * ha_detach_plan(). No volume is deleted.
 *
 * Errors: Q_ERROR_INVALID: neither holds the recovery back
 */
bool ha_accept_loss(CfsClient *cfs, const char *sid, const char *user, char **detached,
                    GError **error);
