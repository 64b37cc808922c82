#pragma once
#include "monitor/checks/cluster/upgrade_checks.h"
#include "base/json.h"

/** doctor_result: (transfer full): @findings as `pvecm doctor` lists them, whether accepted or not:
 *  {faults, warnings, findings}. Each has "check" and "remedy", and is a fault or a warning. */
JsonObject *doctor_result(JsonArray *findings);

/** doctor_upgrade: (transfer full): likewise, with only what an upgrade changes for this cluster.
 *  It needs no daemon of this release. @error: /etc/pve is not mounted */
JsonObject *doctor_upgrade(UpgradeFrom from, GError **error);
