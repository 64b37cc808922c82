#pragma once
#include "guest/config/call.h"

/**
 * restore_copy_run:
 *
 * Completes the VM's live restore from whatever state it is in: mounts the backup again if it has
 * to, copies each drive to its volume, removes the lock, and deletes the replaced disks. After a
 * failure the VM stays on its overlays. For a task that has live_restore_lock().
 */
bool restore_copy_run(const GuestCall *call, GError **error);
