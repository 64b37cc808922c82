#pragma once
#include "ops/ops.h"

/**
 * vm_recover:
 * @node: where the VM was last started; @user has confirmed that it is off
 *
 * Records that the VM has stopped, so that it can start elsewhere, and logs how to start it here.
 *
 * Errors: Q_ERROR_CONFLICT: @node is a member of the cluster, or the VM was not started there
 */
bool vm_recover(Ops *ops, uint32_t vmid, const char *node, const char *user, GError **error);
