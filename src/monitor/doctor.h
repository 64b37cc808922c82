#pragma once
#include "cfs/client/client.h"
#include "monitor/findings.h"
#include "monitor/upgrade_checks.h"
#include "view/view.h"

/**
 * monitor_doctor:
 * @then: (nullable): called after the last check
 *
 * Checks the whole cluster, for `pvecm doctor` and the console's overview: every condition that is
 * notified, without its delay, and what is missing from the setup. It asks no other node, and needs
 * no quorum.
 *
 * Returns: (transfer full): {"faults": N, "warnings": N, "findings": [{"check", "severity", "text",
 *   "remedy", optionally "node" and "vmid"}]}, faults first
 */
JsonObject *monitor_doctor(CfsClient *cfs, ClusterView *view,
                           void (*then)(Doctor *doctor, gpointer data), gpointer data,
                           GError **error);

/** monitor_doctor_upgrade: (transfer full): likewise, with only what an upgrade changes for this
 *  cluster. It needs no daemon of this release. @error: /etc/pve is not mounted */
JsonObject *monitor_doctor_upgrade(UpgradeFrom from, GError **error);
