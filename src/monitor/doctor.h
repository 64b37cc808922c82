#pragma once
#include "cfs/client.h"
#include "view/view.h"

/**
 * monitor_doctor:
 *
 * Checks the whole cluster, for `pvecm doctor` and the console's overview: every condition that is
 * notified, without its delay, and what is missing from the setup. It asks no other node, and needs
 * no quorum.
 *
 * Returns: (transfer full): {"faults": N, "warnings": N, "findings": [{"check", "severity", "text",
 *   "remedy", optionally "node" and "vmid"}]}, faults first
 */
JsonObject *monitor_doctor(CfsClient *cfs, ClusterView *view, GError **error);
