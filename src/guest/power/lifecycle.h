#pragma once
#include "guest/config/call.h"
#include "guest/qemu/process.h"

/*
 * A guest's life on this node: the same code for `qm`, the API and the LRM.
 *
 * guest_start() must run in a process that serves this one guest (a task): it enters the guest's
 * gate (guest/qemu/gate.h). All calls wait; none may run in a daemon's main loop. The guest's QEMU
 * becomes a child of init and outlives whoever started it.
 */

/**
 * guest_start:
 *
 * S40: enter the gate, commit the run record on condition of the configuration read, no other
 * record and (HA) the lease, only then QEMU with -S, then `cont`. A failed start leaves neither a
 * process nor a record.
 *
 * Errors: Q_ERROR_NOT_FOUND (no such guest here, or the generation is over), Q_ERROR_EXISTS
 *   ("VM N already running"), Q_ERROR_BUSY (locked), Q_ERROR_CONFLICT (a run record that is not
 *   proven dead, or the configuration or lease changed), Q_ERROR_UNKNOWN (the commit's outcome is
 *   not known: nothing was started, the record may stand until guest_reconcile()), Q_ERROR_INVALID,
 *   Q_ERROR_IO, Q_ERROR_TIMEOUT
 */
bool guest_start(const GuestCall *call, GError **error);

/** guest_suspend: to disk: saves memory and devices on @storage (nullable: chosen) and ends QEMU;
 *  guest_start() goes on from there. On failure the guest runs on. */
bool guest_suspend(const GuestCall *call, const char *storage, GError **error);

/** guest_stop: QMP quit, then SIGTERM, then SIGKILL of the gate; proves it dead, clears the record.
 *  A guest that does not run is fine. Default timeout 60 s before force. */
bool guest_stop(const GuestCall *call, GError **error);

/** guest_shutdown: by agent or ACPI button; after the timeout (`startup down=`, else 60 s) as
 *  guest_stop() if @force_stop, else Q_ERROR_TIMEOUT "VM quit/powerdown failed - got timeout". */
bool guest_shutdown(const GuestCall *call, bool force_stop, GError **error);

/** guest_reboot: guest_shutdown() without force, then guest_start(); also if the caller dies
 * between them, but not if somebody else stops, starts or moves it meanwhile. Not for a guarded
 * guest, which its manager starts again. */
bool guest_reboot(const GuestCall *call, GError **error);
[[nodiscard]] bool guest_check_can_reboot(uint32_t vmid, GError **error); /* Errors: Q_ERROR_BUSY */

/** guest_reset: a paused VM stays paused; one that has halted for another reason boots. */
bool guest_reset(const GuestCall *call, GError **error);

/** guest_pause, guest_resume: stop the CPUs, let them run; resume also wakes a guest that sleeps,
 * and boots one that has powered off. A backup's lock is no obstacle. Resume refuses while the run
 *  record is not this QEMU's (S49). */
bool guest_pause(const GuestCall *call, GError **error);
bool guest_resume(const GuestCall *call, GError **error);

/** guest_kill: at once, without QMP or configuration: gate, proof (S30), then the record. Works
 * while cfsd is away, when only the record stays (cleared by guest_reconcile()); then true with a
 * line said. @cfs may be NULL. */
bool guest_kill(const GuestCall *call, GError **error);
