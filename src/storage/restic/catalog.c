#include "storage/restic/catalog.h"
#include <string.h>
#include <unistd.h>
#include "storage/restic/command.h"
#include "storage/restic/core/tree.h"
#include "sys/clock.h"
#include "sys/file.h"
#include "sys/wait.h"

#define TAG_REPOSITORY "repository"
#define TAG_FAILED "failed"   /* the UPID of the verification */
#define TAG_CLEARED "cleared" /* the ID of the last record of a failure that no longer counts */
#define TAG_DESTROYED "destroyed"

enum { INIT_MS = 60000, LOCK_WAIT_MS = 60000, LOCK_POLL_MS = 500, CREATE_TRIES = 3 };

bool
restic_catalog_check_present(const ResticStore *store, GError **error)
{
    g_autoptr(GError) cause = NULL;
    g_autoptr(GBytes) config =
        store->backend->load(store->backend, (ResticFile){ RESTIC_CATALOG }, &cause);

    if (config == NULL && cause->code == Q_ERROR_NOT_FOUND) {
        return q_set_error(error, Q_ERROR_NOT_FOUND,
                           "'%s' has no repository '" RESTIC_CATALOG "'%s", store->location,
                           store->location[0] == '/' ? ": is its file system mounted?" : "");
    }
    return config != NULL || q_propagate_error(error, &cause);
}

/* restic retries for minutes, so the backend first shows whether the storage can be written. */
bool
restic_catalog_create(ResticStore *store, GError **error)
{
    static const char *const words[] = { "init", "--repository-version=2", NULL };

    return restic_store_check_writable(store, error) && restic_command_check_installed(error)
           && (store->location[0] != '/' || q_file_make_dir(store->location, 0700, error))
           && store->backend->make(store->backend, RESTIC_CATALOG, error)
           && restic_command_run(store, RESTIC_CATALOG, words,
                                 &(QRunOptions){ .timeout_ms = INIT_MS }, error);
}

/* ------------------------------------------------------------------ reading */

static void
entry_free(gpointer data)
{
    g_free(((ResticEntry *)data)->text);
    g_free(data);
}

static gint
compare_entries(gconstpointer a, gconstpointer b)
{
    const ResticName *one = &(*(ResticEntry *const *)a)->name;
    const ResticName *other = &(*(ResticEntry *const *)b)->name;
    int order = strcmp(one->series, other->series);

    return order != 0 ? order : (int)one->generation - (int)other->generation;
}

static bool
is_cleared(const GPtrArray *records, const ResticSnapshot *failure)
{
    ResticIdText id = restic_id_text(&failure->id);

    for (guint i = 0; i < records->len; i++) {
        g_autofree char *cleared = restic_snapshot_tag(records->pdata[i], TAG_CLEARED);

        if (g_strcmp0(cleared, id.text) == 0) {
            return true;
        }
    }
    return false;
}

/* @entries: name -> ResticEntry */
static void
read_record(ResticCatalog *catalog, GHashTable *entries, JsonObject *state,
            const GPtrArray *records, const ResticSnapshot *record)
{
    g_autofree char *text = restic_snapshot_tag(record, TAG_REPOSITORY);
    g_autofree char *failed = restic_snapshot_tag(record, TAG_FAILED);
    ResticName name;

    if (text == NULL || !restic_name_parse(text, &name)) {
        return;
    }
    ResticEntry *entry = g_hash_table_lookup(entries, text);
    if (entry == NULL) {
        entry = g_new(ResticEntry, 1);
        *entry = (ResticEntry){ g_strdup(text), name, restic_state_verification(state, text) };
        g_hash_table_insert(entries, entry->text, entry);
        g_ptr_array_add(catalog->entries, entry);
    }
    if (failed != NULL) {
        entry->verification = restic_state_verification(state, text);
        entry->failure = record->id;
        entry->has_failure = !is_cleared(records, record);
    }
    if (failed != NULL && entry->has_failure && !entry->verification.failed) {
        entry->verification.failed = true;
        g_strlcpy(entry->verification.upid, failed, sizeof entry->verification.upid);
    }
    g_autofree char *destroyed = restic_snapshot_tag(record, TAG_DESTROYED);
    if (destroyed != NULL) { /* the newest record counts */
        entry->destroyed_s = (int64_t)restic_snapshot_number(record, TAG_DESTROYED);
    }
    catalog->tree = record->tree;
    catalog->has_tree = true;
}

