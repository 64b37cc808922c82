#include "backup/audit.h"
#include "backup/ages.h"
#include "backup/identity.h"
#include "backup/jobs.h"
#include "backup/weakness.h"
#include "cfs/client/queries.h"
#include "storage/restic/backups.h"
#include "sys/clock.h"
#include "sys/log.h"

enum { INTERVAL_MS = 6 * 3600 * 1000 };

constexpr int RETRY_MS = 10 * 60 * 1000; /* after a storage could not be read */
constexpr int64_t SEEN_RENEWAL_S = 3600; /* a younger record is not written again */

typedef struct {
    CfsClient *cfs;
    StorageSet *set;
    GHashTable *listings; /* storage ID -> its backups, or NULL if it cannot be read */
    GArray *seen;         /* uint32_t: the VMs whose record is to be renewed */
} Audit;

static void
listing_free(gpointer listing)
{
    if (listing != NULL) {
        g_ptr_array_unref(listing);
    }
}

/* Returns: (nullable) (element-type StorageVolume): NULL if they are unknown */
static const GPtrArray *
backups_on(const Audit *audit, const char *id)
{
    gpointer listing = NULL;

    if (!g_hash_table_lookup_extended(audit->listings, id, NULL, &listing)) {
        Storage *storage = storage_get(audit->set, id, NULL);

        listing = storage_set_section(audit->set, id, NULL) == NULL ? g_ptr_array_new()
                  : storage != NULL && storage_is_readable(storage)
                      ? storage_list(storage, "backup", 0, NULL)
                      : NULL;
        g_hash_table_insert(audit->listings, g_strdup(id), listing);
    }
    return listing;
}

static bool
is_usable(const StorageVolume *backup, const BackupAge *age)
{
    const ResticBackup *in_repository = restic_backup_of(backup);

    return backup->vmid == age->vmid && !backup_is_truncated(backup, age)
           && (in_repository == nullptr || !in_repository->verification.failed);
}

static int64_t
newest_s(const GPtrArray *backups, const BackupAge *age)
{
    int64_t time_s = 0;

    for (guint i = 0; backups != NULL && i < backups->len; i++) {
        const StorageVolume *backup = backups->pdata[i];

        time_s = is_usable(backup, age) ? MAX(time_s, backup->ctime_s) : time_s;
    }
    return time_s;
}

static int64_t
newest_anywhere_s(const Audit *audit, const BackupAge *age)
{
    g_autoptr(GPtrArray) ids = storage_set_ids(audit->set);
    g_autoptr(GPtrArray) candidates = g_ptr_array_new();

    for (guint i = 0; i < ids->len; i++) {
        g_auto(GStrv) content =
            storage_section_content(storage_set_section(audit->set, ids->pdata[i], NULL));
        const GPtrArray *backups = g_strv_contains((const char *const *)content, "backup")
                                       ? backups_on(audit, ids->pdata[i])
                                       : NULL;

        for (guint k = 0; backups != NULL && k < backups->len; k++) {
            if (is_usable(backups->pdata[k], age)) {
                g_ptr_array_add(candidates, backups->pdata[k]);
            }
        }
    }
    const StorageVolume *newest = backup_newest_own(audit->cfs, audit->set, age->vmid, candidates);
    return newest != NULL ? newest->ctime_s : 0;
}

/* A shared storage is checked by the VM's node, and a local one by the node that wrote to it. */
static bool
is_checked_here(const Audit *audit, const BackupAge *age)
{
    const StorageConfig *config = storage_set_config(audit->set);
    bool is_local = storage_config_find(config, age->storage, NULL) != NULL
                    && !backup_storage_is_shared(config, age->storage);

    return g_strcmp0(is_local ? age->writer : age->node, cfs_client_node(audit->cfs)) == 0;
}

