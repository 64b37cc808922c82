#pragma once
#include "guest/power/lifecycle.h"
#include "storage/storage.h"

/*
 * Switches a stopped VM to a set of diverged data on this node, by renaming volumes.
 *
 * The VM moves to this node, and has the lock `rollback` until the end. All present disks are set
 * aside before the first one of the set takes its place, so a disk is missing at every point in
 * between: the VM cannot start from a mixture even if it is unlocked. The set's record has the next
 * step, from which a repeated call continues.
 */
typedef struct {
    const char *name;
    bool may_move; /* the VM may be on another node */
    bool force;    /* also if the data is not known to be of this VM */
} DivergedRestore;

/** diverged_restore: for a task. @call: of the VM diverged_vmid(); its `say` must be set. */
bool diverged_restore(const GuestCall *call, const DivergedRestore *options, GError **error);

/** diverged_restore_check_idle: Errors: Q_ERROR_BUSY: a restore of @name is unfinished */
[[nodiscard]] bool diverged_restore_check_idle(CfsClient *cfs, const char *name, GError **error);

/** diverged_restore_revert: if VM @vmid has left this node in the middle of a restore, returns the
 *  volumes that were already renamed to their set. The caller holds replica_lock(). */
bool diverged_restore_revert(CfsClient *cfs, StorageSet *set, uint32_t vmid, GError **error);
