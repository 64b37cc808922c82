#pragma once
#include <sys/types.h>
#include "storage/restic/repository.h"

/* restic's shared lock, which keeps `restic prune` away (B5). A thread renews it. */
typedef struct ResticLock ResticLock;

/**
 * restic_lock_take:
 * @repository: must outlive the lock
 * @holder: a process of this node; the lock is stale when it has exited
 * @error: Q_ERROR_BUSY if the repository is locked exclusively
 *
 * Also removes stale locks.
 */
ResticLock *restic_lock_take(const ResticRepository *repository, pid_t holder, GError **error);
void restic_lock_release(ResticLock *lock); /* NULL is fine */
G_DEFINE_AUTOPTR_CLEANUP_FUNC(ResticLock, restic_lock_release)

/** restic_lock_confirm: call it before each write. For any thread. Errors: as restic_lock_check()
 */
[[nodiscard]] bool restic_lock_confirm(ResticLock *lock, GError **error);

/** restic_lock_is_alone: @is_alone: (out): the repository has no lock of another holder */
[[nodiscard]] bool restic_lock_is_alone(const ResticLock *lock, bool *is_alone, GError **error);

/** restic_lock_hand_over: frees @lock and keeps its file, for another process of the same holder.
 *  @id: (out): of that file. Errors: as restic_lock_check() */
bool restic_lock_hand_over(ResticLock *lock, ResticId *id, GError **error);

/** restic_lock_check: Errors: Q_ERROR_CONFLICT if the lock file @id is gone or too old */
[[nodiscard]] bool restic_lock_check(const ResticRepository *repository, const ResticId *id,
                                     GError **error);

/** restic_lock_remove_own: removes the locks of @holder, as far as the storage allows. */
void restic_lock_remove_own(const ResticRepository *repository, pid_t holder);

/** restic_lock_check_none: removes stale locks. Errors: Q_ERROR_BUSY if another one exists */
[[nodiscard]] bool restic_lock_check_none(const ResticRepository *repository, GError **error);

/** restic_lock_check_clock: call it before a prune. Its lock has the time of the
 *  system clock, and a backup would remove one that looks stale. */
[[nodiscard]] bool restic_lock_check_clock(GError **error);
