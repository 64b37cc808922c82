#include "backup/restic/source.h"
#include <string.h>
#include "storage/restic/index_load.h"

constexpr int LOAD_TRIES = 10;
constexpr int CONFIRMATIONS = 2;

/* One state of the repository's index. Counted by references. */
typedef struct {
    ResticBlobIndex *blobs;
    size_t damaged_files;
    GArray *files;     /* (nullable) ResticListed: as listed before they were loaded */
    bool has_unlisted; /* restic_index_add_unlisted() has run */
} Index;

struct ResticSource {
    ResticStore *store;
    ResticRepository *repository;
    ResticSnapshot *snapshot;
    GMutex mutex; /* for @index; held while that is replaced */
    Index *index;
    atomic_bool lacks_index;
};

static void
index_clear(gpointer data)
{
    Index *index = data;

    restic_blob_index_free(index->blobs);
    g_clear_pointer(&index->files, g_array_unref);
}

static void
index_unref(Index *index)
{
    g_atomic_rc_box_release_full(index, index_clear);
}
G_DEFINE_AUTOPTR_CLEANUP_FUNC(Index, index_unref)

static void
source_clear(gpointer data)
{
    ResticSource *source = data;

    g_clear_pointer(&source->index, index_unref);
    g_mutex_clear(&source->mutex);
    g_clear_pointer(&source->snapshot, restic_snapshot_free);
    restic_repository_free(source->repository);
    restic_store_free(source->store);
}

ResticSource *
restic_source_ref(ResticSource *source)
{
    return g_atomic_rc_box_acquire(source);
}

void
restic_source_unref(ResticSource *source)
{
    g_atomic_rc_box_release_full(source, source_clear);
}

ResticSource *
restic_source_open(ResticStore *store, const char *repository, const ResticId *snapshot,
                   GError **error)
{
    ResticSource *source = g_atomic_rc_box_new0(ResticSource);

    g_mutex_init(&source->mutex);
    source->store = store;
    source->repository = restic_repository_open(store, repository, error);
    g_autoptr(JsonObject) json =
        source->repository != nullptr
            ? restic_repository_load(source->repository, "snapshots", snapshot, error)
            : nullptr;
    if (json == nullptr
        || (source->snapshot = restic_snapshot_parse(snapshot, json, error)) == nullptr) {
        g_clear_pointer(&source, restic_source_unref);
    }
    return source;
}

const ResticRepository *
restic_source_repository(const ResticSource *source)
{
    return source->repository;
}

int64_t
restic_source_time_s(const ResticSource *source)
{
    return source->snapshot->time_s;
}

bool
restic_source_lacks_index(const ResticSource *source)
{
    return source->lacks_index;
}

/* ------------------------------------------------------------------ the index */

static Index *
current_index(ResticSource *source)
{
    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&source->mutex);

    return g_atomic_rc_box_acquire(source->index);
}

/* Does nothing if another thread has replaced @old already. @files: (nullable) */
static bool
replace_index(ResticSource *source, const Index *old, GArray *files, bool adds_unlisted,
              GError **error)
{
    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&source->mutex);
    g_autoptr(Index) index = g_atomic_rc_box_new0(Index);

    if (source->index != old) {
        return true;
    }
    index->files = files != nullptr ? g_array_ref(files) : nullptr;
    index->has_unlisted = adds_unlisted;
    index->blobs = restic_index_load(source->repository, &index->damaged_files, error);
    if (index->blobs == nullptr
        || (adds_unlisted && !restic_index_add_unlisted(source->repository, index->blobs, error))) {
        return false;
    }
    g_clear_pointer(&source->index, index_unref);
    source->index = g_steal_pointer(&index);
    return true;
}

static bool
is_current(const Index *index, const GArray *files)
{
    return index->files != nullptr && index->files->len == files->len
           && (files->len == 0
               || memcmp(index->files->data, files->data, files->len * sizeof(ResticListed)) == 0);
}

