#pragma once
#include "cfs/core/config.h"
#include "sim/cfs/point.h"

/*
 * Who may go on (S2-S6), counted anew from what lies on disks: for worlds in which a witness
 * decides or weights change, so that "more than half of the nodes" is not the answer.
 */

/** What lies on the disks now, read once for many questions. */
typedef struct {
    const SimWorld *world;
    SimMask with_point;
    SimPoint points[SIM_NODES_MAX];
    Config *configs[SIM_NODES_MAX]; /* NULL: none */
} SimDisks;

void sim_disks_read(SimDisks *disks, const SimWorld *world);
void sim_disks_clear(SimDisks *disks);
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(SimDisks, sim_disks_clear)

/** sim_config_winner: of these disks, if together they could form an epoch now, the one that wins;
 *  else NULL */
const SimNode *sim_config_winner(const SimDisks *disks, SimMask mask);

/** sim_config_suffices: by the configuration on @node's disk, are these enough for this plan? */
bool sim_config_suffices(const SimNode *node, SimMask mask, Epoch plan);

/** sim_config_may_show: 13: are the installed voters that @node sees enough for its epoch? If it
 * has left its epoch in this very step: do enough disks have @sequence? */
[[nodiscard]] bool sim_config_may_show(const SimNode *node, uint64_t sequence);
