#pragma once
#include "guest/core/config.h"

/**
 * mirror_pivot:
 * @failure: (out) (optional) (transfer full): why the drive stays on its image
 *
 * Ends the copy of the drive @key, if there is one. If the copy is ready, the drive continues on
 * its target. A running VM may be paused for that. Call it without a connection to the monitor.
 *
 * Returns: false if the job may still run
 */
bool mirror_pivot(uint32_t vmid, const GuestSection *config, const char *key, char **failure,
                  GError **error);
