#pragma once
#include "ha/core/model/env.h"

/**
 * ha_domain_losses:
 *
 * Tries the loss of each failure domain that has a label (model/domains.h). Without quorum, only
 * the votes are counted.
 *
 * Returns: (transfer full): by name:
 *   domain, nodes, online  online lists those of nodes that are
 *   votes, cluster-votes
 *   restarts, seconds      (optional): the VMs that would restart elsewhere, and by when. Absent if
 *                          there was no trial.
 *   findings               statements (statement.h) with domain, of these kinds:
 *     domain-votes       the other domains are no majority: votes, cluster-votes
 *     domain-quorum      they would be one, but some of their votes are missing now
 *     domain-no-replica  vmid has no usable replica outside the domain
 *     domain-vm-down     vmid stays down for another cause
 *     domain-overcommit  node gets more VMs than its memory holds
 *     domain-suspends    the VMs of the other domains are suspended meanwhile
 */
JsonArray *ha_domain_losses(const HaWorld *world, const HaTiming *timing);
