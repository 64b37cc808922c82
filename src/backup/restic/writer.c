#include "backup/restic/writer.h"
#include <string.h>
#include "backup/queue.h"
#include "backup/restic/uploader.h"
#include "storage/restic/core/manifest.h"
#include "storage/restic/core/positions.h"

enum { THREADS_MIN = 2, THREADS_MAX = 16, SPARE_CHUNKS = 2, LARGE_LIST_CHUNKS = 1 << 20 };

/* A chunk on its way from the reading thread to a worker, which hashes and stores it. */
typedef struct {
    uint8_t *bytes; /* NULL: the worker is to exit */
    size_t length;
    ResticId *id;  /* its entry in the chunk list */
    GError *error; /* of the worker */
} Chunk;

struct ResticWriter {
    const ResticRepository *repository;
    const ResticParent *parent;
    const char *cache;
    ResticUploader *uploader;
    ResticSealer *sealer; /* of the reading thread */
    GPtrArray *root, *manifest;
    GPtrArray *subtrees; /* the uploader refers to their IDs */
    ResticWritten written;

    GPtrArray *workers;
    GAsyncQueue *filled, *idle;
    Chunk *chunks;
    size_t chunk_count;

    /* The disk that is being written. */
    ResticDisk *disk;
    ResticNode *image;
    const ResticNode *previous; /* (nullable): the parent's image, with the same chunks */
    ResticId zero, last_zero;   /* of a whole chunk, and of the last one */
    uint8_t *differs;           /* at its end: for each chunk, whether `previous` had another */
    uint64_t offset;
    Chunk *current; /* (nullable) */
};

static void
know_tree(ResticUploader *uploader, const GPtrArray *tree)
{
    for (guint i = 0; i < tree->len; i++) {
        const ResticNode *node = tree->pdata[i];

        if (node->is_directory) {
            restic_uploader_know(uploader, RESTIC_TREE, &node->subtree);
        }
        restic_uploader_know_chunks(uploader, node->chunks, node->chunk_count);
    }
}

static void
know_parent(ResticUploader *uploader, const ResticParent *parent)
{
    GHashTableIter disks;
    gpointer tree;

    restic_uploader_know(uploader, RESTIC_TREE, &parent->id);
    know_tree(uploader, parent->root);
    g_hash_table_iter_init(&disks, parent->disks);
    while (g_hash_table_iter_next(&disks, NULL, &tree)) {
        know_tree(uploader, tree);
    }
}

/* ------------------------------------------------------------------ the workers */

static const ResticId *
zero_id(const ResticWriter *writer, size_t length)
{
    return length == writer->disk->chunk_bytes ? &writer->zero : &writer->last_zero;
}

static gpointer
work(gpointer data)
{
    ResticWriter *writer = data;
    g_autoptr(ResticSealer) sealer = restic_sealer_new(&writer->repository->key);

    for (Chunk *chunk; (chunk = g_async_queue_pop(writer->filled))->bytes != NULL;) {
        if (restic_is_zero(chunk->bytes, chunk->length)) {
            *chunk->id = *zero_id(writer, chunk->length);
        } else {
            *chunk->id = restic_id_of(chunk->bytes, chunk->length);
            /* The reading thread finds the error when it takes the chunk back. */
            Q_BEST_EFFORT(restic_uploader_add(writer->uploader, sealer, RESTIC_DATA, chunk->id,
                                              chunk->bytes, chunk->length, &chunk->error));
        }
        g_async_queue_push(writer->idle, chunk);
    }
    return NULL;
}

static Chunk *
take_chunk(ResticWriter *writer, GError **error)
{
    Chunk *chunk = g_async_queue_pop(writer->idle);

    if (chunk->error != NULL) {
        q_propagate_error(error, &chunk->error);
        return NULL;
    }
    return chunk;
}

/* Waits until the workers have returned all chunks. */
static bool
drain(ResticWriter *writer, GError **error)
{
    for (size_t i = 1; i < writer->chunk_count; i++) {
        if (take_chunk(writer, error) == NULL) {
            return false;
        }
    }
    for (size_t i = 0; i < writer->chunk_count; i++) {
        if (&writer->chunks[i] != writer->current) {
            g_async_queue_push(writer->idle, &writer->chunks[i]);
        }
    }
    return true;
}

