#include "storage/restic/backups.h"
#include <string.h>
#include <unistd.h>
#include "base/sorted.h"
#include "storage/config/backup_cluster.h"
#include "storage/restic/core/comparison.h"
#include "storage/restic/in_use.h"
#include "storage/restic/shared_lock.h"
#include "sys/log.h"

const ResticBackup *
restic_backup_of(const StorageVolume *volume)
{
    return g_strcmp0(volume->format, RESTIC_FORMAT) == 0 ? (const ResticBackup *)volume : NULL;
}

/* ------------------------------------------------------------------ listing */

StorageOwner
restic_snapshot_owner(const ResticSnapshot *snapshot)
{
    g_autofree char *cluster = restic_snapshot_tag(snapshot, RESTIC_TAG_CLUSTER);
    g_autofree char *job = restic_snapshot_tag(snapshot, RESTIC_TAG_JOB);

    return storage_owner_make(cluster, job);
}

static ResticBackup *
backup_new(const ResticStore *store, const ResticEntry *entry, const ResticSnapshot *snapshot)
{
    ResticBackup *backup = g_new0(ResticBackup, 1);
    g_autofree char *name = restic_volume_name(entry->name.vmid, snapshot->time_s);
    g_autofree char *tag = restic_snapshot_tag(snapshot, RESTIC_TAG_UUID);
    g_autofree char *uuid = g_ascii_strdown(tag != NULL ? tag : "", -1);

    g_strlcpy(backup->uuid, uuid, sizeof backup->uuid);
    backup->volume = (StorageVolume){
        .volid = g_strconcat(store->id, ":", name, NULL),
        .content = g_strdup("backup"),
        .format = g_strdup(RESTIC_FORMAT),
        .vmid = entry->name.vmid,
        .size_bytes = restic_snapshot_number(snapshot, RESTIC_TAG_SIZE),
        .used_bytes = restic_snapshot_number(snapshot, RESTIC_TAG_DATA),
        .ctime_s = snapshot->time_s,
        .notes = restic_snapshot_tag(snapshot, RESTIC_TAG_NOTES),
        .is_protected = restic_snapshot_has_tag(snapshot, RESTIC_TAG_PROTECTED),
    };
    backup->name = entry->name;
    backup->snapshot = snapshot->id;
    backup->suffix = restic_snapshot_suffix(snapshot);
    backup->owner = restic_snapshot_owner(snapshot);
    backup->was_stopped = restic_snapshot_has_tag(snapshot, RESTIC_TAG_STOPPED);
    backup->period_s = (int64_t)restic_snapshot_number(snapshot, RESTIC_TAG_PERIOD);
    backup->written_s = (int64_t)restic_snapshot_number(snapshot, RESTIC_TAG_WRITTEN);
    backup->verification = restic_verification_of(&entry->verification, snapshot->time_s);
    return backup;
}

/* Made by `restic backup`. The tag alone does not decide, because `restic tag` can remove it. */
static bool
is_foreign(const ResticSnapshot *snapshot)
{
    JsonArray *paths = q_json_array(snapshot->json, "paths");

    return !restic_snapshot_has_tag(snapshot, RESTIC_TAG_SIZE) && paths != NULL
           && (json_array_get_length(paths) != 1
               || g_strcmp0(q_json_string_at(paths, 0), "/") != 0);
}

GPtrArray *
restic_backups_snapshots(const ResticRepository *repository, GError **error)
{
    GPtrArray *snapshots = restic_repository_snapshots(repository, error);

    for (guint i = snapshots != NULL ? snapshots->len : 0; i > 0; i--) {
        if (is_foreign(snapshots->pdata[i - 1])) {
            g_ptr_array_remove_index(snapshots, i - 1);
        }
    }
    for (guint i = snapshots != NULL ? snapshots->len : 0; i > 1; i--) {
        const ResticSnapshot *twin = snapshots->pdata[i - 1];

        for (guint k = i - 1; k > 0; k--) {
            ResticSnapshot *kept = snapshots->pdata[k - 1];

            if (kept->time_s != twin->time_s) {
                break;
            }
            if (restic_snapshot_is_same(kept, twin)) {
                restic_snapshot_adopt_tags(kept, twin, false);
                g_ptr_array_remove_index(snapshots, i - 1);
                break;
            }
        }
    }
    return snapshots;
}

