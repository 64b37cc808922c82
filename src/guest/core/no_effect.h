#pragma once
#include "guest/core/config.h"

/**
 * guest_no_effect:
 *
 * Finds the options that are stored but do nothing, always or in this configuration, and those with
 * which the VM cannot start.
 *
 * Returns: (transfer full) (element-type utf8): one message for each, starting with "KEY: "
 */
GPtrArray *guest_no_effect(const GuestSection *section);