ResticWriter *
restic_writer_new(const ResticRepository *repository, ResticLock *lock,
                  const ResticInventory *inventory, const ResticParent *parent, const char *cache,
                  int threads)
{
    ResticWriter *writer = g_new0(ResticWriter, 1);
    size_t workers = (size_t)CLAMP(threads, THREADS_MIN, THREADS_MAX);

    *writer = (ResticWriter){
        .repository = repository,
        .parent = parent,
        .cache = cache,
        .uploader = restic_uploader_new(repository, lock, inventory),
        .sealer = restic_sealer_new(&repository->key),
        .root = restic_tree_new(),
        .manifest = restic_manifest_new(),
        .subtrees = g_ptr_array_new_with_free_func((GDestroyNotify)g_ptr_array_unref),
        .workers = g_ptr_array_new(),
        .filled = g_async_queue_new(),
        .idle = g_async_queue_new(),
        .chunks = g_new0(Chunk, workers + SPARE_CHUNKS),
        .chunk_count = workers + SPARE_CHUNKS,
    };
    if (parent != NULL && inventory == nullptr) {
        know_parent(writer->uploader, parent);
    }
    for (size_t i = 0; i < writer->chunk_count; i++) {
        writer->chunks[i].bytes = g_malloc(RESTIC_LARGE_CHUNK_BYTES);
        g_async_queue_push(writer->idle, &writer->chunks[i]);
    }
    writer->current = g_async_queue_pop(writer->idle);
    for (size_t i = 0; i < workers; i++) {
        g_ptr_array_add(writer->workers, backup_thread_new("restic-write", work, writer));
    }
    return writer;
}

void
restic_writer_free(ResticWriter *writer)
{
    Chunk end = { 0 };

    for (guint i = 0; i < writer->workers->len; i++) {
        g_async_queue_push_front(writer->filled, &end);
    }
    for (guint i = 0; i < writer->workers->len; i++) {
        g_thread_join(writer->workers->pdata[i]);
    }
    for (size_t i = 0; i < writer->chunk_count; i++) {
        g_free(writer->chunks[i].bytes);
        g_clear_error(&writer->chunks[i].error);
    }
    g_free(writer->chunks);
    g_free(writer->differs);
    g_async_queue_unref(writer->filled);
    g_async_queue_unref(writer->idle);
    g_ptr_array_unref(writer->workers);
    restic_uploader_free(writer->uploader);
    restic_sealer_free(writer->sealer);
    g_ptr_array_unref(writer->root);
    g_ptr_array_unref(writer->manifest);
    g_ptr_array_unref(writer->subtrees);
    g_free(writer);
}

/* ------------------------------------------------------------------ a disk */

static ResticId
id_of_zeros(ResticWriter *writer, size_t length)
{
    memset(writer->current->bytes, 0, length);
    return restic_id_of(writer->current->bytes, length);
}

/* A disk keeps the chunk size of its first backup, also when it grows, unless its chunk list
 * would then approach the 4 GiB that a blob can have. */
static uint32_t
choose_chunk_bytes(const ResticNode *previous, uint64_t size_bytes)
{
    if (previous == NULL || size_bytes > RESTIC_DISK_MAX_BYTES / 2) {
        return restic_chunk_bytes(size_bytes);
    }
    return previous->chunk_count
                   == restic_chunk_count(previous->size_bytes, RESTIC_SMALL_CHUNK_BYTES)
               ? RESTIC_SMALL_CHUNK_BYTES
               : RESTIC_LARGE_CHUNK_BYTES;
}

size_t
restic_writer_parent_unit(const ResticParent *parent, const char *key, uint64_t size_bytes)
{
    const ResticNode *previous = restic_parent_disk(parent, key);
    uint32_t chunk_bytes = choose_chunk_bytes(previous, size_bytes);

    return previous != NULL && previous->size_bytes == size_bytes
                   && previous->chunk_count == restic_chunk_count(size_bytes, chunk_bytes)
               ? chunk_bytes
               : 0;
}

