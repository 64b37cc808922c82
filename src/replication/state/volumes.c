#include "replication/state/volumes.h"
#include <string.h>
#include "guest/core/drive.h"
#include "needs/needs.h"
#include "guest/core/volumes.h"
#include "guest/volume/disks.h"

/* Every reference to @volid in @section decides; one that wants the volume copied is enough. */
static void
collect_refused(const GuestSection *section, bool all, GHashTable *wanted, GHashTable *refused)
{
    g_autoptr(GPtrArray) drives = guest_drives(section, NULL);

    for (guint i = 0; drives != NULL && i < drives->len; i++) {
        const GuestDrive *drive = drives->pdata[i];
        bool copied = !drive->cdrom && (all || q_property_bool(drive->options, "replicate", true));
        g_hash_table_add(copied ? wanted : refused, g_strdup(guest_drive_file(drive)));
    }
}

static GHashTable *
refused_volumes(const GuestConfig *config, bool all)
{
    g_autoptr(GHashTable) wanted = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    GHashTable *refused = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    g_autoptr(GPtrArray) snapshots = guest_config_snapshots(config);
    GHashTableIter iter;
    gpointer volid;

    collect_refused(guest_config_main(config), all, wanted, refused);
    for (guint i = 0; i < snapshots->len; i++) {
        collect_refused(guest_config_snapshot(config, snapshots->pdata[i]), all, wanted, refused);
    }
    g_hash_table_iter_init(&iter, wanted);
    while (g_hash_table_iter_next(&iter, &volid, NULL)) {
        g_hash_table_remove(refused, volid);
    }
    return refused;
}

char *
replication_foreign(const GuestSection *section)
{
    g_autoptr(GPtrArray) drives = guest_drives(section, NULL);

    for (guint i = 0; drives != NULL && i < drives->len; i++) {
        const GuestDrive *drive = drives->pdata[i];
        if (!drive->cdrom && guest_drive_file(drive)[0] == '/'
            && q_property_bool(drive->options, "replicate", true)) {
            return g_strdup(drive->id);
        }
    }
    return NULL;
}

/* A disk, or the state of a suspended VM: also while its removal is pending. */
static bool
is_attached(const GuestConfig *config, const char *volid)
{
    g_autofree char *use = guest_volume_use(config, volid);

    return use != NULL && !g_str_has_prefix(use, "snapshot ");
}

static Storage *
storage_of(StorageSet *set, const char *volid, GError **error)
{
    g_autofree char *id = g_strndup(volid, strcspn(volid, ":"));

    return storage_get(set, id, error);
}

bool
replication_storage_is_removed(StorageSet *set, const char *volid)
{
    g_autoptr(GError) error = NULL;

    return storage_of(set, volid, &error) == NULL
           && g_error_matches(error, Q_ERROR, Q_ERROR_NOT_FOUND);
}

bool
replication_volume_is_lost(StorageSet *set, const char *volid)
{
    const Storage *storage = storage_of(set, volid, NULL);

    return storage != NULL && storage_is_lost(storage);
}

GPtrArray *
replication_volumes(StorageSet *set, const GuestConfig *config, uint32_t vmid, bool all,
                    GError **error)
{
    g_autoptr(GPtrArray) owned = guest_disks_owned(config, vmid);
    g_autoptr(GHashTable) refused = refused_volumes(config, all);
    g_autoptr(GPtrArray) volumes = g_ptr_array_new_with_free_func(g_free);
    g_autofree char *foreign = all ? NULL : replication_foreign(guest_config_main(config));

    if (foreign != NULL) {
        q_set_error(error, Q_ERROR_INVALID,
                    "%s is not on a storage and cannot be replicated: set replicate=0", foreign);
        return NULL;
    }
    for (guint i = 0; i < owned->len; i++) {
        const char *volid = owned->pdata[i];
        bool is_unavailable =
            all ? replication_storage_is_removed(set, volid) : storage_of(set, volid, NULL) == NULL;

        if (g_hash_table_contains(refused, volid)
            || (is_unavailable && !is_attached(config, volid))) {
            continue;
        }
        Storage *storage = storage_of(set, volid, error);
        if (storage == NULL) {
            q_prefix_error(error, "volume '%s': ", volid);
            return NULL;
        }
        if (!storage_is_shared(storage)) {
            g_ptr_array_add(volumes, g_strdup(volid));
        }
    }
    return g_steal_pointer(&volumes);
}