/* Returns: whether its storage could be read */
static bool
check_vm(const Audit *audit, const BackupAge *age)
{
    const GPtrArray *backups = backups_on(audit, age->storage);
    g_autoptr(GError) error = NULL;

    if (backups == NULL) {
        return false;
    }
    int64_t found_s = newest_s(backups, age);
    if (found_s < age->made_s) {
        found_s = newest_anywhere_s(audit, age);
    }
    found_s = MIN(found_s, age->made_s);
    if (found_s != age->last_s
        && !backup_record_found(audit->cfs, age->vmid, age->made_s, found_s, &error)) {
        q_warn("VM %u: cannot record the time of its newest backup: %s", age->vmid, error->message);
    } else if (q_clock_wall_s() - MAX(age->made_s, q_json_int(age->place, BACKUP_PLACE_SEEN, 0))
               > SEEN_RENEWAL_S) {
        g_array_append_val(audit->seen, age->vmid);
    }
    return true;
}

static bool
check_all(CfsClient *cfs, bool *is_complete, GError **error)
{
    g_autoptr(GPtrArray) ages = backup_ages(cfs, error);
    g_autoptr(StorageSet) set = ages != NULL ? storage_set_read(cfs, error) : NULL;
    g_autoptr(GHashTable) listings =
        g_hash_table_new_full(g_str_hash, g_str_equal, g_free, listing_free);
    g_autoptr(GArray) seen = g_array_new(FALSE, FALSE, sizeof(uint32_t));
    Audit audit = { cfs, set, listings, seen };

    for (guint i = 0; set != NULL && i < ages->len; i++) {
        const BackupAge *age = ages->pdata[i];

        if (age->storage != NULL && is_checked_here(&audit, age) && !check_vm(&audit, age)) {
            *is_complete = false;
        }
    }
    return set != NULL && backup_record_seen(cfs, seen, q_clock_wall_s(), error);
}

/* Returns: (transfer full): a text that changes with the damage recorded for any restic storage */
static char *
recorded_damage(const char *storage_cfg)
{
    g_autoptr(StorageConfig) config = storage_config_parse(storage_cfg);
    g_autoptr(GPtrArray) ids = storage_config_ids(config);
    GString *all = g_string_new(nullptr);

    for (guint i = 0; i < ids->len; i++) {
        if (restic_is_storage(storage_config_find(config, ids->pdata[i], nullptr))) {
            g_autoptr(JsonObject) state = restic_state_read(ids->pdata[i], nullptr);
            g_autofree char *text = state != nullptr ? restic_state_damage_text(state) : nullptr;

            g_string_append_printf(all, "%s;", text != nullptr ? text : "");
        }
    }
    return g_string_free(all, FALSE);
}

/* What the last complete check was based on. */
typedef struct {
    char *damage;
    uint64_t version; /* of storage.cfg */
    int64_t until_ms;
} Checked;

static bool
check_if_due(JobRun *run, GError **error)
{
    Checked *checked = run->data;
    uint64_t version = 0;
    g_autofree char *text = cfs_read_or_empty(run->cfs, "storage.cfg", &version, error);

    if (text == nullptr) {
        return false;
    }
    g_autofree char *damage = recorded_damage(text);
    if (version == checked->version && g_strcmp0(damage, checked->damage) == 0
        && q_clock_mono_ms() < checked->until_ms) {
        return true;
    }
    bool is_complete = true;
    if (!check_all(run->cfs, &is_complete, error)) {
        return false;
    }
    g_free(checked->damage);
    *checked = (Checked){ g_steal_pointer(&damage), version,
                          q_clock_mono_ms() + (is_complete ? INTERVAL_MS : RETRY_MS) };
    return true;
}

const JobRow backup_audit_job = {
    .name = "backup-audit",
    .action = "check that the backups still exist",
    .run = check_if_due,
    .needs = JOB_NEEDS_QUORUM,
    .interval_ms = 10 * 1000,
    .deadline_ms = 3600 * 1000,
    .data_bytes = sizeof(Checked),
};
