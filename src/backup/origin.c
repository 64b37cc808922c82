#include "backup/origin.h"
#include <string.h>
#include "backup/identity.h"
#include "backup/restic/site.h"
#include "backup/sha256.h"
#include "storage/backup.h"
#include "storage/config/backup_cluster.h"
#include "storage/restic/backups.h"

struct BackupOrigins {
    CfsClient *cfs;
    StorageSet *set;
    const QSection *section;
    char *cluster, *cluster_name;
    Files *files;         /* (nullable): opened for the first archive */
    uint32_t vmid;        /* of the last volume, as a list has those of a VM together */
    JsonObject *identity; /* (nullable): of that VM */
};

BackupOrigins *
backup_origins_new(CfsClient *cfs, StorageSet *set, const QSection *section, GError **error)
{
    char *cluster = storage_backup_cluster(cfs, error);

    if (cluster == nullptr) {
        return nullptr;
    }
    BackupOrigins origins = { cfs, set, section, cluster, restic_site_own_name(cfs) };
    return g_memdup2(&origins, sizeof origins);
}

void
backup_origins_free(BackupOrigins *origins)
{
    g_clear_pointer(&origins->files, files_close);
    g_clear_pointer(&origins->identity, json_object_unref);
    g_free(origins->cluster);
    g_free(origins->cluster_name);
    g_free(origins);
}

const char *
backup_origins_cluster(const BackupOrigins *origins)
{
    return origins->cluster;
}

static StorageOwner
owner_of_archive(BackupOrigins *origins, const StorageVolume *volume)
{
    g_autofree char *directory = storage_section_folder(origins->section, "backup");
    g_autofree char *name = g_path_get_basename(volume->volid);
    g_autofree char *path = g_build_filename(directory, name, nullptr);
    g_autofree char *log = backup_log_path(path);

    if (origins->files == nullptr) {
        origins->files = files_open(origins->section, nullptr);
    }
    return origins->files != nullptr ? storage_backup_owner(origins->files, log) : (StorageOwner){};
}

StorageOwner
backup_origins_owner(BackupOrigins *origins, const StorageVolume *volume)
{
    const ResticBackup *backup = restic_backup_of(volume);

    if (backup == nullptr) {
        return owner_of_archive(origins, volume);
    }
    if (backup->owner.cluster[0] != '\0' || restic_site_has(origins->cluster_name, &backup->name)) {
        return backup->owner;
    }
    g_autofree char *name = restic_name_cluster(&backup->name);
    return storage_owner_make(name, nullptr);
}

static JsonObject *
identity_of(BackupOrigins *origins, uint32_t vmid)
{
    if (origins->vmid != vmid) {
        g_clear_pointer(&origins->identity, json_object_unref);
        origins->identity = backup_identity_of_vm(origins->cfs, vmid);
        origins->vmid = vmid;
    }
    return origins->identity;
}

bool
backup_origins_is_other_vm(BackupOrigins *origins, const StorageVolume *volume)
{
    return backup_is_of_other_vm(origins->set, volume, identity_of(origins, volume->vmid));
}

bool
backup_origins_may_be_other_vm(BackupOrigins *origins, const StorageVolume *volume)
{
    return backup_may_be_of_other_vm(origins->set, volume->volid,
                                     identity_of(origins, volume->vmid), nullptr);
}

void
backup_origins_describe(BackupOrigins *origins, const StorageVolume *volume, JsonObject *row)
{
    if (origins == nullptr || volume->vmid == 0 || strcmp(volume->content, "backup") != 0) {
        return;
    }
    StorageOwner owner = backup_origins_owner(origins, volume);
    g_autofree char *text = storage_owner_text(&owner, origins->cluster);

    json_object_set_string_member(row, "owner", text);
    if (backup_origins_is_other_vm(origins, volume)) {
        json_object_set_int_member(row, "other-vm", 1);
    }
}
