#pragma once
#include "guest/config/call.h"
#include "storage/storage.h"

/** guest_hook: runs the guest's `hookscript`, if it has one: SCRIPT VMID PHASE, with PHASE
 * pre-start, post-start, pre-stop or post-stop. What it prints is said. Only the result of
 * pre-start counts. Errors: Q_ERROR_IO "hookscript error for 100 on pre-start: …" */
bool guest_hook(const GuestCall *call, const char *phase, GError **error);

/** guest_hook_arriving: the same where a guest arrives by a live migration from node @source, which
 *  the script finds in PVE_MIGRATED_FROM. @given_up: (nullable): set by another thread, ends the
 *  script at once (atomic) */
bool guest_hook_arriving(const GuestCall *call, const char *source, const char *phase,
                         const int *given_up, GError **error);
