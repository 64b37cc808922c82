#include "storage/durability.h"
#include <stdlib.h>
#include <string.h>
#include "storage/core/mount_table.h"
#include "storage/core/volume_id.h"
#include "storage/zfs/zfspool_priv.h"
#include "sys/file.h"

enum { MOUNTINFO_MAX_BYTES = 4 << 20 };

struct StorageDurability {
    StorageSet *set;
    GHashTable *datasets; /* name -> result of zfs_get_if_known() */
    char *mountinfo;      /* (nullable) */
};

StorageDurability *
storage_durability_new(StorageSet *set)
{
    StorageDurability *durability = g_new0(StorageDurability, 1);

    durability->set = set;
    durability->datasets =
        g_hash_table_new_full(g_str_hash, g_str_equal, g_free, (GDestroyNotify)g_hash_table_unref);
    return durability;
}

void
storage_durability_free(StorageDurability *durability)
{
    if (durability != NULL) {
        g_hash_table_unref(durability->datasets);
        g_free(durability->mountinfo);
        g_free(durability);
    }
}

/* @dataset: @parent, or a child of it. Source: zfsprops(7), "sync". */
static bool
check_dataset(StorageDurability *durability, const char *parent, const char *dataset, char **reason,
              GError **error)
{
    GHashTable *found = g_hash_table_lookup(durability->datasets, parent);

    if (found == NULL) {
        found = zfs_get_if_known(parent, "sync", error); /* zfs-fuse has none */
        if (found == NULL) {
            return false;
        }
        g_hash_table_insert(durability->datasets, g_strdup(parent), found);
    }
    const char *name = g_hash_table_contains(found, dataset) ? dataset : parent;
    GHashTable *values = g_hash_table_lookup(found, name);
    if (values != NULL && g_strcmp0(g_hash_table_lookup(values, "sync"), "disabled") == 0) {
        *reason = g_strdup_printf("ZFS dataset '%s' has sync=disabled", name);
    }
    return true;
}

/* Returns: (transfer full): @path, or its nearest ancestor that exists, without symbolic links */
static char *
resolve(const char *path)
{
    g_autofree char *existing = g_strdup(path);
    char *real;

    while ((real = realpath(existing, NULL)) == NULL && strcmp(existing, "/") != 0) {
        char *parent = g_path_get_dirname(existing);

        g_free(existing);
        existing = parent;
    }
    return real != NULL ? real : g_steal_pointer(&existing);
}

static bool
check_file(StorageDurability *durability, const char *path, char **reason, GError **error)
{
    g_autofree char *real = resolve(path);
    g_auto(MountEntry) mount = { 0 };

    if (durability->mountinfo == NULL) {
        durability->mountinfo =
            q_file_read("/proc/self/mountinfo", MOUNTINFO_MAX_BYTES, NULL, error);
    }
    if (durability->mountinfo == NULL || !mount_table_find(durability->mountinfo, real, &mount)) {
        return durability->mountinfo != NULL;
    }
    if (strcmp(mount.type, "zfs") == 0) {
        return check_dataset(durability, mount.source, mount.source, reason, error);
    }
    const char *option = mount_entry_no_flush_option(&mount);
    if (option != NULL) {
        *reason = g_strdup_printf("'%s' is mounted with %s", mount.point, option);
    }
    return true;
}

bool
storage_durability_check(StorageDurability *durability, const char *volid, char **reason,
                         GError **error)
{
    g_autoptr(VolumeId) id = volume_id_parse(volid, error);
    Storage *storage =
        id != NULL ? storage_get(durability->set, volume_id_storage(id), error) : NULL;

    *reason = NULL;
    if (storage == NULL) {
        return false;
    }
    if (storage_is_lost(storage)) {
        return q_set_error(error, Q_ERROR_UNREACHABLE, "storage '%s' does not respond",
                           storage_id(storage));
    }
    if (storage_plugin(storage) == &storage_zfspool) {
        g_autofree char *dataset = zfs_dataset(storage_section(storage), volume_id_name(id));

        return check_dataset(durability, zfs_pool(storage_section(storage)), dataset, reason,
                             error);
    }
    g_autofree char *path = storage_path(durability->set, volid, NULL, NULL, NULL, error);
    return path != NULL
           && (path[0] != '/' || g_str_has_prefix(path, "/dev/")
               || check_file(durability, path, reason, error));
}