GPtrArray *
replication_needed_volumes(StorageSet *set, const GuestConfig *config, uint32_t vmid, bool all)
{
    g_autoptr(GuestNeeds) needs = guest_needs_new(config, vmid);
    g_autoptr(GuestNode) node = guest_node_new("", storage_set_config(set), NULL, NULL);
    g_autoptr(GArray) disks = guest_needs_local_disks(needs, node);
    GPtrArray *volumes = g_ptr_array_new_with_free_func(g_free);

    for (guint i = 0; i < disks->len; i++) {
        const GuestLocalDisk *disk = &g_array_index(disks, GuestLocalDisk, i);

        if (disk->owned && (all || disk->replicate)) {
            g_ptr_array_add(volumes, g_strdup(disk->volume));
        }
    }
    return volumes;
}

GPtrArray *
replication_present_volumes(StorageSet *set, const GuestConfig *config, uint32_t vmid, bool all,
                            GError **error)
{
    GPtrArray *volumes = replication_volumes(set, config, vmid, all, error);

    for (guint i = volumes != NULL ? volumes->len : 0; i-- > 0;) {
        g_autoptr(GError) cause = NULL;

        if (is_attached(config, volumes->pdata[i])) {
            continue;
        }
        bool is_lost = !all && replication_volume_is_lost(set, volumes->pdata[i]);
        g_autoptr(StorageVolume) found =
            is_lost ? NULL : storage_volume_stat(set, volumes->pdata[i], &cause);
        if (is_lost || g_error_matches(cause, Q_ERROR, Q_ERROR_NOT_FOUND)) {
            g_ptr_array_remove_index(volumes, i);
        }
    }
    return volumes;
}

GPtrArray *
replication_data_disks(StorageSet *set, const GuestConfig *config, uint32_t vmid)
{
    g_autoptr(GPtrArray) needed = replication_needed_volumes(set, config, vmid, false);
    g_autoptr(GPtrArray) drives = guest_drives(guest_config_main(config), NULL);
    GPtrArray *volids = g_ptr_array_new_with_free_func(g_free);

    for (guint i = 0; drives != NULL && i < drives->len; i++) {
        const GuestDrive *drive = drives->pdata[i];
        guint index = 0;

        if (!drive->cdrom && q_matches("(ide|sata|scsi|virtio)[0-9]+", drive->id)
            && g_ptr_array_find_with_equal_func(needed, guest_drive_file(drive), g_str_equal,
                                                &index)) {
            g_ptr_array_add(volids, g_ptr_array_steal_index(needed, index));
        }
    }
    return volids;
}

bool
replication_storage_is_lost(StorageSet *set, GPtrArray *volids)
{
    bool lost = false;

    for (guint i = 0; volids != NULL && !lost && i < volids->len; i++) {
        lost = replication_volume_is_lost(set, volids->pdata[i]);
    }
    return lost;
}

GPtrArray *
replication_discarding_drives(StorageSet *set, const GuestConfig *config, uint32_t vmid)
{
    g_autoptr(GPtrArray) volids = replication_needed_volumes(set, config, vmid, false);
    GPtrArray *drives = guest_drives(guest_config_main(config), NULL);

    for (guint i = drives != NULL ? drives->len : 0; i-- > 0;) {
        const GuestDrive *drive = drives->pdata[i];

        if (drive->cdrom || q_property_bool(drive->options, "ro", false)
            || strcmp(q_property_get(drive->options, "discard", "ignore"), "on") != 0
            || !g_ptr_array_find_with_equal_func(volids, guest_drive_file(drive), g_str_equal,
                                                 NULL)) {
            g_ptr_array_remove_index(drives, i);
        }
    }
    return drives != NULL ? drives : g_ptr_array_new();
}
