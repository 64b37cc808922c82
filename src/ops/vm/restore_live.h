#pragma once
#include "ops/vm/restore.h"

/*
 * Restores in which the VM starts before its disks are copied: docs/internals/live-restore.md.
 *
 * Meanwhile the VM has `lock: live-restore` or `lock: rehearsal` (guest/core/restore_lock.h). These
 * functions must run in a task.
 */

/** vm_restore_live: returns when the copy is complete. A failure before the VM's start rolls back.
 *  After a later one, the VM stays on its overlays, and the node continues the restore. */
bool vm_restore_live(Ops *ops, VmRestorePlan *plan, int64_t kib_s, GError **error);

/** vm_rehearse: true only if the guest agent has responded. The VM is removed in any case.
 *  Errors: Q_ERROR_EXISTS if another VM has taken the ID; an unused plan can be run again */
bool vm_rehearse(Ops *ops, VmRestorePlan *plan, int64_t timeout_s, GError **error);

/** vm_restore_continue: completes an interrupted live restore, or removes a rehearsal's VM. */
bool vm_restore_continue(Ops *ops, uint32_t vmid, GError **error);

/** vm_restore_warn_of_loss: before the VM of @file is destroyed or replaced. */
void vm_restore_warn_of_loss(Ops *ops, const GuestFile *file, bool destroys);
