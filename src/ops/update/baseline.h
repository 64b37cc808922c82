#pragma once
#include "ops/ops.h"

/* Whether this node's update has made the cluster worse, by the judgement of `pvecm doctor` and of
 * the checks that HA places VMs with. */

/** update_baseline_record: (transfer full): {findings: update_findings_count(), vms: the IDs of the
 *  cluster's VMs for which this node has the storages, bridges and devices} */
JsonObject *update_baseline_record(Ops *ops, GError **error);

/**
 * update_baseline_check:
 * @baseline: (nullable): of update_baseline_record()
 * @in_maintenance: as for update_findings_new(). The node's VMs have not started yet, so what
 *   their hook scripts may create need not exist
 *
 * Errors: what has become worse, or why that is not known
 */
[[nodiscard]] bool update_baseline_check(Ops *ops, JsonObject *baseline, bool in_maintenance,
                                         GError **error);
