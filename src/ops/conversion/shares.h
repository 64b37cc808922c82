#pragma once
#include "ops/conversion/table.h"

/** conversion_approve_shares: approves the hook scripts and links that are on shares now, and the
 * root-only options that the VMs have (storage/files/approvals.h). Each storage is converted once,
 * by a node on which it is active, so an unreachable one leaves no other storage open to changes.
 */
[[nodiscard]] bool conversion_approve_shares(const Conversion *conversion, GError **error);
