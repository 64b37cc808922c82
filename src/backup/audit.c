#include "backup/audit.h"
#include "backup/ages.h"
#include "backup/identity.h"
#include "backup/jobs.h"
#include "backup/weakness.h"
#include "cfs/client/queries.h"
#include "storage/restic/backups.h"
#include "sys/clock.h"
#include "sys/log.h"

constexpr int64_t LISTING_MS = 6 * 3600 * 1000;
constexpr int64_t RETRY_MS = 10 * 60 * 1000; /* after a storage could not be read */
constexpr int64_t FILE_CHECK_MS = 60 * 1000;
constexpr int64_t SERVER_CHECK_MS = 5 * 60 * 1000; /* a request to a restic server may cost money */
constexpr int64_t SEEN_RENEWAL_S = 3600;           /* a younger record is not written again */

/* What the last listing has found for one VM. */
typedef struct {
    int64_t made_s, last_s; /* as in the BackupAge that it is valid for */
    int64_t lost_ms;        /* since when the backup of @made_s is missing; 0: it is not */
    int64_t list_ms;        /* when the next listing is due */
    int64_t check_ms;       /* when the next check of the file is due */

    char *volid; /* (nullable): of the newest usable backup */
    uint64_t size_bytes;
    char *repository; /* (nullable): with @snapshot, its file on a restic storage */
    ResticIdText snapshot;
} Sighting;

typedef struct {
    CfsClient *cfs;
    StorageSet *set;
    bool lists_all;       /* all VMs are due, so a listing is not limited to one */
    GHashTable *listings; /* "STORAGE VMID" -> the backups, or NULL if they cannot be read */
    GArray *seen;         /* uint32_t: the VMs whose record has been confirmed */
    bool is_renewal_due;  /* of one of those records */
} Audit;

static void
sighting_free(gpointer data)
{
    Sighting *sighting = data;

    g_free(sighting->volid);
    g_free(sighting->repository);
    g_free(sighting);
}

static void
listing_free(gpointer listing)
{
    if (listing != NULL) {
        g_ptr_array_unref(listing);
    }
}

