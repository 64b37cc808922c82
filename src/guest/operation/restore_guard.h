#pragma once
#include "guest/config/call.h"
#include "guest/config/file.h"
#include "guest/core/restore_lock.h"

/* While a VM runs from a backup, its volumes are incomplete. So its lock cannot be skipped or
 * removed, but it lets the VM start, stop and be destroyed (B10). */

/** restore_guard_refuse: the error for an operation on such a VM. Returns: always false */
bool restore_guard_refuse(const GuestSection *section, uint32_t vmid, GError **error);

/** guest_file_check_power_lock: guest_file_check_lock() for the operations that are allowed */
[[nodiscard]] bool guest_file_check_power_lock(const GuestFile *file, bool skiplock,
                                               GError **error);

/** restore_guard_check_write: refuses an update that changes the lock or a disk of such a VM. */
[[nodiscard]] bool restore_guard_check_write(const GuestConfig *before, const GuestFile *file,
                                             GError **error);

/** restore_guard_check_replication: for replication, which ignores other locks. */
[[nodiscard]] bool restore_guard_check_replication(const GuestCall *call, GError **error);
