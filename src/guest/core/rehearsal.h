#pragma once
#include "guest/core/config.h"

/**
 * guest_rehearsal_isolate:
 * @disks: the keys of the drives that the backup contains
 * @bridge: (nullable): for all NICs; NULL: they have no bridge, and their links are down
 * @notes: gets a line (transfer full) for each option that is left out
 *
 * Changes the configuration of a backup so that its VM cannot affect anything else (B11).
 *
 * Errors: Q_ERROR_INVALID if the VM itself uses @bridge
 */
bool guest_rehearsal_isolate(GuestSection *section, const char *const *disks, const char *bridge,
                             GPtrArray *notes, GError **error);