/* Returns: (nullable) (element-type StorageVolume): NULL if they are unknown */
static const GPtrArray *
backups_on(const Audit *audit, const char *id, const BackupAge *age)
{
    uint32_t vmid = audit->lists_all ? 0 : age->vmid;
    g_autofree char *key = g_strdup_printf("%s %u", id, vmid);
    gpointer listing = NULL;

    if (!g_hash_table_lookup_extended(audit->listings, key, NULL, &listing)) {
        Storage *storage = storage_get(audit->set, id, NULL);

        listing = storage_set_section(audit->set, id, NULL) == NULL ? g_ptr_array_new()
                  : storage != NULL && storage_is_readable(storage)
                      ? storage_list(storage, "backup", vmid, NULL)
                      : NULL;
        g_hash_table_insert(audit->listings, g_steal_pointer(&key), listing);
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

/* (nullable) */
static const StorageVolume *
newest_of(const GPtrArray *backups, const BackupAge *age)
{
    const StorageVolume *newest = nullptr;

    for (guint i = 0; i < backups->len; i++) {
        const StorageVolume *backup = backups->pdata[i];

        if (is_usable(backup, age) && (newest == nullptr || backup->ctime_s > newest->ctime_s)) {
            newest = backup;
        }
    }
    return newest;
}

/* (nullable) */
static const StorageVolume *
newest_anywhere(const Audit *audit, const BackupAge *age)
{
    g_autoptr(GPtrArray) ids = storage_set_ids(audit->set);
    g_autoptr(GPtrArray) candidates = g_ptr_array_new();

    for (guint i = 0; i < ids->len; i++) {
        g_auto(GStrv) content =
            storage_section_content(storage_set_section(audit->set, ids->pdata[i], NULL));
        const GPtrArray *backups = g_strv_contains((const char *const *)content, "backup")
                                       ? backups_on(audit, ids->pdata[i], age)
                                       : NULL;

        for (guint k = 0; backups != NULL && k < backups->len; k++) {
            if (is_usable(backups->pdata[k], age)) {
                g_ptr_array_add(candidates, backups->pdata[k]);
            }
        }
    }
    return backup_newest_own(audit->cfs, audit->set, age->vmid, candidates);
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

static void
note_seen(Audit *audit, const BackupAge *age)
{
    int64_t recorded_s = MAX(age->made_s, q_json_int(age->place, BACKUP_PLACE_SEEN, 0));

    g_array_append_val(audit->seen, age->vmid);
    audit->is_renewal_due = audit->is_renewal_due || q_clock_wall_s() - recorded_s > SEEN_RENEWAL_S;
}

static void
remember_file(Sighting *sighting, const StorageVolume *backup)
{
    const ResticBackup *in_repository = restic_backup_of(backup);

    sighting->volid = g_strdup(backup->volid);
    sighting->size_bytes = backup->size_bytes;
    if (in_repository != nullptr) {
        sighting->repository = restic_name_text(&in_repository->name);
        sighting->snapshot = restic_id_text(&in_repository->snapshot);
    }
}

/* @lost_ms: of the previous Sighting. Returns: (transfer full) */
static Sighting *
list_vm(Audit *audit, const BackupAge *age, int64_t lost_ms)
{
    const GPtrArray *backups = backups_on(audit, age->storage, age);
    const StorageVolume *newest = backups != nullptr ? newest_of(backups, age) : nullptr;
    int64_t now_ms = q_clock_mono_ms();
    Sighting *sighting = g_new(Sighting, 1);
    g_autoptr(GError) error = NULL;

    *sighting = (Sighting){ age->made_s, age->last_s, lost_ms, now_ms + RETRY_MS };
    if (backups == nullptr) {
        return sighting;
    }
    if (newest == nullptr || newest->ctime_s < age->made_s) {
        newest = newest_anywhere(audit, age);
    }
    if (newest != nullptr) {
        remember_file(sighting, newest);
    }
    sighting->last_s = newest != nullptr ? MIN(newest->ctime_s, age->made_s) : 0;
    sighting->lost_ms = sighting->last_s == age->made_s ? 0 : lost_ms ?: now_ms;
    /* A backup that has only just disappeared may return, so it is searched with a backoff. */
    sighting->list_ms = sighting->lost_ms != 0 ? now_ms + (now_ms - sighting->lost_ms) : G_MAXINT64;
    if (sighting->last_s != age->last_s
        && !backup_record_found(audit->cfs, age->vmid, age->made_s, sighting->last_s, &error)) {
        q_warn("VM %u: cannot record the time of its newest backup: %s", age->vmid, error->message);
    } else {
        note_seen(audit, age);
    }
    return sighting;
}

/* Whether the backup is still there, without a listing. Any failure reads as false. */
static bool
check_file(const Audit *audit, Sighting *sighting)
{
    g_autoptr(VolumeId) id = nullptr;
    Storage *storage = storage_of_volume(audit->set, sighting->volid, &id, nullptr);

    if (storage == nullptr || !storage_is_readable(storage)) {
        return false;
    }
    if (sighting->repository == nullptr) {
        g_autoptr(StorageVolume) now = storage_volume_stat(audit->set, sighting->volid, nullptr);

        return now != nullptr && now->size_bytes == sighting->size_bytes;
    }
    g_autoptr(ResticStore) store = restic_store_open(storage_section(storage), nullptr, nullptr);
    if (store == nullptr) {
        return false;
    }
    ResticFile file = { sighting->repository, "snapshots", sighting->snapshot.text };
    g_autoptr(GBytes) content = store->backend->load(store->backend, file, nullptr);
    sighting->check_ms = store->location[0] == '/' ? 0 : q_clock_mono_ms() + SERVER_CHECK_MS;
    return content != nullptr;
}

static bool
is_current(Audit *audit, Sighting *sighting, const BackupAge *age)
{
    int64_t now_ms = q_clock_mono_ms();

    if (sighting->made_s != age->made_s || sighting->last_s != age->last_s
        || now_ms >= sighting->list_ms) {
        return false;
    }
    if (sighting->volid == nullptr || now_ms < sighting->check_ms) {
        return true;
    }
    if (!check_file(audit, sighting)) {
        return false;
    }
    note_seen(audit, age);
    return true;
}

/* @sightings: (inout) (nullable): VMID -> Sighting, of the previous round */
static bool
check_all(CfsClient *cfs, GHashTable **sightings, GError **error)
{
    g_autoptr(GPtrArray) ages = backup_ages(cfs, error);
    g_autoptr(StorageSet) set = ages != NULL ? storage_set_read(cfs, error) : NULL;

    if (set == nullptr) {
        return false;
    }
    g_autoptr(GHashTable) before = *sightings;
    g_autoptr(GHashTable) listings =
        g_hash_table_new_full(g_str_hash, g_str_equal, g_free, listing_free);
    g_autoptr(GArray) seen = g_array_new(FALSE, FALSE, sizeof(uint32_t));
    Audit audit = { cfs, set, before == nullptr, listings, seen };

    *sightings = g_hash_table_new_full(nullptr, nullptr, nullptr, sighting_free);
    for (guint i = 0; i < ages->len; i++) {
        const BackupAge *age = ages->pdata[i];
        gpointer key = GUINT_TO_POINTER(age->vmid);
        Sighting *sighting = before != nullptr ? g_hash_table_lookup(before, key) : nullptr;

        if (age->storage == nullptr || !is_checked_here(&audit, age)) {
            continue;
        }
        if (sighting != nullptr && is_current(&audit, sighting, age)) {
            g_hash_table_steal(before, key);
        } else {
            sighting = list_vm(&audit, age, sighting != nullptr ? sighting->lost_ms : 0);
        }
        g_hash_table_insert(*sightings, key, sighting);
    }
    return !audit.is_renewal_due || backup_record_seen(cfs, seen, q_clock_wall_s(), error);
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

/* What the last listing of all backups was based on, and what is known since. */
typedef struct {
    char *damage;
    uint64_t version;          /* of storage.cfg */
    int64_t list_ms, check_ms; /* when the next such listing is due, and the next round */
    GHashTable *sightings;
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
    int64_t now_ms = q_clock_mono_ms();
    if (version != checked->version || g_strcmp0(damage, checked->damage) != 0
        || now_ms >= checked->list_ms) {
        g_free(checked->damage);
        g_clear_pointer(&checked->sightings, g_hash_table_unref);
        *checked = (Checked){ g_steal_pointer(&damage), version, now_ms + LISTING_MS };
    }
    if (now_ms < checked->check_ms) {
        return true;
    }
    if (!check_all(run->cfs, &checked->sightings, error)) {
        return false;
    }
    checked->check_ms = now_ms + FILE_CHECK_MS;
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
