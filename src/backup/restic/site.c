#include "backup/restic/site.h"
#include <string.h>
#include "backup/identity.h"
#include "backup/jobs.h"
#include "base/sorted.h"
#include "cfs/client/queries.h"
#include "guest/config/file.h"
#include "guest/config/history.h"
#include "storage/restic/backups.h"
#include "storage/restic/core/lock.h"
#include "sys/clock.h"

#define OWN_MARK "backed up "

static ResticName
own_series(CfsClient *cfs, uint32_t vmid, int64_t created_s)
{
    const char *cluster = cfs_client_cluster(cfs);

    return restic_name_first(*cluster != '\0' ? cluster : cfs_client_node(cfs), vmid, created_s);
}

char *
restic_site_own_name(CfsClient *cfs)
{
    ResticName name = own_series(cfs, 0, 0);

    return restic_name_cluster(&name);
}

GPtrArray *
restic_site_names(const ResticCatalog *catalog)
{
    GPtrArray *names = g_ptr_array_new_with_free_func(g_free);

    for (guint i = 0; i < catalog->entries->len; i++) {
        g_autofree char *name =
            restic_name_cluster(&((ResticEntry *)catalog->entries->pdata[i])->name);

        if (!g_ptr_array_find_with_equal_func(names, name, g_str_equal, NULL)) {
            g_ptr_array_add(names, g_steal_pointer(&name));
        }
    }
    g_ptr_array_sort(names, q_strcmp_ptr);
    return names;
}

bool
restic_site_has(const char *cluster, const ResticName *name)
{
    g_autofree char *own = restic_name_cluster(name);

    return strcmp(own, cluster) == 0;
}

void
restic_site_describe(ResticSnapshot *snapshot, JsonObject *request)
{
    JsonObject *identity = q_json_object(request, "identity");
    int64_t period_s = q_json_int(request, "period", 0);

    restic_snapshot_set_tag(snapshot, RESTIC_TAG_STOPPED,
                            q_json_bool(request, "was-stopped", false) ? "" : NULL);
    restic_snapshot_set_tag(snapshot, RESTIC_TAG_UUID,
                            identity != NULL ? q_json_string(identity, "uuid", NULL) : NULL);
    restic_snapshot_set_tag(snapshot, RESTIC_TAG_CLUSTER, q_json_string(request, "cluster", NULL));
    restic_snapshot_set_tag(snapshot, RESTIC_TAG_JOB, q_json_string(request, "job", NULL));
    restic_snapshot_set_number(snapshot, RESTIC_TAG_WRITTEN, (uint64_t)q_clock_wall_s());
    if (period_s > 0) {
        restic_snapshot_set_number(snapshot, RESTIC_TAG_PERIOD, (uint64_t)period_s);
    }
}

/* ------------------------------------------------------------------ destroyed VMs */

typedef enum { FATE_UNKNOWN, FATE_DESTROYED, FATE_EXISTS } Fate;

/* Returns: (transfer full): the member of the storage's state that marks @series as this cluster's
 */
static char *
own_mark(const char *series)
{
    return g_strconcat(OWN_MARK, series, NULL);
}

static bool
is_marked(JsonObject *state, const char *series)
{
    g_autofree char *mark = own_mark(series);

    return json_object_has_member(state, mark);
}

bool
restic_site_record_backup(CfsClient *cfs, const QSection *section, uint32_t vmid, GError **error)
{
    g_autoptr(GuestFile) file = guest_file_read(cfs, NULL, vmid, error);
    g_autoptr(JsonObject) state =
        file != NULL ? restic_state_read(q_section_id(section), error) : NULL;

    if (state == NULL) {
        return false;
    }
    ResticName name = own_series(cfs, vmid, guest_created_s(guest_config_main(file->config)));
    g_autofree char *mark = own_mark(name.series);
    return is_marked(state, name.series)
           || restic_state_store(cfs, q_section_id(section), mark, q_json_node_int(1), error);
}

int
restic_site_restore_records(ResticCatalog *catalog, GError **error)
{
    g_autoptr(JsonObject) state = restic_state_read(catalog->repository->store->id, error);
    g_autoptr(GList) members = state != nullptr ? json_object_get_members(state) : nullptr;
    int total = state != nullptr ? 0 : -1;

    for (const GList *member = members; member != nullptr && total >= 0; member = member->next) {
        const char *name = member->data;
        int count = g_str_has_prefix(name, OWN_MARK)
                        ? restic_catalog_restore_records(catalog, name + strlen(OWN_MARK), error)
                        : 0;

        total = count >= 0 ? total + count : -1;
    }
    return total;
}

