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

/** guest_hook_cancel_post_start: from any process: makes the task that has run the VM's post-start
 *  hook for at least @limit_ms kill the script, log a warning and continue.
 *  Returns: false: there is no such hook, or it has been cancelled already */
bool guest_hook_cancel_post_start(uint32_t vmid, int64_t limit_ms);

/*
 * post-stop runs once for each run of a VM, before its next pre-start. Usually the task that
 * removes the run record calls it. The LRM removes the record of a dead QEMU without a task, so a
 * marker file, VMID.hooked, says that post-stop is still due. Callers hold the VM's operation lock.
 */
#define GUEST_HOOK_MARKER ".hooked"
enum { GUEST_POST_STOP_MS = 60000 }; /* its time limit: the VM's next start waits for it */

void guest_hook_begin_run(const GuestCall *call);
bool guest_hook_post_stop_is_due(uint32_t vmid); /* needs no lock; true while the hook runs, too */
/** guest_hook_end_run: after the end of QEMU, and of its run record.
 *  @removed_record: by the caller. Then post-stop runs even without a marker, which a reboot
 * removes and release 0.4.0 does not write */
void guest_hook_end_run(const GuestCall *call, bool removed_record);

/** guest_hook_defer_post_stop: for a daemon that serves all VMs, before it starts their work. In
 * this process guest_hook_end_run() then only leaves the marker, and the daemon calls
 *  guest_hook_run_post_stop() in a separate thread for each VM. */
void guest_hook_defer_post_stop(void);
void guest_hook_run_post_stop(const GuestCall *call); /* and removes the marker */
