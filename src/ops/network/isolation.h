#pragma once
#include "ops/ops.h"

/* Keeps a node's HA VMs running while a network change cuts it off from the cluster.
 * @timeout_s is the option --timeout, or 0. */

/** network_isolation_limit_ms: how long the node may be cut off before the change is rolled back;
 *  0 if it runs no HA VMs */
int network_isolation_limit_ms(Ops *ops, int timeout_s);

/**
 * network_raise_tolerance: makes the node's HA tolerance outlast the change and its rollback.
 * @force: only warn if that fails
 * @hold: (out) (nullable): the tolerance stays raised until this is freed
 *
 * Errors: Q_ERROR_BUSY if the change would put HA VMs at risk
 */
bool network_raise_tolerance(Ops *ops, int timeout_s, bool force, CfsClient **hold, GError **error);
