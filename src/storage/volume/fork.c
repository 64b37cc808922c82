#include "storage/volume/fork.h"
#include "storage/config/lock.h"
#include "storage/core/volume_id.h"
#include "storage/volume/deletion_gate.h"
#include "storage/zfs/zfspool_priv.h"

bool
storage_can_fork(StorageSet *set, const char *volid)
{
    g_autoptr(VolumeId) id = NULL;
    const Storage *storage = storage_of_volume(set, volid, &id, NULL);

    return storage != NULL && storage_plugin(storage)->fork != NULL;
}

bool
storage_fork(StorageSet *set, CfsClient *cfs, const char *from, const char *snapshot,
             const char *to, GError **error)
{
    g_autoptr(VolumeId) source = NULL, target = volume_id_parse(to, error);
    Storage *storage = target != NULL ? storage_of_volume(set, from, &source, error) : NULL;

    if (storage == NULL || !storage_activate(storage, error)) {
        return false;
    }
    const StoragePlugin *plugin = storage_plugin(storage);
    const QSection *section = storage_section(storage);
    g_assert(plugin->fork != NULL);
    g_autoptr(StorageLock) lock = storage_lock(cfs, section, STORAGE_LOCK_WAIT_MS, error);
    return (lock != NULL
            && plugin->fork(section, volume_id_name(source), snapshot, volume_id_name(target),
                            error))
           || q_prefix_error(error, "cannot create '%s' as a clone of '%s': ", to, from);
}

bool
storage_fork_shrink(StorageSet *set, const char *volid, uint64_t size_bytes, GError **error)
{
    g_autoptr(VolumeId) id = NULL;
    const Storage *storage = storage_of_volume(set, volid, &id, error);

    if (storage == NULL || !deletion_gate_pass(set, NULL, volid, DELETION_REPLICA, error)) {
        return false;
    }
    const StoragePlugin *plugin = storage_plugin(storage);
    return plugin->shrink != NULL
               ? plugin->shrink(storage_section(storage), volume_id_name(id), size_bytes, error)
               : q_set_error(error, Q_ERROR_UNSUPPORTED, "'%s' cannot be shrunk", volid);
}

uint64_t
storage_referenced_bytes(StorageSet *set, const char *volid)
{
    g_autoptr(VolumeId) id = NULL;
    const Storage *storage = storage_of_volume(set, volid, &id, NULL);

    if (storage == NULL || storage_plugin(storage) != &storage_zfspool) {
        return 0;
    }
    g_autofree char *dataset = zfs_dataset(storage_section(storage), volume_id_name(id));
    g_autofree char *text = zfs_get_one(dataset, "referenced", NULL);
    return text != NULL ? g_ascii_strtoull(text, NULL, 10) : 0;
}

bool
storage_fork_reclaim(StorageSet *set, const char *volid, GError **error)
{
    g_autoptr(VolumeId) id = NULL;
    const Storage *storage = storage_of_volume(set, volid, &id, error);

    if (storage == NULL || storage_plugin(storage)->reclaim == NULL) {
        return storage != NULL;
    }
    return storage_plugin(storage)->reclaim(storage_section(storage), volume_id_name(id), error)
           || q_prefix_error(error, "cannot return the snapshots of '%s' to it: ", volid);
}
