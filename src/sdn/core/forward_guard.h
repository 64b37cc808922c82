#pragma once
#include "sdn/core/plan.h"

/* The kernel forwards between all devices or none. Where quorate-netd has switched that on, this
 * chain limits it to packets from and to the zones. */
typedef struct {
    bool ipv4, ipv6;    /* quorate-netd forwards that family, not the administrator */
    GPtrArray *devices; /* char *: those for which the administrator has switched IPv4 on */
} SdnForwardGuard;

/** sdn_forward_guard_text: (transfer full) (nullable): plan->nat, and the chain if it is needed */
char *sdn_forward_guard_text(const SdnPlan *plan, const SdnForwardGuard *guard);
