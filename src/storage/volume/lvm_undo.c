#include "storage/volume/lvm_undo.h"
#include <string.h>
#include "storage/node/command.h"
#include "storage/plugins/plugin.h"
#include "sys/process.h"

typedef struct {
    const QSection *section;
    const char *group;
    char *name, *path;  /* NULL on other storages */
    int64_t size_bytes; /* 0: it does not exist */
} UndoVolume;

static void
volume_clear(UndoVolume *volume)
{
    g_free(volume->name);
    g_free(volume->path);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(UndoVolume, volume_clear)

static UndoVolume
volume_of(StorageSet *set, const char *volid)
{
    g_auto(GStrv) parts = g_strsplit(volid, ":", 2);
    Storage *storage = g_strv_length(parts) == 2 ? storage_get(set, parts[0], NULL) : NULL;
    UndoVolume volume = { 0 };

    if (storage != NULL && storage_plugin(storage) == &storage_lvm) {
        volume.section = storage_section(storage);
        volume.group = q_section_get(volume.section, "vgname", "");
        volume.name = g_strdup_printf("snap_%s_undo", parts[1]);
        volume.path = g_build_filename("/dev", volume.group, volume.name, NULL);
    }
    return volume;
}

static bool
read_size(UndoVolume *volume, GError **error)
{
    g_autoptr(JsonArray) rows =
        storage_lvm_report("lvs", "lv", "lv_name,lv_size", volume->group, error);

    for (guint i = 0; rows != NULL && i < json_array_get_length(rows); i++) {
        JsonObject *row = json_array_get_object_element(rows, i);

        if (g_strcmp0(q_json_string(row, "lv_name", ""), volume->name) == 0) {
            volume->size_bytes = q_json_int(row, "lv_size", 0);
        }
    }
    return rows != NULL;
}

char *
lvm_undo_path(StorageSet *set, const char *volid)
{
    g_auto(UndoVolume) volume = volume_of(set, volid);

    return g_steal_pointer(&volume.path);
}

bool
lvm_undo_reserve(StorageSet *set, const char *volid, uint64_t bytes, GError **error)
{
    g_auto(UndoVolume) volume = volume_of(set, volid);
    g_autofree char *size = g_strdup_printf("%" G_GUINT64_FORMAT "k", (bytes + 1023) / 1024);

    if (!read_size(&volume, error)) {
        return false;
    }
    if (volume.size_bytes == 0) {
        return storage_command(NULL, error, "lvcreate", "-aly", "-Wy", "--yes", "--size", size,
                               "--name", volume.name, "--setautoactivation", "n", volume.group,
                               NULL);
    }
    return (uint64_t)volume.size_bytes >= bytes
           || storage_command(NULL, error, "lvextend", "-L", size, volume.path, NULL);
}

static bool
activate(const UndoVolume *volume, GError **error)
{
    return storage_command(NULL, error, "lvchange", "-ay", volume->path, NULL);
}

bool
lvm_undo_activate(StorageSet *set, const char *volid, GError **error)
{
    g_auto(UndoVolume) volume = volume_of(set, volid);

    return read_size(&volume, error) && (volume.size_bytes == 0 || activate(&volume, error));
}

static bool
wipe(const UndoVolume *volume, GError **error)
{
    const char *const argv[] = { "blkdiscard", "--force", "--zeroout", volume->path, NULL };

    return !q_section_get_bool(volume->section, "saferemove", false)
           || (activate(volume, error) && q_run_ok(argv, NULL, NULL, error));
}

bool
lvm_undo_remove(StorageSet *set, const char *volid, GError **error)
{
    g_auto(UndoVolume) volume = volume_of(set, volid);

    return read_size(&volume, error)
           && (volume.size_bytes == 0
               || (wipe(&volume, error)
                   && storage_command(NULL, error, "lvremove", "-f", volume.path, NULL)));
}
