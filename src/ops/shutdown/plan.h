#pragma once
#include "ops/shutdown/cluster.h"

/** shutdown_plan_vms: (transfer full): the running VMs of the online nodes (order.h), in the order
 *  in which they stop. Needs quorate-cfsd, but no quorum. */
GPtrArray *shutdown_plan_vms(const ShutdownCluster *cluster);

/** shutdown_plan_add_onboot: adds this node's other VMs with `onboot` to @vms. */
void shutdown_plan_add_onboot(const ShutdownCluster *cluster, GPtrArray *vms);

/** shutdown_plan_commit: commits the record of @request and disarms HA, unless a node has done so.
 */
bool shutdown_plan_commit(const ShutdownCluster *cluster, JsonObject *request, GError **error);
