#pragma once
#include "guest/config/file.h"
#include "guest/power/lifecycle.h"
#include "storage/storage.h"

/*
 * Snapshots of a guest: its disks, its configuration and, if wanted, its memory. For tasks: they
 * wait, and work in the guest's gate when it does not run (S52). `lock` in the configuration keeps
 * others away; a failure leaves the guest as it was, running if it ran.
 */

/** guest_snapshot: @with_ram is dropped, and said, if the guest does not run.
 *  Errors: Q_ERROR_INVALID (name), Q_ERROR_EXISTS, Q_ERROR_UNSUPPORTED: a disk that cannot be
 *  snapshotted is named, with the way out */
bool guest_snapshot(const GuestCall *call, const char *name, const char *description, bool with_ram,
                    GError **error);

/** guest_snapshot_delete: @force: out of the configuration also if a disk's snapshot stays. */
bool guest_snapshot_delete(const GuestCall *call, const char *name, bool force, GError **error);

/** guest_snapshot_unlock: removes the lock that the dead task of a partial snapshot has left. */
void guest_snapshot_unlock(const GuestCall *call);

/** guest_snapshot_delete_later: commits a partial snapshot for the snapshot @name in @volume. */
bool guest_snapshot_delete_later(const GuestCall *call, GuestFile *file, const char *name,
                                 const char *volume, GError **error);

/** guest_rollback: ends a running guest at once, and starts it again if memory was saved or
 *  @start is set. */
bool guest_rollback(const GuestCall *call, const char *name, bool start, GError **error);

/** guest_snapshot_unable: (transfer full): why @section's guest cannot have a snapshot, or NULL. */
char *guest_snapshot_unable(StorageSet *set, const GuestSection *section);

/** guest_snapshot_check_volume: the snapshot @name in @volid, if it has one, is the one in @config.
 *  A replica can keep a deleted snapshot whose name the VM has reused. Errors: Q_ERROR_CONFLICT */
[[nodiscard]] bool guest_snapshot_check_volume(StorageSet *set, const GuestConfig *config,
                                               const char *name, const char *volid, GError **error);

/** guest_snapshot_check: an OperationCheck: the VM's disks can have snapshots. */
[[nodiscard]] bool guest_snapshot_check(const GuestCall *call, gconstpointer unused,
                                        GError **error);
