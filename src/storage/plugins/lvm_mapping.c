#include "storage/plugins/lvm_mapping.h"
#include <string.h>
#include "storage/node/command.h"
#include "sys/file.h"
#include "sys/log.h"

enum { ATTRIBUTE_BYTES = 256 };

/* LVM doubles the hyphens of both names: "my--vg-vm--100--disk--0". */
char *
lvm_mapping_name(const char *group, const char *volume)
{
    g_autoptr(GString) first = g_string_new(group), second = g_string_new(volume);

    g_string_replace(first, "-", "--", 0);
    g_string_replace(second, "-", "--", 0);
    return g_strconcat(first->str, "-", second->str, NULL);
}

static char *
read_attribute(const char *device, const char *attribute)
{
    g_autofree char *path = g_build_filename("/sys/block", device, "dm", attribute, NULL);
    char *text = q_file_read(path, ATTRIBUTE_BYTES, NULL, NULL);

    return text != NULL ? g_strchomp(text) : NULL;
}

/* name -> "LVM-" followed by the UUIDs of the group and of the volume, without hyphens */
static GHashTable *
read_mappings(void)
{
    GHashTable *mappings = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    g_autoptr(GDir) devices = g_dir_open("/sys/block", 0, NULL);

    for (const char *device; devices != NULL && (device = g_dir_read_name(devices)) != NULL;) {
        g_autofree char *name = read_attribute(device, "name");
        g_autofree char *uuid = name != NULL ? read_attribute(device, "uuid") : NULL;

        if (uuid != NULL && g_str_has_prefix(uuid, "LVM-")) {
            g_hash_table_insert(mappings, g_steal_pointer(&name), g_steal_pointer(&uuid));
        }
    }
    return mappings;
}

bool
lvm_mapping_exists(const char *group, const char *volume)
{
    g_autoptr(GHashTable) mappings = read_mappings();
    g_autofree char *name = lvm_mapping_name(group, volume);

    return g_hash_table_contains(mappings, name);
}

bool
lvm_mapping_remove_stale(const char *group, const char *volume, const char *uuid, GError **error)
{
    g_autoptr(GHashTable) mappings = read_mappings();
    g_autofree char *name = lvm_mapping_name(group, volume);
    const char *mapped = g_hash_table_lookup(mappings, name);
    g_autoptr(GString) wanted = g_string_new(uuid);
    g_autoptr(GError) cause = NULL;

    g_string_replace(wanted, "-", "", 0);
    if (mapped == NULL || (uuid != NULL && g_str_has_suffix(mapped, wanted->str))) {
        return true;
    }
    return storage_command(NULL, &cause, "dmsetup", "remove", "--retry", name, NULL)
           || q_wrap_error(
               error, cause, Q_ERROR_BUSY,
               "cannot remove /dev/mapper/%s, the device of an earlier volume with this "
               "name: %s",
               name, cause->message);
}

void
lvm_mapping_remove_idle(const char *group, uint32_t vmid, const char *volume)
{
    g_autoptr(GHashTable) mappings = read_mappings();
    g_autofree char *owner = g_strdup_printf("vm-%u-", vmid);
    g_autofree char *wanted = lvm_mapping_name(group, volume != NULL ? volume : owner);
    GHashTableIter iter;
    gpointer name;

    g_hash_table_iter_init(&iter, mappings);
    while (g_hash_table_iter_next(&iter, &name, NULL)) {
        g_autoptr(GError) error = NULL;
        bool matches = volume != NULL ? strcmp(name, wanted) == 0 : g_str_has_prefix(name, wanted);

        /* The kernel refuses to remove a device that is open. */
        if (matches && !storage_command(NULL, &error, "dmsetup", "remove", (char *)name, NULL)) {
            q_debug("volume %s stays active: %s", (char *)name, error->message);
        }
    }
}