/* A sync copies the backups of a damaged repository again, into its successor. */
static void
drop_predecessor(GPtrArray *volumes, const ResticBackup *backup)
{
    for (guint i = volumes->len; backup->name.generation > 1 && i > 0; i--) {
        const ResticBackup *other = restic_backup_of(volumes->pdata[i - 1]);

        if (other != NULL && other->volume.ctime_s == backup->volume.ctime_s
            && strcmp(other->suffix.text, backup->suffix.text) == 0
            && strcmp(other->name.series, backup->name.series) == 0) {
            g_ptr_array_remove_index(volumes, i - 1);
            return;
        }
    }
}

static bool
list_repository(ResticStore *store, const ResticEntry *entry, GPtrArray *volumes, GError **error)
{
    g_autoptr(GError) cause = NULL;
    g_autoptr(ResticRepository) repository = restic_repository_open(store, entry->text, &cause);

    if (repository == NULL) {
        if (!restic_repository_is_lost(cause) && cause->code != Q_ERROR_UNAUTHENTICATED) {
            return q_propagate_error(error, &cause);
        }
        if (!entry->verification.failed) {
            q_warn("storage '%s': leaving out the backups of VM %u: %s", store->id,
                   entry->name.vmid, cause->message);
        }
        return true;
    }
    g_autoptr(GPtrArray) snapshots = restic_backups_snapshots(repository, error);
    g_autoptr(GArray) suspect = snapshots != NULL ? restic_suspect_periods(snapshots) : NULL;
    for (guint i = 0; snapshots != NULL && i < snapshots->len; i++) {
        ResticBackup *backup = backup_new(store, entry, snapshots->pdata[i]);

        backup->is_suspect = restic_periods_contain(suspect, backup->volume.ctime_s);
        drop_predecessor(volumes, backup);
        g_ptr_array_add(volumes, backup);
    }
    return snapshots != NULL;
}

/* @namesakes: ResticBackup. A job's log and its later steps have the name without a suffix. */
static void
add_suffixes(const GPtrArray *namesakes, const char *cluster)
{
    const ResticBackup *own = nullptr;
    guint own_count = 0;

    for (guint i = 0; i < namesakes->len; i++) {
        const ResticBackup *backup = namesakes->pdata[i];

        if (g_strcmp0(backup->owner.cluster, cluster) == 0) {
            own = backup;
            own_count++;
        }
    }
    for (guint i = 0; i < namesakes->len; i++) {
        ResticBackup *backup = namesakes->pdata[i];

        if (backup != own || own_count > 1) {
            g_autofree char *plain = backup->volume.volid;

            backup->volume.volid = g_strconcat(plain, backup->suffix.text, nullptr);
        }
    }
}

static void
make_names_unique(const GPtrArray *volumes, guint first)
{
    g_autoptr(GHashTable) names =
        g_hash_table_new_full(g_str_hash, g_str_equal, g_free, (GDestroyNotify)g_ptr_array_unref);
    g_autofree char *cluster = nullptr;
    GHashTableIter iter;
    gpointer namesakes;

    for (guint i = first; i < volumes->len; i++) {
        StorageVolume *volume = volumes->pdata[i];

        if (!g_hash_table_contains(names, volume->volid)) {
            g_hash_table_insert(names, g_strdup(volume->volid), g_ptr_array_new());
        }
        g_ptr_array_add(g_hash_table_lookup(names, volume->volid), volume);
    }
    for (g_hash_table_iter_init(&iter, names);
         g_hash_table_iter_next(&iter, nullptr, &namesakes);) {
        if (((GPtrArray *)namesakes)->len > 1) {
            cluster = cluster != nullptr ? cluster : storage_backup_cluster(nullptr, nullptr);
            add_suffixes(namesakes, cluster);
        }
    }
}

bool
restic_backups_list(const ResticCatalog *catalog, uint32_t vmid, GPtrArray *volumes, GError **error)
{
    guint first = volumes->len;

    for (guint i = 0; i < catalog->entries->len; i++) {
        const ResticEntry *entry = catalog->entries->pdata[i];

        if ((vmid == 0 || entry->name.vmid == vmid)
            && !list_repository(catalog->repository->store, entry, volumes, error)) {
            return false;
        }
    }
    make_names_unique(volumes, first);
    return true;
}