/* A directory that is not mounted lacks every file. A change of tags replaces the snapshot. */
static bool
check_backup_exists(const ResticSource *source, GError **error)
{
    g_autoptr(GPtrArray) snapshots = restic_repository_snapshots(source->repository, error);

    for (guint i = 0; snapshots != nullptr && i < snapshots->len; i++) {
        if (restic_id_equal(&((const ResticSnapshot *)snapshots->pdata[i])->tree,
                            &source->snapshot->tree)) {
            return true;
        }
    }
    return snapshots != nullptr
           && q_set_error(error, Q_ERROR_IO,
                          "storage '%s' no longer lists the backup: it was deleted, or the storage "
                          "is not mounted",
                          source->store->id);
}

/* ------------------------------------------------------------------ loading */

/* @is_unindexed: (out): whether packs that no index lists could help */
typedef bool (*Attempt)(const ResticSource *source, const Index *index, gpointer data,
                        bool *is_unindexed, GError **error);

static bool
persist(ResticSource *source, Attempt attempt, gpointer data, GError **error)
{
    bool has_searched = false;

    for (int try = 0, confirmations = 0; try < LOAD_TRIES; try++) {
        g_autoptr(Index) index = current_index(source);
        g_autoptr(GError) cause = nullptr;
        bool is_unindexed = false;

        if (attempt(source, index, data, &is_unindexed, &cause)) {
            source->lacks_index |= has_searched;
            return true;
        }
        if (cause->code != Q_ERROR_INVALID) {
            return q_propagate_error(error, &cause);
        }
        g_autoptr(GArray) files = restic_repository_list_sizes(source->repository, "index", error);
        if (files == nullptr || !check_backup_exists(source, error)) {
            return false;
        }
        has_searched = is_current(index, files) && is_unindexed && !index->has_unlisted;
        if (is_current(index, files) && !has_searched) {
            if (++confirmations == CONFIRMATIONS) {
                return q_propagate_error(error, &cause);
            }
        } else if (!replace_index(source, index, files, has_searched, error)) {
            return false;
        }
    }
    return q_set_error(error, Q_ERROR_BUSY, "the repository keeps changing; retry later");
}

typedef struct {
    bool for_restic;
    ResticContents *contents;
} ContentsRequest;

static bool
attempt_contents(const ResticSource *source, const Index *index, gpointer data, bool *is_unindexed,
                 GError **error)
{
    ContentsRequest *request = data;

    *is_unindexed = !request->for_restic;
    restic_contents_free(request->contents);
    request->contents =
        restic_contents_load(source->repository, index->blobs, source->snapshot, error);
    if (request->contents == nullptr) {
        return false;
    }
    GError **damage = &request->contents->damage;
    if (request->for_restic && *damage == nullptr
        && restic_contents_check_indexed(request->contents, index->blobs, damage)
        && index->damaged_files > 0) {
        q_set_error(damage, Q_ERROR_INVALID, "an index file is corrupt");
        q_error_add_reason(damage, Q_REASON_MISSING_OBJECT);
    }
    return *damage == nullptr
           || q_wrap_error(error, *damage, Q_ERROR_INVALID, "%s", (*damage)->message);
}

ResticContents *
restic_source_contents(ResticSource *source, bool for_restic, GError **error)
{
    ContentsRequest request = { for_restic };
    g_autoptr(GError) cause = nullptr;

    if (!replace_index(source, nullptr, nullptr, false, error)) {
        return nullptr;
    }
    if (!persist(source, attempt_contents, &request, &cause)
        && (cause->code != Q_ERROR_INVALID || request.contents == nullptr)) {
        g_clear_pointer(&request.contents, restic_contents_free);
        q_propagate_error(error, &cause);
    }
    return request.contents;
}

typedef struct {
    const ResticId *ids;
    size_t count;
    GBytes **contents;
} ChunkRequest;

static bool
attempt_chunks(const ResticSource *source, const Index *index, gpointer data, bool *is_unindexed,
               GError **error)
{
    const ChunkRequest *request = data;

    for (size_t i = 0; i < request->count; i++) {
        *is_unindexed |=
            restic_blob_index_find(index->blobs, RESTIC_DATA, &request->ids[i]) == nullptr;
    }
    return restic_blobs_load(source->repository, index->blobs, request->ids, request->count,
                             request->contents, error);
}

bool
restic_source_load(ResticSource *source, const ResticId *ids, size_t count, GBytes **contents,
                   GError **error)
{
    return persist(source, attempt_chunks, &(ChunkRequest){ ids, count, contents }, error);
}
