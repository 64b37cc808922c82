#pragma once
#include "needs/needs.h"
#include "ha/core/model/disks.h"
#include "replication/core/sync.h"
#include "storage/core/disk_fault.h"

/**
 * ha_fitness_apply:
 * @config: of a VM; its node and run record are set
 * @nodes: (element-type GuestNode): the cluster, sorted by name, after guest_nodes_compare()
 * @leaves_lost_storage: its setting storage-loss is "relocate"
 *
 * Fills the fields of @config that say where it can go: unfit, leaves, obstacles, copies,
 * local_disks, no_uplink, pending_error and exclusive.
 */
void ha_fitness_apply(HaConfig *config, const GuestNeeds *needs, const GPtrArray *nodes,
                      bool leaves_lost_storage);

/** ha_fitness_apply_faults: after that: adds the obstacles that follow from disk faults, and fills
 *  corruption for one that blocks a recovery.
 *  @needs: (nullable): for a VM without HA. @faults: for each of @nodes, an array of DiskFault */
void ha_fitness_apply_faults(HaConfig *config, const GuestNeeds *needs, const GPtrArray *nodes,
                             const GPtrArray *faults);

/* What the cluster filesystem has on the replication of one VM. */
typedef struct {
    const GPtrArray *job_nodes; /* (nullable) (element-type utf8): both ends of its jobs */
    const DataHistory *history;
    const SyncRecord *record;                 /* (nullable) */
    uint64_t history_version, record_version; /* of their files */
    bool is_scheduled; /* it has jobs, and none is synchronous: @record is from an earlier one */
} HaReplication;

/** ha_fitness_apply_replication: after that, for a VM with copies: ranks them, and fills disks. */
void ha_fitness_apply_replication(HaConfig *config, const GuestNeeds *needs,
                                  const HaReplication *replication, const GPtrArray *nodes);