static Fate
compare_uuid(const ResticCatalog *catalog, const ResticEntry *entry, const GuestSection *section)
{
    g_autoptr(JsonObject) identity = backup_identity(section);
    g_autoptr(ResticRepository) repository =
        restic_repository_open(catalog->repository->store, entry->text, NULL);
    g_autoptr(GPtrArray) snapshots =
        repository != NULL ? restic_backups_snapshots(repository, NULL) : NULL;
    g_autofree char *uuid =
        snapshots != NULL && snapshots->len > 0
            ? restic_snapshot_tag(snapshots->pdata[snapshots->len - 1], RESTIC_TAG_UUID)
            : NULL;
    const char *present = q_json_string(identity, "uuid", NULL);

    if (uuid == NULL || present == NULL) {
        return FATE_UNKNOWN;
    }
    return g_ascii_strcasecmp(uuid, present) == 0 ? FATE_EXISTS : FATE_DESTROYED;
}

/* A VM that was restored after its destruction has a new series. Until that has a backup, a
 * recovery needs the old one. */
static Fate
find_fate(CfsClient *cfs, const ResticCatalog *catalog, const ResticEntry *entry, GPtrArray *guests)
{
    const BackupGuest *guest = backup_guests_find(guests, entry->name.vmid);
    g_autoptr(GuestFile) file =
        guest != NULL ? guest_file_read(cfs, guest->node, guest->vmid, NULL) : NULL;

    if (file == NULL) {
        return guest == NULL ? FATE_DESTROYED : FATE_UNKNOWN;
    }
    const GuestSection *section = guest_config_main(file->config);
    ResticName present = own_series(cfs, guest->vmid, guest_created_s(section));
    if (strcmp(present.series, entry->name.series) == 0) {
        return FATE_EXISTS;
    }
    if (restic_catalog_newest(catalog, present.series) != NULL) {
        return FATE_UNKNOWN;
    }
    return compare_uuid(catalog, entry, section);
}

/* The catalog is read first: a VM that is created meanwhile is not in it. The cluster's name proves
 * nothing: a cluster that was rebuilt under its old name has never had the VMs that await their
 * restore. */
bool
restic_site_record_destroyed(CfsClient *cfs, const QSection *section, GError **error)
{
    g_autoptr(ResticStore) store = restic_store_open(section, NULL, error);
    g_autoptr(ResticCatalog) catalog = store != NULL ? restic_catalog_open(store, error) : NULL;
    g_autoptr(GPtrArray) guests = catalog != NULL ? backup_guests(cfs, error) : NULL;
    g_autofree char *cluster = restic_site_own_name(cfs);
    g_autoptr(JsonObject) state = guests != NULL ? restic_state_read(store->id, error) : NULL;
    bool ok = state != NULL;

    for (guint i = 0; ok && i < catalog->entries->len; i++) {
        const ResticEntry *entry = catalog->entries->pdata[i];
        Fate fate = restic_site_has(cluster, &entry->name) ? find_fate(cfs, catalog, entry, guests)
                                                           : FATE_UNKNOWN;

        if (fate == FATE_EXISTS && entry->destroyed_s != 0) {
            ok = restic_catalog_record_destroyed(catalog, entry->text, 0, error);
        } else if (fate == FATE_DESTROYED && is_marked(state, entry->name.series)
                   && restic_catalog_newest(catalog, entry->name.series) == entry
                   && restic_catalog_destroyed_s(catalog, entry->name.series) == 0) {
            ok = restic_catalog_record_destroyed(catalog, entry->text, q_clock_wall_s(), error);
        }
    }
    return ok;
}

/* ------------------------------------------------------------------ signs of life */

/* Takes one request, and needs no key. */
static bool
add_snapshots(const ResticStore *store, const ResticEntry *entry, ArrivalsWatch *sum,
              GError **error)
{
    g_autoptr(GError) cause = NULL;
    g_autoptr(GPtrArray) names =
        store->backend->list(store->backend, (ResticFile){ entry->text, "snapshots" }, &cause);

    if (names == NULL) {
        return restic_repository_is_lost(cause) || q_propagate_error(error, &cause);
    }
    for (guint i = 0; i < names->len; i++) {
        sum->mark ^= g_str_hash(names->pdata[i]);
    }
    sum->count += names->len;
    return true;
}

