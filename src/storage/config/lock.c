#include "storage/config/lock.h"
#include <string.h>
#include "cfs/client/client_priv.h"
#include "cfs/client/generation_json.h"
#include "storage/core/type.h"
#include "sys/clock.h"
#include "sys/file.h"
#include "sys/log.h"

#define LOCK_DIR "/var/lock/pve-manager"
#define RETRY_MS 100

/* The lease of a volume group outlasts the wait for one renewal and the command after it. Killing
 * LVM when a short lease expires could leave a running VM's device suspended. */
enum {
    GROUP_HOLD_MS = CFS_TIMEOUT_MS + STORAGE_COMMAND_MS + 5000,
    GROUP_LAPSE_MS = GROUP_HOLD_MS + 10000,
};

struct StorageLock {
    QFileLock *file;
    CfsClient *cfs;
    char *lease;
    CfsGeneration generation;
};

static _Thread_local StorageLock *group_lock;  /* of a shared volume group; locks are not nested */
static _Thread_local StorageLock *volume_lock; /* of the shared volume that is being released */

static StorageLock *
lock_file(const char *name, int wait_ms, GError **error)
{
    g_autofree char *path = g_strdup_printf(LOCK_DIR "/pve-%s", name);

    if (!q_file_make_dir(LOCK_DIR, 0755, error)) {
        return NULL;
    }
    QFileLock *file = q_file_lock(path, wait_ms, error);
    if (file == NULL) {
        return NULL;
    }
    StorageLock *lock = g_new0(StorageLock, 1);
    lock->file = file;
    return lock;
}

static bool
request_lease(CfsClient *cfs, const char *name, bool is_long, CfsGeneration *generation,
              GError **error)
{
    if (!is_long) {
        return cfs_lease_take(cfs, name, generation, NULL, error);
    }
    JsonObject *arguments = json_object_new();
    json_object_set_string_member(arguments, "name", name);
    json_object_set_int_member(arguments, "hold_ms", GROUP_HOLD_MS);
    json_object_set_int_member(arguments, "lapse_ms", GROUP_LAPSE_MS);
    g_autoptr(JsonObject) ok = cfs_client_call(cfs, "lease.take", arguments, CFS_TIMEOUT_MS, error);
    if (ok != NULL) {
        *generation = cfs_generation_from_json(ok, "generation");
    }
    return ok != NULL;
}

/* A lease is a node's: it keeps out the others, not our neighbours here. */
static bool
take_lease(StorageLock *lock, CfsClient *cfs, const char *name, bool is_long, int64_t until_ms,
           GError **error)
{
    for (;;) {
        g_autoptr(GError) busy = NULL;

        if (request_lease(cfs, name, is_long, &lock->generation, &busy)) {
            lock->cfs = cfs;
            lock->lease = g_strdup(name);
            return true;
        }
        if (!g_error_matches(busy, Q_ERROR, Q_ERROR_BUSY)) {
            g_propagate_prefixed_error(error, g_steal_pointer(&busy),
                                       "cfs-lock '%s' error: ", name);
            return false;
        }
        if (q_clock_mono_ms() >= until_ms) {
            return q_set_error(error, Q_ERROR_BUSY, "cfs-lock '%s' error: got lock request timeout",
                               name);
        }
        g_usleep(RETRY_MS * 1000);
    }
}

/* @cfs: (nullable): NULL locks this node only */
static StorageLock *
lock_named(CfsClient *cfs, const char *name, bool is_long, int wait_ms, GError **error)
{
    int64_t until_ms = q_clock_mono_ms() + wait_ms;
    g_autoptr(StorageLock) lock = lock_file(name, wait_ms, error);

    return lock != NULL && (cfs == NULL || take_lease(lock, cfs, name, is_long, until_ms, error))
               ? g_steal_pointer(&lock)
               : NULL;
}

StorageLock *
storage_lock(CfsClient *cfs, const QSection *section, int wait_ms, GError **error)
{
    g_autofree char *name = g_strdup_printf("storage-%s", q_section_id(section));
    bool is_shared = cfs != NULL && storage_section_is_shared(section);
    bool is_group = is_shared && storage_type_of(section)->needs_long_lock;
    StorageLock *lock = lock_named(is_shared ? cfs : NULL, name, is_group, wait_ms, error);

    group_lock = is_group ? lock : group_lock;
    return lock;
}

StorageLock *
storage_lock_replica_space(CfsClient *cfs, int wait_ms, GError **error)
{
    return lock_named(cfs, "replica-space", true, wait_ms, error);
}

char *
storage_volume_lock_name(const char *volid)
{
    enum { HASH_DIGITS = 2 }; /* 256 locks, so that the table of leases stays small */
    const char *slash = strrchr(volid, '/');
    const char *name = slash != NULL ? slash + 1 : volid + strcspn(volid, ":") + 1;
    g_autofree char *hash = g_compute_checksum_for_string(G_CHECKSUM_SHA256, name, -1);

    return g_strdup_printf("volume-%.*s", HASH_DIGITS, hash);
}

StorageLock *
storage_lock_volume(StorageSet *set, CfsClient *cfs, const char *volid, int wait_ms, GError **error)
{
    g_autofree char *id = g_strndup(volid, strcspn(volid, ":"));
    const QSection *section = storage_set_section(set, id, error);

    if (section == NULL) {
        return NULL;
    }
    g_autofree char *name = storage_volume_lock_name(volid);
    bool is_shared = cfs != NULL && storage_section_is_shared(section);
    StorageLock *lock = lock_named(is_shared ? cfs : NULL, name, true, wait_ms, error);
    if (lock == NULL) {
        q_prefix_error(error, "cannot lock volume '%s': ", volid);
    }
    volume_lock = is_shared ? lock : volume_lock;
    return lock;
}

static bool
renew(const StorageLock *lock, GError **error)
{
    if (lock == NULL) {
        return true;
    }
    JsonObject *arguments = json_object_new();
    json_object_set_string_member(arguments, "name", lock->lease);
    json_object_set_int_member(arguments, "sent_ms", q_clock_boot_ms());
    cfs_generation_to_json(arguments, "generation", lock->generation);
    g_autoptr(JsonObject) ok =
        cfs_client_call(lock->cfs, "lease.renew", arguments, CFS_TIMEOUT_MS, error);
    return ok != NULL || q_prefix_error(error, "cannot renew the cluster lock '%s': ", lock->lease);
}

bool
storage_lock_renew(GError **error)
{
    return renew(group_lock, error) && renew(volume_lock, error);
}

void
storage_unlock(StorageLock *lock)
{
    if (lock == NULL) {
        return;
    }
    if (lock == group_lock) {
        group_lock = NULL;
    }
    if (lock == volume_lock) {
        volume_lock = NULL;
    }
    if (lock->lease != NULL) {
        g_autoptr(GError) error = NULL;

        /* It lapses by itself; until then others wait. */
        if (!cfs_lease_release(lock->cfs, lock->lease, lock->generation, &error)) {
            q_warn("releasing '%s': %s", lock->lease, error->message);
        }
    }
    q_file_unlock(lock->file);
    g_free(lock->lease);
    g_free(lock);
}