ResticCatalog *
restic_catalog_open(ResticStore *store, GError **error)
{
    g_autoptr(ResticCatalog) catalog = g_new0(ResticCatalog, 1);
    g_autoptr(GHashTable) entries = g_hash_table_new(g_str_hash, g_str_equal);
    g_autoptr(GError) cause = NULL;

    catalog->entries = g_ptr_array_new_with_free_func(entry_free);
    catalog->repository = restic_repository_open(store, RESTIC_CATALOG, &cause);
    if (catalog->repository == NULL) {
        /* The API would report these codes as a missing backup, or as the caller's failed login. */
        bool is_misleading =
            cause->code == Q_ERROR_NOT_FOUND || cause->code == Q_ERROR_UNAUTHENTICATED;

        q_wrap_error(error, cause, is_misleading ? Q_ERROR_IO : (QError)cause->code, "%s",
                     cause->message);
        return NULL;
    }
    g_autoptr(GPtrArray) records = restic_repository_snapshots(catalog->repository, error);
    g_autoptr(JsonObject) state = records != NULL ? restic_state_read(store->id, error) : NULL;
    if (state == NULL) {
        return NULL;
    }
    for (guint i = 0; i < records->len; i++) {
        read_record(catalog, entries, state, records, records->pdata[i]);
    }
    g_ptr_array_sort(catalog->entries, compare_entries);
    return g_steal_pointer(&catalog);
}

void
restic_catalog_free(ResticCatalog *catalog)
{
    if (catalog != NULL) {
        restic_repository_free(catalog->repository);
        g_ptr_array_unref(catalog->entries);
        g_free(catalog);
    }
}

const ResticEntry *
restic_catalog_newest(const ResticCatalog *catalog, const char *series)
{
    for (guint i = catalog->entries->len; i > 0; i--) {
        const ResticEntry *entry = catalog->entries->pdata[i - 1];

        if (strcmp(entry->name.series, series) == 0) {
            return entry;
        }
    }
    return NULL;
}

int64_t
restic_catalog_destroyed_s(const ResticCatalog *catalog, const char *series)
{
    int64_t time_s = 0;

    for (guint i = 0; i < catalog->entries->len; i++) {
        const ResticEntry *entry = catalog->entries->pdata[i];

        if (strcmp(entry->name.series, series) == 0) {
            time_s = MAX(time_s, entry->destroyed_s);
        }
    }
    return time_s;
}

/* ------------------------------------------------------------------ writing */

static bool
save_empty_tree(ResticCatalog *catalog, GError **error)
{
    const ResticRepository *repository = catalog->repository;
    g_autoptr(GPtrArray) tree = restic_tree_new();
    g_autoptr(GBytes) text = restic_tree_text(tree);
    g_autoptr(ResticSealer) sealer = restic_sealer_new(&repository->key);
    g_autoptr(ResticPack) pack = restic_pack_new(RESTIC_TREE);
    ResticIndex index = { 0 };
    ResticId id;
    size_t size = 0;

    catalog->tree = restic_id_of_bytes(text);
    ResticBlob blob = restic_sealer_seal(sealer, restic_nonce(), &catalog->tree,
                                         g_bytes_get_data(text, NULL), g_bytes_get_size(text));
    restic_pack_add(pack, &blob);
    if (!restic_repository_save_pack(repository, pack, &id, &size, error)) {
        return false;
    }
    restic_index_add(&index, pack, &id);
    g_autofree char *json = restic_index_take(&index);
    catalog->has_tree = restic_repository_save(repository, "index", json, NULL, error);
    return catalog->has_tree;
}

ResticLock *
restic_catalog_lock(const ResticCatalog *catalog, GError **error)
{
    for (QWait wait = q_wait_begin(LOCK_WAIT_MS, LOCK_POLL_MS);;) {
        g_autoptr(GError) cause = NULL;
        ResticLock *lock = restic_lock_take(catalog->repository, getpid(), &cause);

        if (lock == NULL && cause->code == Q_ERROR_BUSY && q_wait_pause(&wait, NULL)) {
            continue;
        }
        if (lock == NULL) {
            q_propagate_error(error, &cause);
        }
        return lock;
    }
}

/* Each record has its repository as the host, so that `restic forget` keeps it.
 * @tag: (nullable) */
static bool
add_record(ResticCatalog *catalog, const char *repository, const char *tag, const char *value,
           GError **error)
{
    g_autoptr(ResticLock) lock = restic_catalog_lock(catalog, error);

    if (lock == NULL || (!catalog->has_tree && !save_empty_tree(catalog, error))) {
        return false;
    }
    g_autoptr(ResticSnapshot) record =
        restic_snapshot_new(&catalog->tree, q_clock_wall_s(), repository);
    restic_snapshot_set_tag(record, TAG_REPOSITORY, repository);
    if (tag != NULL) {
        restic_snapshot_set_tag(record, tag, value);
    }
    return restic_repository_save_snapshot(catalog->repository, record, error);
}

