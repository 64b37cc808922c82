#include "storage/volume/group_snapshot.h"
#include <string.h>
#include "storage/core/volume_id.h"
#include "storage/plugins/plugin.h"

/* Returns: the plugin of all of @volids, or NULL if they are not of one snapshot group. Appends the
 * section and the name of each. */
static const StoragePlugin *
find_group(StorageSet *set, GPtrArray *volids, GPtrArray *sections, GPtrArray *names)
{
    const StoragePlugin *common = NULL;
    g_autofree char *first = NULL;

    for (guint i = 0; i < volids->len; i++) {
        g_autoptr(VolumeId) id = volume_id_parse(volids->pdata[i], NULL);
        const Storage *storage = id != NULL ? storage_get(set, volume_id_storage(id), NULL) : NULL;
        const StoragePlugin *plugin = storage != NULL ? storage_plugin(storage) : NULL;
        g_autofree char *group =
            plugin != NULL && plugin->snapshot_group != NULL
                ? plugin->snapshot_group(storage_section(storage), volume_id_name(id))
                : NULL;

        if (group == NULL || (first != NULL && (plugin != common || strcmp(group, first) != 0))) {
            return NULL;
        }
        common = plugin;
        if (first == NULL) {
            first = g_steal_pointer(&group);
        }
        g_ptr_array_add(sections, (gpointer)storage_section(storage));
        g_ptr_array_add(names, g_strdup(volume_id_name(id)));
    }
    return common;
}

bool
storage_can_snapshot_together(StorageSet *set, GPtrArray *volids)
{
    g_autoptr(GPtrArray) sections = g_ptr_array_new();
    g_autoptr(GPtrArray) names = g_ptr_array_new_with_free_func(g_free);

    return find_group(set, volids, sections, names) != NULL;
}

bool
storage_snapshot_together(StorageSet *set, GPtrArray *volids, const char *name, GError **error)
{
    g_autoptr(GPtrArray) sections = g_ptr_array_new();
    g_autoptr(GPtrArray) names = g_ptr_array_new_with_free_func(g_free);
    const StoragePlugin *plugin = find_group(set, volids, sections, names);

    if (plugin == NULL) {
        return q_set_error(error, Q_ERROR_UNSUPPORTED,
                           "cannot create snapshot '%s': the volumes are not in one pool", name);
    }
    return plugin->snapshot_together((const QSection *const *)sections->pdata,
                                     (const char *const *)names->pdata, names->len, name, error)
           || q_prefix_error(error, "cannot create snapshot '%s': ", name);
}