StorageVolume *
restic_backup_find(const ResticCatalog *catalog, const char *name, GError **error)
{
    g_autoptr(GPtrArray) volumes =
        g_ptr_array_new_with_free_func((GDestroyNotify)storage_volume_free);
    g_autofree char *volid = g_strconcat(catalog->repository->store->id, ":", name, nullptr);
    const char *suffix = name + restic_volume_plain_length(name);
    g_autoptr(GString) namesakes = g_string_new(nullptr);
    uint32_t vmid = 0;
    int64_t time_s = 0;

    if (!restic_volume_parse(name, &vmid, &time_s, error)
        || !restic_backups_list(catalog, vmid, volumes, error)) {
        return NULL;
    }
    for (guint i = 0; i < volumes->len; i++) {
        const ResticBackup *backup = restic_backup_of(volumes->pdata[i]);

        if (backup->volume.ctime_s != time_s) {
            continue;
        }
        if (strcmp(backup->volume.volid, volid) == 0 || strcmp(backup->suffix.text, suffix) == 0) {
            return g_ptr_array_steal_index(volumes, i);
        }
        g_string_append_printf(namesakes, "%s'%s' in '%s'", namesakes->len > 0 ? ", or " : "",
                               backup->volume.volid, backup->name.series);
    }
    if (namesakes->len > 0 && *suffix == '\0') {
        q_set_error(error, Q_ERROR_CONFLICT, "several backups of a VM %u have that time: use %s",
                    vmid, namesakes->str);
    } else {
        q_set_error(error, Q_ERROR_NOT_FOUND, "volume '%s' does not exist", volid);
    }
    return NULL;
}

/* ------------------------------------------------------------------ changing */

/* A change of one backup. Snapshots are single files, so the shared lock suffices, and a change
 * does not have to wait for a running backup or restore as `restic forget` would. */
typedef struct {
    ResticRepository *repository;
    ResticLock *lock;
    GPtrArray *snapshots; /* of that backup */
} Change;

static void
change_clear(Change *change)
{
    g_clear_pointer(&change->snapshots, g_ptr_array_unref);
    restic_lock_release(change->lock);
    restic_repository_free(change->repository);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Change, change_clear)

static bool
change_begin(Change *change, ResticStore *store, const ResticBackup *backup, GError **error)
{
    g_autofree char *name = restic_name_text(&backup->name);
    g_autoptr(GError) cause = NULL;

    if (!restic_store_check_deletable(store, error)
        || (change->repository = restic_repository_open(store, name, error)) == NULL) {
        return false;
    }
    change->lock = restic_lock_take(change->repository, getpid(), &cause);
    if (change->lock == NULL && cause->code != Q_ERROR_FULL) { /* deleting must work when full */
        return q_propagate_error(error, &cause);
    }
    change->snapshots = restic_repository_snapshots(change->repository, error);
    if (change->snapshots == NULL) {
        return false;
    }
    for (guint i = change->snapshots->len; i > 0; i--) {
        const ResticSnapshot *snapshot = change->snapshots->pdata[i - 1];

        if (snapshot->time_s != backup->volume.ctime_s
            || strcmp(restic_snapshot_suffix(snapshot).text, backup->suffix.text) != 0) {
            g_ptr_array_remove_index(change->snapshots, i - 1);
        }
    }
    return change->snapshots->len > 0
           || q_set_error(error, Q_ERROR_NOT_FOUND, "volume '%s' does not exist",
                          backup->volume.volid);
}

static bool
is_protected(const Change *change)
{
    for (guint i = 0; i < change->snapshots->len; i++) {
        if (restic_snapshot_has_tag(change->snapshots->pdata[i], RESTIC_TAG_PROTECTED)) {
            return true;
        }
    }
    return false;
}

static bool
remove_snapshots(const Change *change, GError **error)
{
    bool ok = true;

    for (guint i = 0; ok && i < change->snapshots->len; i++) {
        const ResticSnapshot *snapshot = change->snapshots->pdata[i];

        ok = restic_repository_remove(change->repository, "snapshots", &snapshot->id, error);
    }
    return ok;
}

bool
restic_backup_forget(ResticStore *store, const ResticBackup *backup, GError **error)
{
    g_auto(Change) change = { 0 };

    return restic_check_not_in_use(backup->volume.volid, error)
           && change_begin(&change, store, backup, error)
           && (!is_protected(&change)
               || q_set_error(error, Q_ERROR_DENIED, "can't remove '%s': it is protected",
                              backup->volume.volid))
           && remove_snapshots(&change, error);
}