bool
restic_catalog_record_failure(ResticCatalog *catalog, const char *repository, const char *upid,
                              GError **error)
{
    return add_record(catalog, repository, TAG_FAILED, upid, error);
}

bool
restic_catalog_clear_failure(ResticCatalog *catalog, const ResticEntry *entry, GError **error)
{
    return !entry->has_failure
           || add_record(catalog, entry->text, TAG_CLEARED, restic_id_text(&entry->failure).text,
                         error);
}

bool
restic_catalog_record_destroyed(ResticCatalog *catalog, const char *repository, int64_t time_s,
                                GError **error)
{
    g_autofree char *time = g_strdup_printf("%" G_GINT64_FORMAT, time_s);

    return add_record(catalog, repository, TAG_DESTROYED, time, error);
}

static bool
add_entry(ResticCatalog *catalog, const char *text, const ResticName *name, GError **error)
{
    if (!add_record(catalog, text, NULL, NULL, error)) {
        return false;
    }
    ResticEntry entry = { g_strdup(text), *name };
    g_ptr_array_add(catalog->entries, g_memdup2(&entry, sizeof entry));
    g_ptr_array_sort(catalog->entries, compare_entries);
    return true;
}

/* A server that does not write atomically can keep a damaged file of an interrupted creation. */
static ResticRepository *
add_repository(ResticCatalog *catalog, ResticName name, GError **error)
{
    for (int try = 1;; try++, name.generation++) {
        g_autofree char *text = restic_name_text(&name);
        g_autoptr(GError) cause = NULL;
        g_autoptr(ResticRepository) repository =
            restic_repository_create(catalog->repository, text, &cause);

        if (repository != NULL) {
            return add_entry(catalog, text, &name, error) ? g_steal_pointer(&repository) : NULL;
        }
        if (cause->code != Q_ERROR_INVALID || try == CREATE_TRIES) {
            q_propagate_error(error, &cause);
            return NULL;
        }
    }
}

/* Every file of a directory whose file system is not mounted is missing. */
ResticRepository *
restic_catalog_open_repository(ResticStore *store, const char *name, GError **error)
{
    for (bool is_last = false;; is_last = true) {
        g_autoptr(GError) cause = nullptr, outage = nullptr;
        ResticRepository *repository = restic_repository_open(store, name, &cause);

        if (repository != nullptr) {
            return repository;
        }
        if (restic_repository_is_lost(cause) && !restic_catalog_check_present(store, &outage)) {
            q_wrap_error(error, outage, Q_ERROR_IO, "%s", outage->message);
            return nullptr;
        }
        if (is_last || !restic_repository_is_lost(cause)) {
            q_propagate_error(error, &cause);
            return nullptr;
        }
    }
}

static bool
has_entry(const ResticCatalog *catalog, const char *text)
{
    for (guint i = 0; i < catalog->entries->len; i++) {
        if (strcmp(((const ResticEntry *)catalog->entries->pdata[i])->text, text) == 0) {
            return true;
        }
    }
    return false;
}

int
restic_catalog_restore_records(ResticCatalog *catalog, const char *series, GError **error)
{
    const ResticEntry *newest = restic_catalog_newest(catalog, series);
    unsigned known = newest != nullptr ? newest->name.generation : 0;
    ResticName name;
    int count = 0;

    for (bool has_next = restic_name_parse(series, &name); has_next; name.generation++) {
        g_autofree char *text = restic_name_text(&name);

        if (has_entry(catalog, text)) {
            continue;
        }
        g_autoptr(ResticRepository) repository =
            restic_repository_open(catalog->repository->store, text, nullptr);
        g_autoptr(GArray) snapshots = repository != nullptr
                                          ? restic_repository_list(repository, "snapshots", nullptr)
                                          : nullptr;
        if (snapshots != nullptr && snapshots->len > 0) {
            if (!add_entry(catalog, text, &name, error)) {
                return -1;
            }
            count++;
        }
        has_next = repository != nullptr || name.generation < known;
    }
    return count;
}

ResticRepository *
restic_catalog_target(ResticCatalog *catalog, const ResticName *first, GError **error)
{
    const ResticEntry *newest = restic_catalog_newest(catalog, first->series);
    ResticName name = *first;

    if (newest != NULL && !newest->verification.failed) {
        g_autoptr(GError) cause = NULL;
        ResticRepository *present =
            restic_catalog_open_repository(catalog->repository->store, newest->text, &cause);

        if (present != NULL || !restic_repository_is_lost(cause)) {
            if (present == NULL) {
                q_propagate_error(error, &cause);
            }
            return present;
        }
    }
    name.generation = newest != NULL ? newest->name.generation + 1 : 1;
    return add_repository(catalog, name, error);
}
