#pragma once
#include <glib.h>
#include <stdint.h>

/*
 * The thread in which quorate-lrmd runs its lease loop (ha/core/lrm/lease_loop.h), and quorate-crmd
 * renews its lease during a long step. It has a main context of its own. It holds one lock except
 * while it sleeps. Other threads take that lock to use anything that is attached to the context,
 * and must not block while they hold it.
 */
typedef struct HaLeaseThread HaLeaseThread;

/** HaLeaseStep: called after each dispatch. Returns: CLOCK_BOOTTIME in ms of the next call at the
 *  latest */
typedef int64_t (*HaLeaseStep)(gpointer data);

HaLeaseThread *ha_lease_thread_new(void); /* does not run yet */
void ha_lease_thread_free(HaLeaseThread *thread);

GMainContext *ha_lease_thread_context(HaLeaseThread *thread); /* borrowed */
void ha_lease_thread_start(HaLeaseThread *thread, HaLeaseStep step, gpointer data);
void ha_lease_thread_stop(HaLeaseThread *thread); /* waits for it; NULL is fine */

/* The lock is recursive. @thread (nullable): without one there is nothing to lock. */
typedef HaLeaseThread HaLeaseLock;
HaLeaseLock *ha_lease_lock(HaLeaseThread *thread);
void ha_lease_unlock(HaLeaseLock *lock);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(HaLeaseLock, ha_lease_unlock)
