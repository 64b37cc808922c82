#pragma once
#include "ha/core/insight/what_if.h"
#include "ha/core/insight/trial.h"

/* What a prediction means for the running VMs that the CRM does not move. */

/** ha_is_outside_ha: the VM runs, or ran when its node failed, and HA would not restart it */
bool ha_is_outside_ha(const HaWorld *world, const HaConfig *config);

/**
 * ha_other_vms:
 * @world: before @question
 * @trial: after @question
 *
 * Returns: (transfer full): [{sid, node, outcome}] by sid. The outcome is one of:
 *   down       it is outside HA, and its node fails or is offline; with statement (statement.h)
 *   stays      it is outside HA, and keeps running on a node that goes into maintenance
 *   suspended  quorum is lost, and it is tied to the lease of a remaining node
 *   runs       quorum is lost, and it keeps running
 */
JsonArray *ha_other_vms(const HaWorld *world, HaTrial *trial, const HaQuestion *question);
