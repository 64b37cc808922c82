#pragma once
#include "base/error.h"

/* The first line of a host's corosync.conf that stands in for the cluster's file. */
#define COROSYNC_FALLBACK_MARK "# Fallback: Corosync cannot start with /etc/pve/corosync.conf.\n"

/**
 * corosync_test:
 *
 * Runs `corosync -t` on @text. That resolves host names, so it can take seconds.
 *
 * Errors: Q_ERROR_INVALID with Corosync's reason; any other if the test could not be completed
 */
bool corosync_test(const char *text, GError **error);
