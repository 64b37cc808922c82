#pragma once
#include "ops/ops.h"

/* Whether this node works after its update as well as it did before. */

/** update_health_faults: (transfer full): texts by key: stopped services, inactive storages and
 *  conditions that are faults. Errors: they cannot be read */
JsonObject *update_health_faults(Ops *ops, GError **error);

/**
 * update_health_await:
 * @before: (nullable): of update_health_faults(); these faults are tolerated
 *
 * Waits until there is no other fault, and then until every replication job to this node has run.
 * Errors: Q_ERROR_TIMEOUT, with the fault
 */
bool update_health_await(Ops *ops, JsonObject *before, GError **error);

/** update_needs_reboot: a package has asked for one, or a newer kernel is installed. */
bool update_needs_reboot(void);
