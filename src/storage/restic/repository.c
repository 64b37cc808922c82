#include "storage/restic/repository.h"
#include <stdckdint.h>
#include <string.h>
#include "storage/restic/file_cache.h"
#include "sys/clock.h"
#include "sys/stop.h"

enum { KEYS_MAX = 20, LIST_TRIES = 3, FETCH_THREADS = 16 };

GArray *
restic_repository_list_sizes(const ResticRepository *repository, const char *type, GError **error)
{
    ResticBackend *backend = repository->store->backend;
    g_autoptr(GArray) listing = restic_listing_new();

    if (!backend->list_sizes(backend, (ResticFile){ repository->name, type }, listing, error)) {
        return nullptr;
    }
    restic_listing_sort(listing);
    return g_steal_pointer(&listing);
}

GArray *
restic_repository_list(const ResticRepository *repository, const char *type, GError **error)
{
    g_autoptr(GArray) listing = restic_repository_list_sizes(repository, type, error);

    if (listing == nullptr) {
        return nullptr;
    }
    GArray *ids = g_array_new(FALSE, FALSE, sizeof(ResticId));
    for (guint i = 0; i < listing->len; i++) {
        g_array_append_val(ids, g_array_index(listing, ResticListed, i).id);
    }
    return ids;
}

GBytes *
restic_repository_load_range(const ResticRepository *repository, const ResticId *pack,
                             uint64_t offset, size_t length, GError **error)
{
    ResticBackend *backend = repository->store->backend;
    ResticIdText name = restic_id_text(pack);
    int64_t end;

    if (length == 0 || length > RESTIC_LOAD_MAX_BYTES || ckd_add(&end, offset, length)) {
        q_set_error(error, Q_ERROR_INVALID, "the index has an invalid range in pack %s", name.text);
        return nullptr;
    }
    return backend->load_range(backend, (ResticFile){ repository->name, "data", name.text }, offset,
                               length, error);
}

static GBytes *
load_file(const ResticRepository *repository, const char *type, const ResticId *id, GError **error)
{
    ResticBackend *backend = repository->store->backend;
    ResticIdText name = restic_id_text(id);
    g_autoptr(GBytes) file =
        backend->load(backend, (ResticFile){ repository->name, type, name.text }, error);

    if (file == NULL) {
        return NULL;
    }
    ResticId hash = restic_id_of_bytes(file);
    if (!restic_id_equal(&hash, id)) {
        q_set_error(error, Q_ERROR_INVALID, "the file %s/%s is damaged", type, name.text);
        return NULL;
    }
    return g_steal_pointer(&file);
}

JsonObject *
restic_repository_load(const ResticRepository *repository, const char *type, const ResticId *id,
                       GError **error)
{
    g_autoptr(GBytes) file = load_file(repository, type, id, error);

    return file != NULL ? restic_file_parse(&repository->key, file, error) : NULL;
}

bool
restic_repository_save_file(const ResticRepository *repository, const char *type, GBytes *file,
                            ResticId *id, GError **error)
{
    ResticBackend *backend = repository->store->backend;
    ResticId hash = restic_id_of_bytes(file);
    ResticIdText name = restic_id_text(&hash);

    if (!restic_store_check_writable(repository->store, error)
        || !backend->save(backend, (ResticFile){ repository->name, type, name.text }, file,
                          error)) {
        return false;
    }
    if (id != NULL) {
        *id = hash;
    }
    return true;
}

bool
restic_repository_save(const ResticRepository *repository, const char *type, const char *json,
                       ResticId *id, GError **error)
{
    g_autoptr(GBytes) file = restic_file_new(&repository->key, restic_nonce(), json);

    return restic_repository_save_file(repository, type, file, id, error);
}

bool
restic_repository_save_pack(const ResticRepository *repository, ResticPack *pack, ResticId *id,
                            size_t *size_bytes, GError **error)
{
    g_autoptr(GBytes) file = restic_pack_finish(pack, &repository->key, restic_nonce());

    *size_bytes = g_bytes_get_size(file);
    return restic_repository_save_file(repository, "data", file, id, error);
}

bool
restic_repository_save_snapshot(const ResticRepository *repository, const ResticSnapshot *snapshot,
                                GError **error)
{
    g_autofree char *json = q_json_object_text(snapshot->json, Q_JSON_COMPACT);

    return restic_repository_save(repository, "snapshots", json, NULL, error);
}

bool
restic_repository_remove(const ResticRepository *repository, const char *type, const ResticId *id,
                         GError **error)
{
    ResticStore *store = repository->store;
    ResticIdText name = restic_id_text(id);

    return (strcmp(type, "locks") == 0 ? restic_store_check_writable(store, error)
                                       : restic_store_check_deletable(store, error))
           && store->backend->remove(store->backend,
                                     (ResticFile){ repository->name, type, name.text }, error);
}

/* ------------------------------------------------------------------ all files of a type */

