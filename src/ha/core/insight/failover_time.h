#pragma once
#include "ha/core/insight/trial.h"

/**
 * ha_failover_time:
 * @world: before the trial
 * @trial: after its last run
 * @moves: (element-type HaTrialMove): of that run
 *
 * Estimates the time from the failure until the last of @moves is complete.
 *
 * Returns: (transfer full): {seconds, parts: [{what, seconds}]}
 */
JsonObject *ha_failover_time(const HaWorld *world, const HaTiming *timing, HaTrial *trial,
                             GPtrArray *moves);

/** ha_failover_warning: (transfer full) (nullable): how the failure in @trial harms the VMs of the
 *  remaining nodes */
char *ha_failover_warning(const HaTiming *timing, HaTrial *trial);
