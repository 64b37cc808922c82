#pragma once
#include "ha/planned_outage.h"
#include "ops/ops.h"

/* Keeps HA VMs running while a network change cuts a node off from the cluster.
 * @timeout_s is the option --timeout, or 0. */

/* In passive mode, a link can stay blocked for 20 s after a loss. */
enum { NETWORK_TIMEOUT_S = 30 };

/** network_await_cfs: on a node with HA VMs, nothing else here works while quorate-cfsd restarts.
 *  Errors: Q_ERROR_TIMEOUT: it does not respond */
bool network_await_cfs(Ops *ops, GError **error);

/** network_isolation_limit_ms: how long the node may be cut off before the change is rolled back;
 *  0 if it runs no HA VMs */
int network_isolation_limit_ms(Ops *ops, int timeout_s);

/** network_announce_outage: long enough for the change and its rollback */
PlannedOutage *network_announce_outage(Ops *ops, int timeout_s);

/** network_await_tolerance: until the nodes with HA VMs have raised their tolerance.
 *  Errors: Q_ERROR_TIMEOUT names one that has not, or says why that is unknown */
bool network_await_tolerance(Ops *ops, int timeout_s, GError **error);