typedef struct {
    const ResticRepository *repository;
    const char *type;
    GArray *files; /* ResticLoaded */
    atomic_uint next;
    GError *_Atomic error; /* the first one that says nothing about its file */
} Fetch;

static gpointer
fetch_files(gpointer data)
{
    Fetch *fetch = data;

    for (guint i; fetch->error == nullptr && (i = fetch->next++) < fetch->files->len;) {
        ResticLoaded *file = &g_array_index(fetch->files, ResticLoaded, i);
        GError *none = nullptr;

        if (file->content != nullptr) {
            continue;
        }
        file->content = load_file(fetch->repository, fetch->type, &file->id, &file->error);
        if (file->content == nullptr && !restic_repository_is_lost(file->error)) {
            atomic_compare_exchange_strong(&fetch->error, &none, file->error);
        }
    }
    return nullptr;
}

static bool
fetch_missing(Fetch *fetch, guint count, GError **error)
{
    GThread *threads[FETCH_THREADS];
    guint started = 0;

    /* A further connection costs round trips of its own, so it needs several files. */
    while (started + 1 < MIN(count / 2, FETCH_THREADS)) {
        threads[started++] = g_thread_new("restic-fetch", fetch_files, fetch);
    }
    fetch_files(fetch);
    while (started > 0) {
        g_thread_join(threads[--started]);
    }
    const GError *cause = fetch->error;
    if (cause != nullptr && cause->code == Q_ERROR_BUSY) {
        q_stop_take(); /* another thread may have seen the signal */
    }
    return cause == nullptr
           || q_wrap_error(error, cause, (QError)cause->code, "%s", cause->message);
}

static void
loaded_clear(gpointer data)
{
    ResticLoaded *file = data;

    g_clear_pointer(&file->content, g_bytes_unref);
    g_clear_error(&file->error);
}

GArray *
restic_repository_load_all(const ResticRepository *repository, const char *type, GError **error)
{
    const ResticStore *store = repository->store;
    g_autoptr(GArray) listing = restic_repository_list_sizes(repository, type, error);

    if (listing == nullptr) {
        return nullptr;
    }
    g_autofree char *key = g_strjoin("/", store->location, repository->name, type, nullptr);
    g_autoptr(ResticFileCache) cache =
        restic_file_cache_open(store->file_cache, key, listing, RESTIC_FILE_CACHE_BYTES);
    g_autoptr(GArray) files = g_array_sized_new(FALSE, FALSE, sizeof(ResticLoaded), listing->len);
    guint missing = 0;

    g_array_set_clear_func(files, loaded_clear);
    for (guint i = 0; i < listing->len; i++) {
        ResticLoaded file = { g_array_index(listing, ResticListed, i).id,
                              restic_file_cache_get(cache, i) };

        missing += file.content == nullptr;
        g_array_append_val(files, file);
    }
    bool ok = fetch_missing(&(Fetch){ repository, type, files }, missing, error);
    for (guint i = 0; i < files->len; i++) {
        restic_file_cache_put(cache, i, g_array_index(files, ResticLoaded, i).content);
    }
    restic_file_cache_save(cache);
    return ok ? g_steal_pointer(&files) : nullptr;
}

/* ------------------------------------------------------------------ snapshots */

static gint
oldest_first(gconstpointer a, gconstpointer b)
{
    const ResticSnapshot *one = *(ResticSnapshot *const *)a, *other = *(ResticSnapshot *const *)b;

    return one->time_s != other->time_s ? (one->time_s < other->time_s ? -1 : 1)
                                        : memcmp(&one->id, &other->id, sizeof one->id);
}

/* @has_changed: (out): set if a snapshot was deleted or replaced since it was listed */
static GPtrArray *
load_snapshots(const ResticRepository *repository, bool *has_changed, GError **error)
{
    g_autoptr(GArray) files = restic_repository_load_all(repository, "snapshots", error);

    if (files == nullptr) {
        return nullptr;
    }
    GPtrArray *snapshots = g_ptr_array_new_with_free_func((GDestroyNotify)restic_snapshot_free);
    for (guint i = 0; i < files->len; i++) {
        const ResticLoaded *file = &g_array_index(files, ResticLoaded, i);
        g_autoptr(JsonObject) json =
            file->content != nullptr ? restic_file_parse(&repository->key, file->content, nullptr)
                                     : nullptr;
        ResticSnapshot *snapshot =
            json != nullptr ? restic_snapshot_parse(&file->id, json, nullptr) : nullptr;

        if (snapshot != nullptr) {
            g_ptr_array_add(snapshots, snapshot);
        }
        *has_changed |= g_error_matches(file->error, Q_ERROR, Q_ERROR_NOT_FOUND);
    }
    g_ptr_array_sort(snapshots, oldest_first);
    return snapshots;
}

GPtrArray *
restic_repository_snapshots(const ResticRepository *repository, GError **error)
{
    for (int try = 1;; try++) {
        bool has_changed = false;
        g_autoptr(GPtrArray) snapshots = load_snapshots(repository, &has_changed, error);

        if (snapshots == NULL || !has_changed || try == LIST_TRIES) {
            return g_steal_pointer(&snapshots);
        }
    }
}

