#include <string.h>
#include "storage/core/volume_id.h"
#include "storage/plugins/plugin.h"

StorageVolume *
storage_raw_volume(const QSection *section, const char *base, const char *name, uint32_t vmid,
                   uint64_t size_bytes)
{
    StorageVolume *volume = g_new0(StorageVolume, 1);

    volume->parent = g_strdup(base);
    volume->volid = base != NULL ? g_strdup_printf("%s:%s/%s", q_section_id(section), base, name)
                                 : g_strdup_printf("%s:%s", q_section_id(section), name);
    volume->content = g_strdup("images");
    volume->format = g_strdup("raw");
    volume->vmid = vmid;
    volume->size_bytes = size_bytes;
    return volume;
}

StorageVolume *
storage_find_in_list(const QSection *section, StorageList list, const char *name, GError **error)
{
    g_autofree char *volid = g_strdup_printf("%s:%s", q_section_id(section), name);
    g_autoptr(GPtrArray) volumes =
        g_ptr_array_new_with_free_func((GDestroyNotify)storage_volume_free);

    if (!list(section, NULL, 0, volumes, error)) {
        return NULL;
    }
    for (guint i = 0; i < volumes->len; i++) {
        if (strcmp(((StorageVolume *)volumes->pdata[i])->volid, volid) == 0) {
            return g_ptr_array_steal_index(volumes, i);
        }
    }
    q_set_error(error, Q_ERROR_NOT_FOUND, "volume '%s' does not exist", volid);
    return NULL;
}

bool
storage_has_no_clones(const QSection *section, StorageList list, const char *name, GError **error)
{
    g_autoptr(GPtrArray) volumes =
        g_ptr_array_new_with_free_func((GDestroyNotify)storage_volume_free);
    g_autofree char *own = g_path_get_basename(name);

    if (!g_str_has_prefix(own, "base-")) {
        return true;
    }
    if (!list(section, "images", 0, volumes, error)) {
        return false;
    }
    for (guint i = 0; i < volumes->len; i++) {
        const StorageVolume *volume = volumes->pdata[i];

        if (volume->parent != NULL && volume_name_is(name, volume->parent)) {
            return q_set_error(error, Q_ERROR_BUSY,
                               "base volume '%s:%s' is still in use by linked clones: '%s'",
                               q_section_id(section), name, volume->volid);
        }
    }
    return true;
}
