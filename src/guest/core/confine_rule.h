#pragma once
#include "guest/core/config.h"

/** guest_is_exempt: the VM has `confine: 0`, so its next QEMU runs as root */
[[nodiscard]] bool guest_is_exempt(const GuestSection *section);

/** guest_confine_check: whether a VM with the option `confine` of @section can start with the
 *  `args` of @with_args. Errors: Q_ERROR_INVALID, whose text names the option that exempts it */
[[nodiscard]] bool guest_confine_check(const GuestSection *section, const GuestSection *with_args,
                                       GError **error);

/** guest_confine_may_weaken: whether changing the VM's option from @present to @value exempts it.
 *  Each is NULL if unset. */
[[nodiscard]] bool guest_confine_may_weaken(const char *present, const char *value);

/* Release 0.5.0 has the option `confine` in datacenter.cfg too. These serve its conversion.
 * @datacenter: (nullable): the text of that file */
#define GUEST_CONFINE_CONVERSION "confine"

/** guest_confine_was_on: whether that release confines the VM */
[[nodiscard]] bool guest_confine_was_on(const GuestSection *section, const char *datacenter);

/** guest_confine_was_off: whether the cluster's `confine: 0` applies to the VM */
[[nodiscard]] bool guest_confine_was_off(const GuestSection *section, const char *datacenter);