/* ------------------------------------------------------------------ opening */

static ResticRepository *
repository_new(ResticStore *store, const char *name)
{
    ResticRepository *repository = g_new0(ResticRepository, 1);

    repository->store = store;
    repository->name = g_strdup(name);
    return repository;
}

void
restic_repository_free(ResticRepository *repository)
{
    if (repository != NULL) {
        g_free(repository->name);
        g_free(repository);
    }
}

static bool
try_key(ResticRepository *repository, const ResticId *id, GError **error)
{
    g_autoptr(GBytes) file = load_file(repository, "keys", id, error);
    g_autoptr(GBytes) sealed =
        file != NULL ? restic_key_file_parse(file, &repository->kdf, error) : NULL;
    ResticKey user;

    return sealed != NULL
           && restic_store_user_key(repository->store, &repository->kdf, &user, error)
           && restic_key_unseal(&user, sealed, &repository->key, error);
}

/* Errors: Q_ERROR_NOT_FOUND if there is no key file */
static bool
find_key(ResticRepository *repository, GError **error)
{
    g_autoptr(GArray) ids = restic_repository_list(repository, "keys", error);
    g_autoptr(GError) failure = NULL;

    if (ids == NULL) {
        return false;
    }
    for (guint i = 0; i < MIN(ids->len, KEYS_MAX); i++) {
        g_autoptr(GError) cause = NULL;

        if (try_key(repository, &g_array_index(ids, ResticId, i), &cause)) {
            return true;
        }
        if (cause->code != Q_ERROR_UNAUTHENTICATED && !restic_repository_is_lost(cause)) {
            return q_propagate_error(error, &cause);
        }
        if (failure == NULL || cause->code == Q_ERROR_UNAUTHENTICATED) {
            g_clear_error(&failure);
            failure = g_steal_pointer(&cause);
        }
    }
    if (failure == NULL) {
        return q_set_error(error, Q_ERROR_NOT_FOUND, "it has no key file");
    }
    return q_propagate_error(error, &failure);
}

static GBytes *
load_config(const ResticRepository *repository, GError **error)
{
    ResticBackend *backend = repository->store->backend;

    return backend->load(backend, (ResticFile){ repository->name }, error);
}

ResticRepository *
restic_repository_open(ResticStore *store, const char *name, GError **error)
{
    g_autoptr(ResticRepository) repository = repository_new(store, name);
    g_autoptr(GBytes) config = load_config(repository, error);

    if (config == NULL || !find_key(repository, error)
        || !restic_config_parse(&repository->key, config, &repository->config, error)) {
        q_prefix_error(error, "cannot open repository '%s': ", name);
        return NULL;
    }
    return g_steal_pointer(&repository);
}

bool
restic_repository_is_lost(const GError *error)
{
    return error->code == Q_ERROR_NOT_FOUND || error->code == Q_ERROR_INVALID;
}

/* A second key file with another master key would make restic fail, depending on their order. */
static bool
ensure_key(ResticRepository *repository, const ResticKdf *kdf, GError **error)
{
    g_autoptr(GError) cause = NULL;
    ResticKey user;

    if (find_key(repository, &cause)) {
        return true;
    }
    if (!restic_repository_is_lost(cause)) {
        return q_propagate_error(error, &cause);
    }
    if (!restic_store_user_key(repository->store, kdf, &user, error)) {
        return false;
    }
    repository->kdf = *kdf;
    restic_random(&repository->key, sizeof repository->key);
    g_autoptr(GBytes) file =
        restic_key_file_new(kdf, &user, &repository->key, restic_nonce(), q_clock_wall_s());
    return restic_repository_save_file(repository, "keys", file, NULL, error);
}

ResticRepository *
restic_repository_create(const ResticRepository *catalog, const char *name, GError **error)
{
    ResticBackend *backend = catalog->store->backend;
    g_autoptr(ResticRepository) repository = repository_new(catalog->store, name);
    g_autoptr(GError) cause = NULL;
    g_autoptr(GBytes) present = load_config(repository, &cause);

    if (present != NULL || cause->code != Q_ERROR_NOT_FOUND) {
        return restic_repository_open(catalog->store, name, error);
    }
    repository->config = catalog->config;
    restic_random(&repository->config.id, sizeof repository->config.id);
    bool has_key = restic_store_check_writable(catalog->store, error)
                   && backend->make(backend, name, error)
                   && ensure_key(repository, &catalog->kdf, error);
    g_autoptr(GBytes) config =
        has_key ? restic_config_new(&repository->key, restic_nonce(), &repository->config) : NULL;
    if (config == NULL || !backend->save(backend, (ResticFile){ name }, config, error)) {
        q_prefix_error(error, "cannot create repository '%s': ", name);
        return NULL;
    }
    return g_steal_pointer(&repository);
}
