#include "backup/weakness.h"
#include <string.h>
#include "backup/vm_config.h"
#include "base/network_fs.h"
#include "storage/files/folder.h"
#include "storage/restic/store.h"

/* Reads only the list of mounts, because a dead server would block anything else. */
static bool
is_on_system_disk(const char *path)
{
    g_autofree char *directory = g_canonicalize_filename(path, "/");

    while (!q_is_word_of("/ /var /var/lib /var/lib/vz /home /srv", directory)) {
        g_auto(GStrv) mount = storage_folder_mount(directory);
        g_autofree char *child = directory;

        directory = g_path_get_dirname(child);
        if (mount != NULL) {
            return false;
        }
    }
    g_auto(GStrv) mount = storage_folder_mount(directory);
    return mount == NULL || q_network_fs_of(mount[1]) == Q_NETWORK_FS_NONE;
}

bool
backup_storage_is_shared(const StorageConfig *storages, const char *id)
{
    const QSection *section = id != NULL ? storage_config_find(storages, id, NULL) : NULL;

    if (section == NULL || !storage_section_is_shared(section)) {
        return false;
    }
    const char *repository =
        restic_is_storage(section) ? q_section_get(section, "repository", "") : "";
    return repository[0] != '/' || !is_on_system_disk(repository);
}

const char *
backup_weakness(const GuestConfig *config, const StorageConfig *storages, const char *target)
{
    g_autoptr(GPtrArray) volumes =
        config != NULL ? backup_volumes(guest_config_main(config)) : g_ptr_array_new();
    bool has_disk = false, includes_disk = false, includes_local = false, is_beside = false;

    for (guint i = 0; i < volumes->len; i++) {
        const BackupVolume *volume = volumes->pdata[i];
        g_autofree char *id = g_strndup(volume->volume, strcspn(volume->volume, ":"));

        if (q_is_word_of("efidisk0 tpmstate0", volume->key)) {
            continue;
        }
        has_disk = true;
        if (volume->included) {
            includes_disk = true;
            includes_local = includes_local || !backup_storage_is_shared(storages, id);
            is_beside = is_beside || g_strcmp0(id, target) == 0;
        }
    }
    return has_disk && !includes_disk                                      ? BACKUP_WITHOUT_DISKS
           : includes_local && !backup_storage_is_shared(storages, target) ? BACKUP_ON_SAME_NODE
           : is_beside                                                     ? BACKUP_ON_SAME_STORAGE
                                                                           : NULL;
}
