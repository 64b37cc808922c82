#pragma once
#include "guest/core/config.h"
#include "guest/power/lifecycle.h"

/**
 * guest_pending_check:
 * @config: of a running VM, with the changes of a request in [PENDING]
 * @keys: %NULL-terminated: those that the request names
 * @key: (out) (transfer full): with an error, the one of @keys that the running VM cannot take
 *   either. NULL if there is none: the changes may be meant for another node, or be incomplete.
 *
 * Checks that this node could start the VM with its pending changes. Drives and NICs other than
 * @keys are left out, and so is a fault that the VM has without the changes.
 */
[[nodiscard]] bool guest_pending_check(const GuestCall *call, const GuestConfig *config,
                                       const char *const *keys, char **key, GError **error);
