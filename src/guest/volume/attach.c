#include "guest/volume/attach.h"
#include <string.h>
#include "base/sorted.h"
#include "guest/core/references.h"
#include "guest/core/volumes.h"
#include "storage/config/lock.h"
#include "storage/volume/reserve.h"

enum { LOCK_WAIT_MS = 10000 };

struct GuestAttach {
    GPtrArray *locks; /* StorageLock */
};

void
guest_attach_end(GuestAttach *attach)
{
    if (attach != NULL) {
        g_ptr_array_unref(attach->locks);
        g_free(attach);
    }
}

/* Returns: (transfer full): a set of volume IDs. A cloud-init image is created at each start. */
static GHashTable *
disks_of(const char *text)
{
    g_autoptr(GPtrArray) references = guest_references(text != NULL ? text : "", NULL);
    GHashTable *disks = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);

    for (guint i = 0; i < references->len; i++) {
        const VolumeReference *reference = references->pdata[i];

        if (reference->use == VOLUME_USE_DISK && reference->snapshot == NULL
            && reference->volume[0] != '/' && !guest_volume_is_cloudinit(reference->volume)) {
            g_hash_table_add(disks, g_strdup(reference->volume));
        }
    }
    return disks;
}

static bool
check_exists(StorageSet *set, const char *volid, GError **error)
{
    g_autoptr(GError) cause = NULL;
    g_autoptr(StorageVolume) volume = storage_volume_stat(set, volid, &cause);

    if (g_error_matches(cause, Q_ERROR, Q_ERROR_NOT_FOUND)) {
        return q_set_error(error, Q_ERROR_CONFLICT, "volume '%s' was deleted or renamed meanwhile",
                           volid);
    }
    return volume != NULL || q_propagate_error(error, &cause);
}

static bool
check_finished(StorageSet *set, CfsClient *cfs, const char *volid, GError **error)
{
    g_autoptr(GPtrArray) journal = storage_journal_entries(cfs, error);

    return journal != NULL
           && (!storage_volume_is_unfinished(set, journal, volid)
               || q_set_error(error, Q_ERROR_BUSY,
                              "volume '%s' belongs to an operation that has not finished", volid));
}

GuestAttach *
guest_attach_begin(StorageSet *set, CfsClient *cfs, const char *before, const char *after,
                   GPtrArray *made, GError **error)
{
    g_autoptr(GHashTable) old = disks_of(before), new = disks_of(after);
    g_autoptr(GHashTable) held = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    g_autoptr(GPtrArray) volumes = q_sorted_keys(new);
    g_autoptr(GuestAttach) attach = g_new0(GuestAttach, 1);

    attach->locks = g_ptr_array_new_with_free_func((GDestroyNotify)storage_unlock);
    for (guint i = 0; i < volumes->len; i++) {
        const char *volid = volumes->pdata[i];

        if (g_hash_table_contains(old, volid)
            || g_ptr_array_find_with_equal_func(made, volid, g_str_equal, NULL)) {
            continue;
        }
        if (g_hash_table_add(held, storage_volume_lock_name(volid))) {
            StorageLock *lock = storage_lock_volume(set, cfs, volid, LOCK_WAIT_MS, error);

            if (lock == NULL) {
                return NULL;
            }
            g_ptr_array_add(attach->locks, lock);
        }
        if (!check_exists(set, volid, error) || !check_finished(set, cfs, volid, error)) {
            return NULL;
        }
    }
    return g_steal_pointer(&attach);
}