bool
restic_site_observe(CfsClient *cfs, const ResticCatalog *catalog, const char *cluster,
                    int64_t previous_s, ArrivalsWatch *watch, GError **error)
{
    const ResticStore *store = catalog->repository->store;
    g_autofree char *name = g_strconcat("arrivals of ", cluster, NULL);
    g_autoptr(JsonObject) state = restic_state_read(store->id, error);
    ArrivalsWatch sum = { 0 };
    bool ok = state != NULL;

    for (guint i = 0; ok && i < catalog->entries->len; i++) {
        const ResticEntry *entry = catalog->entries->pdata[i];

        ok = !restic_site_has(cluster, &entry->name) || add_snapshots(store, entry, &sum, error);
    }
    if (!ok) {
        return false;
    }
    JsonObject *row = q_json_object(state, name);
    *watch = row == NULL
                 ? (ArrivalsWatch){ 0 }
                 : (ArrivalsWatch){ q_json_int(row, "mark", 0), q_json_int(row, "count", 0),
                                    q_json_int(row, "seen", 0), q_json_int(row, "after", 0) };
    if (!arrivals_observe(watch, sum.mark, sum.count, previous_s, q_clock_wall_s())) {
        return true;
    }
    row = q_json_with_int("mark", watch->mark);
    json_object_set_int_member(row, "count", watch->count);
    json_object_set_int_member(row, "seen", watch->seen_s);
    json_object_set_int_member(row, "after", watch->after_s);
    return restic_state_store(cfs, store->id, name, q_json_node_object(row), error);
}

bool
restic_site_read_locks(const ResticCatalog *catalog, const ResticEntry *entry, GArray *locks,
                       GError **error)
{
    g_autoptr(GError) cause = NULL;
    g_autoptr(ResticRepository) repository =
        restic_repository_open(catalog->repository->store, entry->text, &cause);
    g_autoptr(GArray) ids =
        repository != NULL ? restic_repository_list(repository, "locks", &cause) : NULL;

    if (ids == NULL) {
        return restic_repository_is_lost(cause) || cause->code == Q_ERROR_UNAUTHENTICATED
               || q_propagate_error(error, &cause);
    }
    for (guint i = 0; i < ids->len; i++) {
        g_autoptr(JsonObject) json =
            restic_repository_load(repository, "locks", &g_array_index(ids, ResticId, i), NULL);
        ResticLockInfo lock;

        /* A backup or sync holds a lock of ours. Stock restic's, as of a mount, prove nothing. */
        if (json != NULL && restic_lock_parse(json, &lock, NULL) && !lock.exclusive
            && lock.start_ticks != 0) {
            g_array_append_val(locks, lock.time_s);
        }
    }
    return true;
}

/* ------------------------------------------------------------------ the job */

static bool
is_first_node_of(CfsClient *cfs, StorageSet *set, const char *storage)
{
    g_autoptr(GHashTable) online = cfs_online_nodes(cfs);
    g_autoptr(GPtrArray) nodes = q_sorted_keys(online);

    for (guint i = 0; i < nodes->len; i++) {
        if (storage_available_on(set, storage, nodes->pdata[i], NULL)) {
            return strcmp(nodes->pdata[i], cfs_client_node(cfs)) == 0;
        }
    }
    return false;
}

/* @observed: storage -> the time of its last complete observation */
static void
watch_storage(CfsClient *cfs, const QSection *section, GHashTable *observed)
{
    const int64_t *previous_s = g_hash_table_lookup(observed, q_section_id(section));
    int64_t now_s = q_clock_wall_s();
    g_autoptr(ResticStore) store = restic_store_open(section, NULL, NULL);
    g_autoptr(ResticCatalog) catalog = store != NULL ? restic_catalog_open(store, NULL) : NULL;
    g_autoptr(GPtrArray) clusters = catalog != NULL ? restic_site_names(catalog) : NULL;
    bool ok = clusters != NULL;
    ArrivalsWatch watch;

    for (guint i = 0; ok && i < clusters->len; i++) {
        ok = restic_site_observe(cfs, catalog, clusters->pdata[i],
                                 previous_s != NULL ? *previous_s : 0, &watch, NULL);
    }
    if (ok) {
        g_hash_table_insert(observed, g_strdup(store->id), g_memdup2(&now_s, sizeof now_s));
    }
}

static bool
watch_storages(JobRun *run, GError **error)
{
    GHashTable **observed = run->data;
    g_autoptr(StorageSet) set = storage_set_read(run->cfs, error);
    g_autoptr(GPtrArray) ids = set != NULL ? storage_set_ids(set) : NULL;

    if (*observed == NULL) {
        *observed = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    }
    for (guint i = 0; ids != NULL && i < ids->len; i++) {
        const Storage *storage = storage_get(set, ids->pdata[i], NULL);
        const QSection *section = storage != NULL ? storage_section(storage) : NULL;

        if (section != NULL && restic_is_storage(section)
            && q_section_get_bool(section, "read-only", false) && !storage_is_lost(storage)
            && is_first_node_of(run->cfs, set, ids->pdata[i])) {
            watch_storage(run->cfs, section, *observed);
        }
    }
    return set != NULL;
}

const JobRow restic_site_watch_job = {
    .name = "restic-watch",
    .action = "observe the backups of other clusters",
    .run = watch_storages,
    .needs = JOB_NEEDS_QUORUM,
    .interval_ms = 60 * 1000,
    .deadline_ms = 3600 * 1000,
    .data_bytes = sizeof(GHashTable *),
};
