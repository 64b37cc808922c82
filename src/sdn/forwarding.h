#pragma once
#include "sdn/core/plan.h"
#include "sdn/nat.h"

/*
 * IP forwarding for the gateways of zones. The kernel takes any value but 0 as on. quorate-netd
 * writes 2, so a 1 always comes from the administrator or another program, even after a restart of
 * the daemon. Such forwarding is neither limited nor switched off.
 */

/** sdn_forwarding_update: loads the table of @plan, and switches forwarding on or off. Forwarding
 *  is never switched on without the chain that limits it. */
[[nodiscard]] bool sdn_forwarding_update(SdnNat *nat, const SdnPlan *plan, GError **error);

/** sdn_forwarding_ipv6_setting: the kernel sends no event if this changes from 2 to 1 */
int sdn_forwarding_ipv6_setting(void);

/* Around a program that switches forwarding on as a side effect. */
typedef struct {
    bool ipv4, ipv6;
} SdnForwarding;
SdnForwarding sdn_forwarding_save(void);
bool sdn_forwarding_restore(SdnForwarding saved, GError **error);