bool
restic_writer_begin_disk(ResticWriter *writer, const char *key, uint64_t size_bytes, GError **error)
{
    const ResticNode *previous = restic_parent_disk(writer->parent, key);

    g_assert(writer->disk == NULL && size_bytes > 0);
    if (size_bytes > RESTIC_DISK_MAX_BYTES) {
        return q_set_error(error, Q_ERROR_UNSUPPORTED, "%s is larger than %d TiB", key,
                           (int)(RESTIC_DISK_MAX_BYTES >> 40));
    }
    ResticDisk *disk = restic_manifest_add(writer->manifest, key, size_bytes,
                                           choose_chunk_bytes(previous, size_bytes));
    size_t count = restic_disk_chunks(disk);
    GPtrArray *tree = restic_tree_new();

    g_ptr_array_add(writer->subtrees, tree);
    writer->disk = disk;
    writer->image = restic_tree_add_file(tree, RESTIC_DISK_NAME, size_bytes, count);
    writer->previous =
        restic_writer_parent_unit(writer->parent, key, size_bytes) > 0 ? previous : NULL;
    writer->zero = id_of_zeros(writer, disk->chunk_bytes);
    writer->last_zero = id_of_zeros(writer, restic_disk_chunk_length(disk, count - 1));
    writer->offset = 0;
    return true;
}

static size_t
current_index(const ResticWriter *writer)
{
    g_assert(writer->offset < writer->disk->size_bytes);
    return (size_t)(writer->offset / writer->disk->chunk_bytes);
}

static size_t
current_fill(const ResticWriter *writer)
{
    return (size_t)(writer->offset % writer->disk->chunk_bytes);
}

uint8_t *
restic_writer_buffer(ResticWriter *writer, size_t *room)
{
    *room = restic_disk_chunk_length(writer->disk, current_index(writer)) - current_fill(writer);
    return writer->current->bytes + current_fill(writer);
}

bool
restic_writer_add_data(ResticWriter *writer, size_t length, GError **error)
{
    size_t index = current_index(writer), filled = current_fill(writer) + length;
    Chunk *chunk = writer->current;

    chunk->length = restic_disk_chunk_length(writer->disk, index);
    g_assert(filled <= chunk->length);
    writer->offset += length;
    if (filled < chunk->length) {
        return true;
    }
    chunk->id = &writer->image->chunks[index];
    g_async_queue_push(writer->filled, chunk);
    writer->current = take_chunk(writer, error);
    return writer->current != NULL;
}

bool
restic_writer_add_zeros(ResticWriter *writer, uint64_t length, GError **error)
{
    while (length > 0) {
        size_t room = 0;
        uint8_t *buffer = restic_writer_buffer(writer, &room);
        size_t piece = (size_t)MIN(length, room);

        if (current_fill(writer) == 0 && piece == room) {
            writer->image->chunks[current_index(writer)] = *zero_id(writer, piece);
            writer->offset += piece;
        } else {
            memset(buffer, 0, piece);
            if (!restic_writer_add_data(writer, piece, error)) {
                return false;
            }
        }
        length -= piece;
    }
    return true;
}

size_t
restic_writer_unchanged_unit(const ResticWriter *writer)
{
    return writer->previous != NULL ? writer->disk->chunk_bytes : 0;
}

void
restic_writer_add_unchanged(ResticWriter *writer, uint64_t length)
{
    uint64_t end = writer->offset + length;

    g_assert(writer->previous != NULL && current_fill(writer) == 0);
    while (writer->offset < end) {
        size_t index = current_index(writer);

        writer->image->chunks[index] = writer->previous->chunks[index];
        writer->offset += restic_disk_chunk_length(writer->disk, index);
    }
    g_assert(writer->offset == end);
}

/* Fills the disk's data map, and stores the zero chunks that its chunk list names. */
static bool
settle_zeros(ResticWriter *writer, GError **error)
{
    size_t stored_length = 0;

    memset(writer->current->bytes, 0, writer->disk->chunk_bytes);
    for (size_t i = 0; i < writer->image->chunk_count; i++) {
        const ResticId *id = &writer->image->chunks[i];
        size_t length = restic_disk_chunk_length(writer->disk, i);

        if (!restic_id_equal(id, zero_id(writer, length))) {
            restic_disk_mark_data(writer->disk, i);
            writer->written.data_bytes += length;
        } else if (length != stored_length) {
            stored_length = length;
            if (!restic_uploader_add(writer->uploader, writer->sealer, RESTIC_DATA, id,
                                     writer->current->bytes, length, error)) {
                return false;
            }
        }
    }
    return true;
}

