#pragma once
#include "guest/core/config.h"

typedef enum {
    GUEST_CONFINE_UNSET,    /* neither the VM nor the cluster asks for it */
    GUEST_CONFINE_DISABLED, /* the VM has confine: 0 */
    GUEST_CONFINE_HAS_ARGS, /* only the cluster asks for it, and the VM has args */
    GUEST_CONFINE_ON,
} GuestConfineRule;

/** guest_confine_rule: whether the next QEMU of a VM is confined.
 *  @by_default: the option `confine` of datacenter.cfg */
GuestConfineRule guest_confine_rule(const GuestSection *section, bool by_default);

/** guest_confine_ends_with: whether a VM with @section would not be confined after a rollback to
 *  @snapshot, although it is now. The same holds for a clone of @snapshot. */
bool guest_confine_ends_with(const GuestSection *section, const GuestSection *snapshot,
                             bool by_default);

/** guest_confine_may_weaken: whether changing the VM's option from @present to @value can leave it
 *  less confined. Each is NULL if unset. */
bool guest_confine_may_weaken(const char *present, const char *value);
