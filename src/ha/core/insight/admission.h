#pragma once
#include "ha/core/model/env.h"

/**
 * ha_admission:
 *
 * Whether all HA VMs run again after the loss of any one node, and of any two. Each loss is one
 * trial (trial.h), as for what-if. In a large cluster, pairs are only checked for quorum.
 *
 * Returns: (transfer full):
 *   one, two  two is absent in a cluster of fewer than three nodes
 *     ok             no such loss leaves a VM down, and no fact is missing
 *     complete       0: not all of these losses were tried, so ok is 0 too
 *     losses         [{nodes, quorate, why, unplaced: [{sid, statement}]}]: those that leave a VM
 * down overcommitted  [{nodes, node, memory_after, vm_memory}]: after the loss of `nodes` risks
 * [{nodes, sid, why}]: recoveries that may fail; they leave ok as it is warning        (optional):
 * as in what-if, for the first loss that has one unknown   [node]: online nodes whose memory is not
 * known: it does not limit them here doubts    [text]: facts that are missing or stale faults
 * [{node, text}]: daemons, votes and witnesses that a failover cannot count on quorate, disarmed
 *   summary   with its facts: see ha_admission_summarize()
 */
JsonObject *ha_admission(const HaWorld *world, const HaTiming *timing);

/** ha_admission_with: the same. @recoveries: (nullable): gets SID -> {node, loss} for each VM that
 *  would run again after the loss of its own node. loss is in seconds, and absent if unknown. */
JsonObject *ha_admission_with(const HaWorld *world, const HaTiming *timing, JsonObject *recoveries);

/** ha_admission_tolerates: how many nodes may fail, whichever they are: 0, 1 or 2.
 *  @with_overcommit: also if memory is overcommitted then */
int ha_admission_tolerates(JsonObject *admission, bool with_overcommit);

/**
 * ha_world_without_resting:
 *
 * Stopped resources that no rule names have no effect on where the others are recovered, because
 * the CRM takes them last if there are many. A prediction for the others can leave them out.
 *
 * Returns: (transfer full): a copy of @world without them; NULL if they are few
 */
HaWorld *ha_world_without_resting(const HaWorld *world);
