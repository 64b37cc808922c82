#pragma once
#include "ops/shutdown/cluster.h"
#include "ops/update/core/state.h"

/** shutdown_plan_vms: (transfer full): the running VMs (ShutdownVm) of the online nodes, in the
 * order in which they stop. Needs quorate-cfsd, but no quorum. */
GPtrArray *shutdown_plan_vms(const ShutdownCluster *cluster);

/** shutdown_plan_order: (transfer full): the same for those of @vmids that exist, running or not */
GPtrArray *shutdown_plan_order(CfsClient *cfs, const GArray *vmids);

/** shutdown_plan_reboot: (transfer full) (nullable): the state of a rolling update that is
 * rebooting its current node, or was doing so at @since_s */
UpdateState *shutdown_plan_reboot(CfsClient *cfs, int64_t since_s);

/** shutdown_plan_add_onboot: adds this node's other VMs with `onboot` to @vms. */
void shutdown_plan_add_onboot(const ShutdownCluster *cluster, GPtrArray *vms);

/** shutdown_plan_commit: commits the record of @request and disarms HA, unless a node has done so.
 */
bool shutdown_plan_commit(const ShutdownCluster *cluster, ShutdownRequest *request, GError **error);
