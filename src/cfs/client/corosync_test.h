#pragma once
#include "base/error.h"

/**
 * corosync_test:
 *
 * Runs `corosync -t` on @text. That resolves host names, so it can take seconds.
 *
 * Errors: Q_ERROR_INVALID with Corosync's reason; any other if the test could not be completed
 */
bool corosync_test(const char *text, GError **error);
