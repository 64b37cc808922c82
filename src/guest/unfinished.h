#pragma once
#include "guest/file.h"
#include "guest/lifecycle.h"

/*
 * Guests and snapshots that wait to go on. A command that was killed, or stopped as a task, leaves
 * a guest that stands still with frozen file systems, a QEMU that never ran or still copies a disk,
 * a guest that was shut down to be started again, or a snapshot that is half made or half removed.
 * Whoever works on a guest has its file lock: what is found without one is finished by the node's
 * steward. So is the pause of a guest whose storage was full or away.
 */

/** guest_still_begin: notes that the guest is about to be frozen or stopped for a moment, so that
 * it goes on even if nobody lives to say so. Under its file lock. */
void guest_still_begin(const GuestCall *call);
void guest_still_end(const GuestCall *call);
bool guest_still_is_noted(uint32_t vmid); /* it goes on, or was never stopped */

/** guest_freeze_begin: notes that the VM's file systems are about to be frozen. End it only when
 *  the agent has confirmed the thaw. */
void guest_freeze_begin(const GuestCall *call);
void guest_freeze_end(const GuestCall *call);

/** guest_migration_begin: notes the state to which the VM returns if it stays on this node. End it
 *  only when the VM is in that state. @is_paused: by its user */
void guest_migration_begin(const GuestCall *call, bool is_paused);
void guest_migration_end(const GuestCall *call);

/** guest_paused_settle: a VM that its user has paused takes its disks back after its memory was
 *  sent or saved, and stays paused. Returns: false with a warning in the log */
bool guest_paused_settle(const GuestCall *call);

/** guest_start_begin: notes that a QEMU of run @start_id is about to exist that nobody has let run
 *  yet: if nobody lives to do so, it ends, or goes on with the memory that it has been given. */
void guest_start_begin(const GuestCall *call, const char *start_id);
void guest_start_end(const GuestCall *call); /* it runs, or there is none */
bool guest_start_is_noted(uint32_t vmid);

/** guest_start_wait: waits up to @timeout_ms for a start that has launched QEMU to let the VM run,
 *  or to fail. Call it without a connection to the monitor, which the start needs. */
void guest_start_wait(uint32_t vmid, int timeout_ms);

bool guest_still_any(void); /* cheap */

/** guest_copy_begin: notes that QEMU is about to copy a disk, which it goes on with even if the
 *  command dies. The note goes when there is no copy any more. */
void guest_copy_begin(const GuestCall *call);

/** guest_copies_settle: ends copies whose command has died, under the guest's file lock: before its
 *  memory is saved or moved, which QEMU would not survive. */
bool guest_copies_settle(const GuestCall *call, const GuestFile *file, GError **error);

/** guest_reboot_begin: notes that the guest is about to be shut down to be started again: if nobody
 *  lives to do so, its node does. @timeout_s: it may take so long to shut down */
bool guest_reboot_begin(const GuestCall *call, int timeout_s, GError **error);

bool guest_reboot_is_noted(uint32_t vmid);
void guest_reboot_end(uint32_t vmid); /* it was started, or somebody wants something else of it */

/** guest_storage_note: the guest was paused by an error of its storage, which may be full, or away:
 *  it tries again each minute. */
void guest_storage_note(uint32_t vmid);

/** guest_unfinished_settle: lets such guests go on, and has such snapshots removed by tasks. */
void guest_unfinished_settle(CfsClient *cfs);
