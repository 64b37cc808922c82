#pragma once
#include "needs/needs.h"
#include "ha/core/env.h"
#include "replication/core/sync.h"

/**
 * ha_fitness_apply:
 * @config: of a VM; its node and run record are set
 * @nodes: (element-type GuestNode): the cluster, sorted by name, after guest_nodes_compare()
 * @leaves_lost_storage: its setting storage-loss is "relocate"
 *
 * Fills the fields of @config that say where it can go: unfit, leaves, obstacles, copies,
 * local_disks and no_uplink.
 */
void ha_fitness_apply(HaConfig *config, const GuestNeeds *needs, const GPtrArray *nodes,
                      bool leaves_lost_storage);

/** ha_fitness_apply_sync: after that, for a VM with copies: whether one of them is in sync.
 *  @version: of the file that holds @record */
void ha_fitness_apply_sync(HaConfig *config, const SyncRecord *record, uint64_t version,
                           const GPtrArray *nodes);