bool
restic_backup_set_tag(const QSection *section, const char *name, const char *tag, const char *value,
                      GError **error)
{
    g_autoptr(ResticStore) store = restic_store_open(section, NULL, error);
    g_autoptr(ResticCatalog) catalog = store != NULL ? restic_catalog_open(store, error) : NULL;
    g_autoptr(StorageVolume) volume =
        catalog != NULL ? restic_backup_find(catalog, name, error) : NULL;
    g_auto(Change) change = { 0 };

    if (volume == NULL || !change_begin(&change, store, restic_backup_of(volume), error)) {
        return false;
    }
    ResticSnapshot *snapshot = change.snapshots->pdata[0];
    for (guint i = 1; i < change.snapshots->len; i++) {
        restic_snapshot_adopt_tags(snapshot, change.snapshots->pdata[i], false);
    }
    restic_snapshot_change_tag(snapshot, tag, value, g_get_real_time());
    return restic_repository_save_snapshot(change.repository, snapshot, error)
           && remove_snapshots(&change, error);
}

/* ------------------------------------------------------------------ retention */

static StorageBackup *
candidate_new(const StorageVolume *volume, StorageOwner owner)
{
    StorageBackup *candidate = g_new0(StorageBackup, 1);
    g_autoptr(GDateTime) time = g_date_time_new_from_unix_local(volume->ctime_s);
    g_autofree char *made = time != NULL ? g_date_time_format(time, "%Y_%m_%d-%H_%M_%S") : NULL;

    candidate->volid = volume->volid;
    candidate->owner = owner;
    candidate->is_protected = volume->is_protected || !restic_check_not_in_use(volume->volid, NULL);
    g_snprintf(candidate->guest, sizeof candidate->guest, "qemu/%u", volume->vmid);
    g_strlcpy(candidate->made, made != NULL ? made : "9999", sizeof candidate->made);
    return candidate;
}

GPtrArray *
restic_backups_mark(const StoragePrune *prune, const GPtrArray *volumes, int64_t now_s)
{
    g_autoptr(GHashTable) groups =
        g_hash_table_new_full(g_str_hash, g_str_equal, g_free, (GDestroyNotify)g_ptr_array_unref);
    g_autoptr(GDateTime) now = g_date_time_new_from_unix_local(now_s);
    GPtrArray *marked = g_ptr_array_new_with_free_func(g_free);

    for (guint i = 0; i < volumes->len; i++) {
        const ResticBackup *backup = restic_backup_of(volumes->pdata[i]);
        const char *uuid = g_str_has_suffix(backup->name.series, "-0") ? backup->uuid : "";
        g_autofree char *vm = g_strconcat(backup->name.series, " ", uuid, NULL);

        if (!g_hash_table_contains(groups, vm)) {
            g_hash_table_insert(groups, g_strdup(vm), g_ptr_array_new());
        }
        g_ptr_array_add(g_hash_table_lookup(groups, vm),
                        candidate_new(&backup->volume, backup->owner));
    }
    g_autoptr(GPtrArray) names = q_sorted_keys(groups);
    for (guint i = 0; i < names->len; i++) {
        GPtrArray *group = g_hash_table_lookup(groups, names->pdata[i]);

        storage_prune(prune, group, now);
        g_ptr_array_extend(marked, group, NULL, NULL);
    }
    return marked;
}

GPtrArray *
restic_snapshots_expired(const StoragePrune *prune, const GPtrArray *snapshots, int64_t now_s)
{
    g_autoptr(GPtrArray) candidates = g_ptr_array_new_with_free_func(g_free);
    g_autoptr(GDateTime) now = g_date_time_new_from_unix_local(now_s);
    GPtrArray *expired = g_ptr_array_new();

    for (guint i = 0; i < snapshots->len; i++) {
        const ResticSnapshot *snapshot = snapshots->pdata[i];
        StorageVolume volume = {
            .volid = (char *)q_json_string(snapshot->json, "time", ""),
            .ctime_s = snapshot->time_s,
            .is_protected = restic_snapshot_has_tag(snapshot, RESTIC_TAG_PROTECTED),
        };

        g_ptr_array_add(candidates, candidate_new(&volume, restic_snapshot_owner(snapshot)));
    }
    g_autoptr(GPtrArray) reordered = g_ptr_array_new();
    g_ptr_array_extend(reordered, candidates, NULL, NULL);
    storage_prune(prune, reordered, now);
    for (guint i = 0; i < candidates->len; i++) {
        if (strcmp(((StorageBackup *)candidates->pdata[i])->mark, "remove") == 0) {
            g_ptr_array_add(expired, snapshots->pdata[i]);
        }
    }
    return expired;
}
