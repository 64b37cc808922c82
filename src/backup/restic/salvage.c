#include "backup/restic/salvage.h"
#include <unistd.h>
#include "storage/restic/backups.h"
#include "storage/restic/completeness.h"

char *
restic_salvage_command(const char *storage, uint32_t vmid)
{
    return g_strdup_printf("pvesm verify %s --vmid %u --remove-damaged 1", storage, vmid);
}

char *
restic_incomplete_text(const char *storage, uint32_t vmid, ResticPeriod period)
{
    g_autofree char *first = restic_time_text(period.first_s);
    g_autofree char *last = restic_time_text(period.last_s);

    if (period.first_s == period.last_s) {
        g_autofree char *name = restic_volume_name(vmid, period.last_s);

        return g_strdup_printf("backup '%s:%s' lacks data", storage, name);
    }
    return g_strdup_printf("backups of VM %u on storage '%s' from %s to %s lack data", vmid,
                           storage, period.first_s != 0 ? first : "the oldest", last);
}

/* Returns: (transfer full): repaired, so that it has every blob that is still readable */
static ResticInventory *
take_inventory(const ResticRepository *repository, ResticLock *lock, GError **error)
{
    g_autoptr(ResticInventory) inventory = restic_inventory_take(repository, lock, error);
    bool is_alone = false;

    if (inventory == nullptr || !restic_lock_is_alone(lock, &is_alone, error)) {
        return nullptr;
    }
    if (!is_alone) {
        q_set_error(error, Q_ERROR_BUSY, "repository '%s' is in use; retry later",
                    repository->name);
        return nullptr;
    }
    return restic_inventory_check_sound(inventory, error) ? g_steal_pointer(&inventory) : nullptr;
}

/* A recorded period can contain intact backups, and a failed repository too.
 * @snapshots: (inout): keeps only those that lack data */
static bool
select_incomplete(const ResticRepository *repository, ResticLock *lock, GPtrArray *snapshots,
                  GError **error)
{
    g_autoptr(ResticInventory) inventory = take_inventory(repository, lock, error);

    for (guint i = snapshots->len; inventory != nullptr && i > 0; i--) {
        g_autoptr(GPtrArray) one = g_ptr_array_new();
        ResticPeriod period = {};

        g_ptr_array_add(one, snapshots->pdata[i - 1]);
        if (!restic_find_incomplete(inventory, one, RESTIC_EXAMINE_ALL, &period, error)) {
            return false;
        }
        if (period.last_s == 0) {
            g_ptr_array_remove_index(snapshots, i - 1);
        }
    }
    return inventory != nullptr;
}

/* A listing would hide the backups that a sync has copied again, into the repository's successor.
 */
static void
remove_backup(ResticStore *store, const ResticEntry *entry, const ResticSnapshot *snapshot,
              const char *cluster, const ResticTaskLog *log)
{
    g_autofree char *name = restic_volume_name(entry->name.vmid, snapshot->time_s);
    g_autofree char *volid = g_strconcat(store->id, ":", name, nullptr);
    ResticBackup backup = { .volume = { .volid = volid, .ctime_s = snapshot->time_s },
                            .name = entry->name,
                            .suffix = restic_snapshot_suffix(snapshot),
                            .owner = restic_snapshot_owner(snapshot) };
    g_autoptr(GError) error = nullptr;

    if (storage_owner_is_foreign(&backup.owner, cluster)) {
        restic_task_log(log, RESTIC_WARNING,
                        "keeping a damaged backup of another cluster; to delete it, run: pvesm "
                        "free %s%s",
                        volid, backup.suffix.text);
    } else if (restic_backup_forget(store, &backup, &error)) {
        restic_task_log(log, RESTIC_INFO, "removed the damaged backup '%s'", volid);
    } else {
        restic_task_log(log, RESTIC_WARNING, "keeping a damaged backup: %s", error->message);
    }
}

static bool
remove_corrupt_packs(const ResticRepository *repository, ResticLock *lock, GError **error)
{
    g_autoptr(ResticInventory) inventory = take_inventory(repository, lock, error);

    return inventory != nullptr && restic_inventory_remove_corrupt(inventory, lock, error);
}

bool
restic_salvage(ResticStore *store, const ResticEntry *entry, const char *cluster,
               const ResticTaskLog *log, GError **error)
{
    if (!entry->verification.failed && entry->verification.incomplete.last_s == 0) {
        return true;
    }
    g_autoptr(GError) cause = nullptr;
    g_autoptr(ResticRepository) repository =
        restic_catalog_open_repository(store, entry->text, &cause);
    if (repository == nullptr) {
        return restic_repository_is_lost(cause) || q_propagate_error(error, &cause);
    }
    g_autoptr(ResticLock) lock = restic_lock_take(repository, getpid(), error);
    g_autoptr(GPtrArray) snapshots =
        lock != nullptr ? restic_backups_snapshots(repository, error) : nullptr;
    if (snapshots == nullptr
        || (entry->verification.failed && !remove_corrupt_packs(repository, lock, error))) {
        return false;
    }
    for (guint i = snapshots->len; i > 0; i--) {
        const ResticSnapshot *snapshot = snapshots->pdata[i - 1];

        if (!restic_verification_of(&entry->verification, snapshot->time_s).failed) {
            g_ptr_array_remove_index(snapshots, i - 1);
        }
    }
    /* Twice, because a directory looks empty while its file system is not mounted. */
    for (int pass = 0; pass < 2; pass++) {
        if (!select_incomplete(repository, lock, snapshots, error)) {
            return false;
        }
    }
    for (guint i = 0; i < snapshots->len; i++) {
        remove_backup(store, entry, snapshots->pdata[i], cluster, log);
    }
    return true;
}
