#pragma once
#include "guest/operation/operation.h"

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

/** mirror_pivot_paused: likewise, for a caller that has paused the VM and resumes it. */
bool mirror_pivot_paused(uint32_t vmid, const GuestSection *config, const char *key,
                         GError **error);

/** mirror_pivot_complete: completes the switch of a task that has died, before the VM is resumed.
 *  If that fails, the end of the mirror gives the old volume back to the configuration.
 *  @effect: an EFFECT_PAUSED whose subject is the drive, and whose target is the new node */
void mirror_pivot_complete(const GuestCall *call, const Effect *effect);
