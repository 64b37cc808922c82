#include "replication/replica/foreign_locks.h"
#include "guest/power/lifecycle.h"
#include "guest/volume/image_locks.h"
#include "replication/replica/store.h"
#include "replication/state/volumes.h"
#include "sys/clock.h"

enum {
    INTERVAL_MS = 10000,
    WATCH_MS = 60000, /* after a lock was seen: a run hides it while it has the replica lock */
};

struct ForeignLocks {
    GHashTable *by_vmid; /* VMID -> ForeignLock */
    int64_t due_ms, watch_until_ms;
};

static void
lock_free(gpointer lock)
{
    g_free(((ForeignLock *)lock)->holder);
    g_free(lock);
}

ForeignLocks *
foreign_locks_new(void)
{
    ForeignLocks *locks = g_new0(ForeignLocks, 1);

    locks->by_vmid = g_hash_table_new_full(NULL, NULL, NULL, lock_free);
    return locks;
}

/* Our own programs lock an image only under the replica lock.
 * Returns: (transfer full) (nullable) */
static ForeignLock *
find_on_image(uint32_t vmid, const char *path)
{
    g_autoptr(QFileLock) idle = replica_lock(vmid, 0, NULL);

    if (idle == NULL || guest_running(vmid) || !image_is_locked(path, IMAGE_ANY_LOCKER)) {
        return NULL;
    }
    char *vm = image_lock_other_vm(path, IMAGE_ANY_LOCKER, vmid);
    ForeignLock lock = { vm != NULL ? vm : g_strdup("another program"), vm != NULL };
    return g_memdup2(&lock, sizeof lock);
}

/* Returns: (transfer full) (nullable) */
static ForeignLock *
find_on_replica(const Replica *replica, StorageSet *set, const char *all_locks)
{
    GPtrArray *volumes = replica->state != REPLICA_PROMOTED ? replica->now.volumes : NULL;
    ForeignLock *lock = NULL;

    if (volumes == NULL || replication_storage_is_lost(set, volumes)) {
        return NULL;
    }
    for (guint i = 0; lock == NULL && i < volumes->len; i++) {
        g_autofree char *path = replica_image(set, volumes->pdata[i], NULL, NULL, NULL);

        if (path != NULL && image_locks_may_include(all_locks, path)) {
            lock = find_on_image(replica->vmid, path);
        }
    }
    return lock;
}

void
foreign_locks_update(ForeignLocks *locks, StorageSet *set, const GPtrArray *replicas)
{
    int64_t now_ms = q_clock_mono_ms();

    if (now_ms >= locks->watch_until_ms && now_ms < locks->due_ms) {
        return;
    }
    g_autofree char *all_locks = image_locks_read_all();

    locks->due_ms = now_ms + INTERVAL_MS;
    g_hash_table_remove_all(locks->by_vmid);
    for (guint i = 0; i < replicas->len; i++) {
        const Replica *replica = replicas->pdata[i];
        ForeignLock *lock = find_on_replica(replica, set, all_locks);

        if (lock != NULL) {
            g_hash_table_insert(locks->by_vmid, GUINT_TO_POINTER(replica->vmid), lock);
            locks->watch_until_ms = now_ms + WATCH_MS;
        }
    }
}

const ForeignLock *
foreign_locks_find(const ForeignLocks *locks, uint32_t vmid)
{
    return g_hash_table_lookup(locks->by_vmid, GUINT_TO_POINTER(vmid));
}
