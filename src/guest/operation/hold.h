#pragma once
#include "guest/config/call.h"

/*
 * Safety rule S52: whatever opens a guest's disks for writing does so in the guest's gate, under a
 * run record; nobody can start the guest meanwhile, here or elsewhere. For tasks and commands that
 * have the guest's file lock and serve this guest alone, never for a daemon.
 */
typedef struct GuestHold GuestHold;

/** guest_hold_take: Errors: Q_ERROR_BUSY "VM N is running", Q_ERROR_CONFLICT: it may run elsewhere
 */
GuestHold *guest_hold_take(const GuestCall *call, GError **error);

/** guest_hold_beside: as guest_hold_take(), but a guest that runs has its record already. The
 * caller joins the gate of its QEMU, so that whatever kills the VM kills the caller too. */
GuestHold *guest_hold_beside(const GuestCall *call, GError **error);
void guest_hold_free(GuestHold *hold);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(GuestHold, guest_hold_free)
