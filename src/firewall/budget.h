#pragma once
#include "cfs/client/client.h"
#include "firewall/core/check.h"

/* Refuses changes that take a VM over its budget of rules (FW_VM_RULES_MAX), with Q_ERROR_FULL. A
 * VM that is over it already may still shrink. */

/** fw_budget_check_nics: before VM @vmid gets more filtered NICs, @nics in all */
[[nodiscard]] bool fw_budget_check_nics(CfsClient *cfs, uint32_t vmid, guint nics, GError **error);

/**
 * fw_budget_check_file:
 * @inputs: with the changed file; for a VM's file also with its NICs. More is loaded as needed.
 * @before, @after: the changed file with its cluster.fw
 */
[[nodiscard]] bool fw_budget_check_file(FwInputs *inputs, CfsClient *cfs, const char *path,
                                        const FwScope *before, const FwScope *after,
                                        GError **error);
