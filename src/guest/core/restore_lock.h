#pragma once
#include "guest/core/config.h"

/* The values of `lock:` while a VM runs from a backup: docs/internals/live-restore.md. */

#define GUEST_LOCK_LIVE_RESTORE "live-restore"
#define GUEST_LOCK_REHEARSAL "rehearsal"
#define GUEST_RESTORE_STORAGE "restoring-from" /* an option: the storage of that backup */

static inline bool
guest_has_restore_lock(const GuestSection *section)
{
    const char *lock = guest_get(section, "lock");

    return g_strcmp0(lock, GUEST_LOCK_LIVE_RESTORE) == 0
           || g_strcmp0(lock, GUEST_LOCK_REHEARSAL) == 0;
}