/* @id: (out): must outlive the uploader */
static bool
add_tree(ResticWriter *writer, GPtrArray *tree, ResticId *id, GError **error)
{
    if (!restic_uploader_add_tree(writer->uploader, tree, id, error)) {
        return false;
    }
    restic_tree_cache_store(writer->repository, writer->cache, id, tree);
    return true;
}

/* Packing the new list takes as much memory as the list itself. So a large old one is freed first,
 * and later disks upload again what they have in common with it. */
static void
finish_with_previous(ResticWriter *writer)
{
    ResticNode *previous = (ResticNode *)writer->previous;

    g_free(writer->differs);
    writer->differs = g_malloc(previous->chunk_count);
    for (size_t i = 0; i < previous->chunk_count; i++) {
        writer->differs[i] = !restic_id_equal(&writer->image->chunks[i], &previous->chunks[i]);
    }
    if (previous->chunk_count >= LARGE_LIST_CHUNKS) {
        restic_uploader_forget_chunks(writer->uploader, previous->chunks);
        g_clear_pointer(&previous->chunks, g_free);
    }
}

static bool
add_positions(ResticWriter *writer, GError **error)
{
    g_autofree char *name = g_strconcat(writer->disk->key, RESTIC_POSITIONS_SUFFIX, nullptr);
    g_autofree char *text = restic_positions_text(writer->disk, writer->image->chunks);

    return restic_writer_add_file(writer, name, text, error);
}

bool
restic_writer_end_disk(ResticWriter *writer, GError **error)
{
    g_assert(writer->offset == writer->disk->size_bytes);
    if (!drain(writer, error) || !settle_zeros(writer, error) || !add_positions(writer, error)) {
        return false;
    }
    if (writer->previous != NULL) {
        finish_with_previous(writer);
    }
    ResticNode *directory =
        restic_tree_add_directory(writer->root, writer->disk->key, &(ResticId){ { 0 } });
    writer->written.size_bytes += writer->disk->size_bytes;
    writer->disk = NULL;
    return add_tree(writer, writer->subtrees->pdata[writer->subtrees->len - 1], &directory->subtree,
                    error);
}

bool
restic_writer_chunk_differs(const ResticWriter *writer, size_t index)
{
    g_assert(writer->disk == NULL && index < writer->previous->chunk_count);
    return writer->differs[index] != 0;
}

/* ------------------------------------------------------------------ the rest */

bool
restic_writer_add_file(ResticWriter *writer, const char *name, const char *text, GError **error)
{
    size_t size = strlen(text), count = restic_chunk_count(size, RESTIC_SMALL_CHUNK_BYTES);
    ResticNode *node = restic_tree_add_file(writer->root, name, size, count);
    bool ok = true;

    for (size_t i = 0; ok && i < count; i++) {
        size_t offset = i * RESTIC_SMALL_CHUNK_BYTES;
        size_t length = MIN(size - offset, RESTIC_SMALL_CHUNK_BYTES);

        node->chunks[i] = restic_id_of(text + offset, length);
        ok = restic_uploader_add(writer->uploader, writer->sealer, RESTIC_DATA, &node->chunks[i],
                                 text + offset, length, error);
    }
    return ok;
}

bool
restic_writer_finish(ResticWriter *writer, const char *startup, ResticWritten *written,
                     GError **error)
{
    g_autofree char *manifest = restic_manifest_text(writer->manifest, startup);

    g_assert(writer->disk == NULL);
    if (!restic_writer_add_file(writer, RESTIC_MANIFEST_NAME, manifest, error)
        || !add_tree(writer, writer->root, &writer->written.tree, error)
        || !restic_uploader_flush(writer->uploader, error)) {
        return false;
    }
    writer->written.stored_bytes = restic_uploader_stored_bytes(writer->uploader);
    writer->written.digest = restic_uploader_digest(writer->uploader);
    *written = writer->written;
    return true;
}
