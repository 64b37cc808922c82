#include "storage/restic/kept.h"
#include <string.h>
#include <unistd.h>
#include "storage/restic/completeness.h"
#include "storage/restic/damage.h"

typedef struct {
    const ResticBackup *backup;
    StorageBackup *mark; /* (nullable): the retention does not concern it */
} Row;

static bool
is_removed(const Row *row)
{
    return row->mark != nullptr && strcmp(row->mark->mark, "remove") == 0;
}

/* @health: (out): its "failed" and "incomplete" */
static bool
examine_repository(ResticStore *store, const char *name, ResticVerification *health, GError **error)
{
    g_autoptr(ResticRepository) repository = restic_repository_open(store, name, error);
    g_autoptr(GError) cause = nullptr;
    ResticId digest;
    bool are_unchanged = false;

    if (repository == nullptr) {
        return false;
    }
    g_autoptr(GPtrArray) snapshots = restic_backups_snapshots(repository, error);
    if (snapshots == nullptr
        || !restic_files_are_unchanged(
            repository, snapshots->len > 0 ? snapshots->pdata[snapshots->len - 1] : nullptr,
            &digest, &are_unchanged, error)) {
        return false;
    }
    if (are_unchanged) {
        health->incomplete = restic_damage_recorded(store, name).incomplete;
        return true;
    }
    /* Deleting must work when the storage is full, so this repairs nothing. */
    g_autoptr(ResticLock) lock = restic_lock_take(repository, getpid(), &cause);
    if (lock == nullptr && cause->code != Q_ERROR_FULL) {
        return q_propagate_error(error, &cause);
    }
    g_autoptr(ResticInventory) inventory = restic_inventory_take(repository, nullptr, error);
    g_clear_error(&cause);
    if (inventory == nullptr
        || restic_examine_backups(inventory, snapshots, RESTIC_EXAMINE_NEWEST, &health->incomplete,
                                  &cause)) {
        return inventory != nullptr;
    }
    if (cause->code == Q_ERROR_INVALID) {
        restic_damage_record(store, name, 0);
    }
    return q_propagate_error(error, &cause);
}

/* @healths: name of a repository -> ResticVerification. Returns: (transfer none) */
static const ResticVerification *
health_of(ResticStore *store, GHashTable *healths, const ResticBackup *backup, GError **error)
{
    g_autofree char *name = restic_name_text(&backup->name);
    ResticVerification *health = g_hash_table_lookup(healths, name);

    if (health != nullptr) {
        return health;
    }
    g_autoptr(ResticCatalog) catalog = nullptr;
    health = g_new0(ResticVerification, 1);
    g_hash_table_insert(healths, g_strdup(name), health);
    /* A backup's own state does not tell a failed repository from an incomplete backup. */
    if (backup->verification.failed && (catalog = restic_catalog_open(store, error)) == nullptr) {
        health->failed = true;
        return nullptr;
    }
    for (guint i = 0; catalog != nullptr && i < catalog->entries->len; i++) {
        const ResticEntry *entry = catalog->entries->pdata[i];

        health->failed |= entry->verification.failed && strcmp(entry->text, name) == 0;
    }
    if (!health->failed && !examine_repository(store, name, health, error)) {
        health->failed = true; /* for other VMs of its series */
        return nullptr;
    }
    return health;
}

static gint
newest_first(gconstpointer a, gconstpointer b)
{
    int64_t one = ((const Row *)a)->backup->volume.ctime_s;
    int64_t other = ((const Row *)b)->backup->volume.ctime_s;

    return (one < other) - (one > other);
}

/* @rows: of one VM */
static bool
check_vm(ResticStore *store, GHashTable *healths, GArray *rows, GError **error)
{
    uint32_t vmid = g_array_index(rows, Row, 0).backup->volume.vmid;
    guint replacements = 0, removals = 0;
    bool keeps_intact = false;

    for (guint i = 0; i < rows->len; i++) {
        removals += is_removed(&g_array_index(rows, Row, i));
    }
    g_array_sort(rows, newest_first);
    for (guint i = 0; removals > 0 && i < rows->len; i++) {
        Row *row = &g_array_index(rows, Row, i);
        const ResticVerification *health = health_of(store, healths, row->backup, error);

        if (health == nullptr) {
            return false;
        }
        bool is_intact = !restic_verification_of(health, row->backup->volume.ctime_s).failed;
        if (is_removed(row) && is_intact && replacements > 0) {
            row->mark->mark = "keep";
            replacements--;
            keeps_intact = true;
        } else if (!is_removed(row) && !is_intact && !health->failed
                   && health->incomplete.first_s == 0) {
            return q_set_error(error, Q_ERROR_CONFLICT,
                               "storage '%s' has lost data of VM %u, and it is not known which "
                               "backups are intact. Run: pvesm verify %s",
                               store->id, vmid, store->id);
        } else if (!is_removed(row)) {
            keeps_intact |= is_intact;
            replacements += !is_intact && row->mark != nullptr;
        }
    }
    return removals == 0 || keeps_intact
           || q_set_error(error, Q_ERROR_CONFLICT,
                          "no backup of VM %u on storage '%s' is known to be intact: back the VM "
                          "up again",
                          vmid, store->id);
}

static void
keep_all(const GArray *rows)
{
    for (guint i = 0; i < rows->len; i++) {
        const Row *row = &g_array_index(rows, Row, i);

        if (is_removed(row)) {
            row->mark->mark = "keep";
        }
    }
}

bool
restic_kept_check(ResticStore *store, const GPtrArray *volumes, GPtrArray *marks, GError **error)
{
    g_autoptr(GHashTable) marks_by_volid = g_hash_table_new(g_str_hash, g_str_equal);
    g_autoptr(GHashTable) healths = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    g_autoptr(GHashTable) vms =
        g_hash_table_new_full(g_str_hash, g_str_equal, g_free, (GDestroyNotify)g_array_unref);
    g_autoptr(GError) failure = nullptr;
    GHashTableIter iterator;
    gpointer rows = nullptr;

    for (guint i = 0; i < marks->len; i++) {
        StorageBackup *mark = marks->pdata[i];

        g_hash_table_insert(marks_by_volid, (char *)mark->volid, mark);
    }
    for (guint i = 0; i < volumes->len; i++) {
        const ResticBackup *backup = restic_backup_of(volumes->pdata[i]);
        Row row = { backup, g_hash_table_lookup(marks_by_volid, backup->volume.volid) };
        /* VMs without a creation time share a series. */
        const char *uuid = g_str_has_suffix(backup->name.series, "-0") ? backup->uuid : "";
        g_autofree char *vm = g_strconcat(backup->name.series, " ", uuid, nullptr);

        if (!g_hash_table_contains(vms, vm)) {
            g_hash_table_insert(vms, g_strdup(vm), g_array_new(FALSE, FALSE, sizeof(Row)));
        }
        g_array_append_val((GArray *)g_hash_table_lookup(vms, vm), row);
    }
    g_hash_table_iter_init(&iterator, vms);
    while (g_hash_table_iter_next(&iterator, nullptr, &rows)) {
        if (!check_vm(store, healths, rows, failure == nullptr ? &failure : nullptr)) {
            keep_all(rows);
        }
    }
    return failure == nullptr || q_propagate_error(error, &failure);
}
