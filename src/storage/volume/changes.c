#include "storage/volume/changes.h"
#include "storage/plugins/plugin.h"

static bool
find_changes(StorageSet *set, const char *volid, const char *base, const char *snapshot,
             ChangeSet *changes, GError **error)
{
    g_autoptr(VolumeId) id = volume_id_parse(volid, error);
    Storage *storage = id != NULL ? storage_get(set, volume_id_storage(id), error) : NULL;

    if (storage == NULL) {
        return false;
    }
    const StoragePlugin *plugin = storage_plugin(storage);
    if (plugin->changes == NULL) {
        return q_set_error(error, Q_ERROR_UNSUPPORTED, "storage type '%s' does not record them",
                           q_section_type(storage_section(storage)));
    }
    return storage_activate(storage, error)
           && plugin->changes(storage_section(storage), volume_id_name(id), base, snapshot, changes,
                              error);
}

bool
storage_changes(StorageSet *set, const char *volid, const char *base, const char *snapshot,
                GArray **written, GArray **holes, GError **error)
{
    g_auto(ChangeSet) changes = change_set_new();

    if (!find_changes(set, volid, base, snapshot, &changes, error)) {
        return q_prefix_error(error, "cannot list the changes of '%s' from '%s' to '%s': ", volid,
                              base, snapshot);
    }
    *written = g_steal_pointer(&changes.written);
    *holes = g_steal_pointer(&changes.holes);
    return true;
}
