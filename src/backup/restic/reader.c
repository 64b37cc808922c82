#include "backup/restic/reader.h"
#include <malloc.h>
#include <string.h>
#include <unistd.h>
#include "backup/core/progress.h"
#include "backup/queue.h"
#include "backup/restic/source.h"
#include "backup/vm_config.h"
#include "storage/restic/backups.h"
#include "storage/restic/command.h"
#include "storage/restic/damage.h"
#include "storage/restic/shared_lock.h"
#include "sys/stop.h"

/* Together these bound the memory for data: twice their product, while all batches are loading. */
constexpr size_t BATCH_BYTES = 8 << 20;
constexpr size_t BATCHES = 8;

constexpr size_t BATCH_CHUNKS = BATCH_BYTES / RESTIC_SMALL_CHUNK_BYTES;
constexpr size_t CACHED_CHUNKS = 32;
constexpr size_t ZERO_RUN_CHUNKS = 256;
constexpr uint64_t CHECK_US = 200 * 1000;
constexpr uint64_t CLOSE_US = 2 * 1000 * 1000;

#define HINT_ZEROS                                                                                 \
    "; to restore the rest, with zeros in the unreadable ranges, run qmrestore with "              \
    "--allow-damaged 1"

/* The next chunks of a disk that hold data. A thread of its own loads, decrypts and checks them.
 * Counted by references. */
typedef struct {
    ResticSource *source;
    GAsyncQueue *done;
    size_t count;
    ResticId ids[BATCH_CHUNKS];
    GBytes *contents[BATCH_CHUNKS];
    GError *error;
    bool is_done; /* this and the next belong to the reader's thread */
    size_t delivered;
} Batch;

typedef struct {
    const char *key;
    uint64_t offset, end;
} Range;

typedef struct {
    ResticId id;
    GBytes *content;
} Cached;

struct ResticReader {
    ResticSource *source;
    ResticReadFlags flags;
    ResticLock *lock; /* (nullable) */
    ResticContents *contents;
    VmaHeader *header;                    /* its devices are in the order of the contents' disks */
    bool is_skipped[VMA_DEVICES_MAX + 1]; /* by device ID */

    GAsyncQueue *done; /* Batch, without a reference */
    GQueue batches;    /* in the order of their chunks */
    size_t loading;

    GArray *zeroed; /* Range */
    bool has_recorded_loss, has_recorded_corruption;
    Cached cache[CACHED_CHUNKS];
    size_t next_cached;
};

/* ------------------------------------------------------------------ damage */

static void
record_damage(ResticReader *reader, bool is_corrupt)
{
    const ResticRepository *repository = restic_source_repository(reader->source);
    /* The record of a corrupt repository is also written to the storage. */
    bool is_whole = is_corrupt && (reader->flags & RESTIC_READ_UNLOCKED) == 0;
    bool *is_recorded = is_whole ? &reader->has_recorded_corruption : &reader->has_recorded_loss;

    if (!*is_recorded) {
        *is_recorded = true;
        restic_damage_record(repository->store, repository->name,
                             is_whole ? 0 : restic_source_time_s(reader->source));
    }
}

/* Records @cause if it is damage. Returns: whether the reader is to continue */
static bool
tolerate(ResticReader *reader, const GError *cause, bool leaves_rest, GError **error)
{
    if (cause->code != Q_ERROR_INVALID) {
        return q_wrap_error(error, cause, cause->code, "%s", cause->message);
    }
    record_damage(reader, !q_error_has_reason(cause, Q_REASON_MISSING_OBJECT));
    return (leaves_rest && (reader->flags & RESTIC_READ_DAMAGED) != 0)
           || q_wrap_error(error, cause, Q_ERROR_IO, "the backup is damaged: %s%s", cause->message,
                           leaves_rest ? HINT_ZEROS : "; restore another backup");
}

GPtrArray *
restic_reader_damage(const ResticReader *reader)
{
    GPtrArray *lines =
        g_ptr_array_copy(reader->contents->losses, (GCopyFunc)(GCallback)g_strdup, nullptr);

    if (restic_source_lacks_index(reader->source)) {
        g_ptr_array_add(lines, g_strdup("the repository's index is incomplete: data was found "
                                        "by the headers of the packs"));
    }
    for (guint i = 0; i < reader->zeroed->len; i++) {
        const Range *range = &g_array_index(reader->zeroed, Range, i);
        g_autofree char *size = backup_size_text(range->end - range->offset);

        g_ptr_array_add(lines,
                        g_strdup_printf("%s: bytes %" G_GUINT64_FORMAT " to %" G_GUINT64_FORMAT
                                        " (%s) are unreadable: they read as zeros",
                                        range->key, range->offset, range->end - 1, size));
    }
    return lines;
}

/* ------------------------------------------------------------------ opening */

static bool
add_file(VmaHeader *header, const char *name, GBytes *file, GError **error)
{
    return file == nullptr
           || vma_header_add_file(header, name, g_bytes_get_data(file, nullptr),
                                  g_bytes_get_size(file), error);
}

static bool
make_header(ResticReader *reader, GError **error)
{
    const ResticContents *contents = reader->contents;

    reader->header =
        vma_header_new((uint8_t[VMA_UUID_BYTES]){}, restic_source_time_s(reader->source));
    for (guint i = 0; i < contents->disks->len; i++) {
        const ResticDisk *disk = contents->disks->pdata[i];
        g_autofree char *device = backup_device_name(disk->key);

        if (!vma_header_add_device(reader->header, i + 1, device, disk->size_bytes, error)) {
            return false;
        }
    }
    return add_file(reader->header, BACKUP_CONFIG_NAME, contents->config, error)
           && add_file(reader->header, BACKUP_FIREWALL_NAME, contents->firewall, error);
}

static bool
load_contents(ResticReader *reader, GError **error)
{
    bool for_vm = (reader->flags & RESTIC_READ_FOR_VM) != 0;
    g_autoptr(GError) cause = nullptr;

    if (for_vm && !restic_command_check_installed(error)) {
        return false;
    }
    reader->contents = restic_source_contents(reader->source, for_vm, &cause);
    if (reader->contents == nullptr) {
        return tolerate(reader, cause, false, error);
    }
    return (reader->contents->damage == nullptr
            || tolerate(reader, reader->contents->damage, true, error))
           && make_header(reader, error);
}

ResticReader *
restic_reader_open_snapshot(ResticStore *store, const char *repository, const ResticId *snapshot,
                            ResticReadFlags flags, GError **error)
{
    ResticSource *source = restic_source_open(store, repository, snapshot, error);

    if (source == nullptr) {
        return nullptr;
    }
    g_autoptr(ResticReader) reader = g_new(ResticReader, 1);
    *reader = (ResticReader){ .source = source,
                              .flags = flags,
                              .done = g_async_queue_new(),
                              .zeroed = g_array_new(FALSE, FALSE, sizeof(Range)) };
    /* A full, read-only or locked storage must not prevent a restore. Without the lock, the source
     * follows a prune. */
    if ((flags & RESTIC_READ_UNLOCKED) == 0 && !store->read_only) {
        reader->lock = restic_lock_take(restic_source_repository(source), getpid(), nullptr);
    }
    return load_contents(reader, error) ? g_steal_pointer(&reader) : nullptr;
}

ResticReader *
restic_reader_open(const QSection *section, const char *name, ResticReadFlags flags, GError **error)
{
    g_autoptr(ResticStore) store = restic_store_open(section, nullptr, error);
    g_autoptr(ResticCatalog) catalog =
        store != nullptr ? restic_catalog_open(store, error) : nullptr;
    g_autoptr(StorageVolume) volume =
        catalog != nullptr ? restic_backup_find(catalog, name, error) : nullptr;

    if (volume == nullptr) {
        return nullptr;
    }
    const ResticBackup *backup = restic_backup_of(volume);
    g_autofree char *repository = restic_name_text(&backup->name);
    g_clear_pointer(&catalog, restic_catalog_free);
    ResticReader *reader = restic_reader_open_snapshot(g_steal_pointer(&store), repository,
                                                       &backup->snapshot, flags, error);
    if (reader == nullptr) {
        q_prefix_error(error, "backup '%s': ", volume->volid);
    }
    return reader;
}

static void
batch_clear(gpointer data)
{
    Batch *batch = data;

    for (size_t i = 0; i < batch->count; i++) {
        g_clear_pointer(&batch->contents[i], g_bytes_unref);
    }
    g_clear_error(&batch->error);
    g_async_queue_unref(batch->done);
    restic_source_unref(batch->source);
}

static void
batch_unref(gpointer batch)
{
    g_atomic_rc_box_release_full(batch, batch_clear);
}

void
restic_reader_close(ResticReader *reader)
{
    if (reader == nullptr) {
        return;
    }
    while (reader->loading > 0 && g_async_queue_timeout_pop(reader->done, CLOSE_US) != nullptr) {
        reader->loading--;
    }
    if (restic_source_lacks_index(reader->source)) {
        record_damage(reader, false);
    }
    for (size_t i = 0; i < CACHED_CHUNKS; i++) {
        g_clear_pointer(&reader->cache[i].content, g_bytes_unref);
    }
    g_queue_clear_full(&reader->batches, batch_unref);
    g_async_queue_unref(reader->done);
    g_array_unref(reader->zeroed);
    vma_header_free(reader->header);
    restic_contents_free(reader->contents);
    restic_lock_release(reader->lock);
    restic_source_unref(reader->source);
    g_free(reader);
}

const VmaHeader *
restic_reader_header(const ResticReader *reader)
{
    return reader->header;
}

const char *
restic_reader_repository(const ResticReader *reader)
{
    return restic_source_repository(reader->source)->name;
}

const ResticDisk *
restic_reader_skip(ResticReader *reader, const VmaDevice *device)
{
    reader->is_skipped[device->id] = true;
    return reader->contents->disks->pdata[device->id - 1];
}

/* ------------------------------------------------------------------ one chunk */

typedef struct {
    ResticReader *reader;
    const VmaDevice *device;
    const ResticDisk *disk;
    const ResticId *chunks;
} Image;

static Image
image_of(ResticReader *reader, const VmaDevice *device)
{
    return (Image){ reader, device, reader->contents->disks->pdata[device->id - 1],
                    reader->contents->chunks->pdata[device->id - 1] };
}

static bool
is_placed(const Image *image, size_t index)
{
    return !restic_is_zero(image->chunks[index].bytes, RESTIC_ID_BYTES);
}

/*
 * @content: (inout) (nullable): becomes NULL if zeros are to replace it
 * @failure: (nullable): of the load that was to return @content
 */
static bool
check_chunk(const Image *image, size_t index, GBytes **content, const GError *failure,
            GError **error)
{
    g_autoptr(GError) wrong_size = nullptr;

    if (*content != nullptr) {
        if (g_bytes_get_size(*content) == restic_disk_chunk_length(image->disk, index)) {
            return true;
        }
        g_clear_pointer(content, g_bytes_unref);
        q_set_error(&wrong_size, Q_ERROR_INVALID, "the chunk has a wrong size");
        q_error_add_reason(&wrong_size, Q_REASON_MISSING_OBJECT);
    }
    return tolerate(image->reader, wrong_size != nullptr ? wrong_size : failure, true, error)
           || q_prefix_error(error, "cannot read %s at byte %" G_GUINT64_FORMAT ": ",
                             image->disk->key, (uint64_t)index * image->disk->chunk_bytes);
}

/* ------------------------------------------------------------------ random access */

/* @content: (out): borrowed; NULL for zeros */
static bool
read_chunk(const Image *image, size_t index, GBytes **content, GError **error)
{
    ResticReader *reader = image->reader;
    const ResticId *id = &image->chunks[index];
    size_t length = restic_disk_chunk_length(image->disk, index);
    g_autoptr(GError) failure = nullptr;

    *content = nullptr;
    if (!restic_disk_has_data(image->disk, index) || !is_placed(image, index)) {
        return true;
    }
    for (const Cached *cached = reader->cache; cached < reader->cache + CACHED_CHUNKS; cached++) {
        if (cached->content != nullptr && restic_id_equal(&cached->id, id)
            && g_bytes_get_size(cached->content) == length) {
            *content = cached->content;
            return true;
        }
    }
    Cached *oldest = &reader->cache[reader->next_cached++ % CACHED_CHUNKS];
    g_clear_pointer(&oldest->content, g_bytes_unref);
    oldest->id = *id;
    restic_source_load(reader->source, id, 1, &oldest->content, &failure);
    bool ok = check_chunk(image, index, &oldest->content, failure, error);
    *content = oldest->content;
    return ok;
}

bool
restic_reader_read(ResticReader *reader, const VmaDevice *device, uint64_t offset, void *bytes,
                   size_t length, GError **error)
{
    Image image = image_of(reader, device);

    if (offset > device->size_bytes || length > device->size_bytes - offset) {
        return q_set_error(error, Q_ERROR_INVALID, "the range exceeds %s", image.disk->key);
    }
    for (size_t done = 0, step; done < length; done += step) {
        size_t index = (size_t)((offset + done) / image.disk->chunk_bytes);
        size_t within = (size_t)((offset + done) % image.disk->chunk_bytes);
        GBytes *chunk = nullptr;

        step = MIN(length - done, image.disk->chunk_bytes - within);
        if (!read_chunk(&image, index, &chunk, error)) {
            return false;
        }
        if (chunk != nullptr) {
            memcpy((uint8_t *)bytes + done,
                   (const uint8_t *)g_bytes_get_data(chunk, nullptr) + within, step);
        } else {
            memset((uint8_t *)bytes + done, 0, step);
        }
    }
    return true;
}

/* ------------------------------------------------------------------ whole disks */

/* One disk, which is delivered in order while threads load ahead. */
typedef struct {
    Image image;
    VmaContent content;
    gpointer data;
    size_t next_chunk; /* the first that was not considered for a batch */
} Pass;

static gpointer
load_batch(gpointer data)
{
    Batch *batch = data;

    restic_source_load(batch->source, batch->ids, batch->count, batch->contents, &batch->error);
    g_async_queue_push(batch->done, batch);
    batch_unref(batch);
    return nullptr;
}

static void
load_ahead(Pass *pass)
{
    const Image *image = &pass->image;
    ResticReader *reader = image->reader;
    size_t total = restic_disk_chunks(image->disk);

    while (pass->next_chunk < total && reader->batches.length < BATCHES) {
        Batch batch = {};

        for (; pass->next_chunk < total && batch.count < BATCH_BYTES / image->disk->chunk_bytes;
             pass->next_chunk++) {
            if (restic_disk_has_data(image->disk, pass->next_chunk)
                && is_placed(image, pass->next_chunk)) {
                batch.ids[batch.count++] = image->chunks[pass->next_chunk];
            }
        }
        if (batch.count > 0) {
            batch.source = restic_source_ref(reader->source);
            batch.done = g_async_queue_ref(reader->done);
            Batch *shared = g_atomic_rc_box_dup(sizeof batch, &batch);
            g_queue_push_tail(&reader->batches, g_atomic_rc_box_acquire(shared));
            reader->loading++;
            g_thread_unref(backup_thread_new("restic-read", load_batch, shared));
        }
    }
}

static bool
check_not_stopped(GError **error)
{
    return !q_stop_take() || q_set_error(error, Q_ERROR_BUSY, "interrupted by signal");
}

/* An outage that any batch sees ends the wait. */
static bool
await(const Image *image, const Batch *batch, GError **error)
{
    while (check_not_stopped(error)) {
        if (batch->is_done) {
            return true;
        }
        Batch *done = g_async_queue_timeout_pop(image->reader->done, CHECK_US);
        if (done == nullptr) {
            continue;
        }
        done->is_done = true;
        image->reader->loading--;
        if (done->error != nullptr && done->error->code != Q_ERROR_INVALID) {
            return q_wrap_error(error, done->error, done->error->code, "cannot read %s: %s",
                                image->disk->key, done->error->message);
        }
    }
    return false;
}

/* Blocks of zeros within a chunk stay holes too. */
static bool
deliver_blocks(const Pass *pass, uint64_t offset, GBytes *chunk, GError **error)
{
    size_t length = 0;
    const uint8_t *bytes = g_bytes_get_data(chunk, &length);

    for (size_t at = 0, end; at < length; at = end) {
        bool is_zero = restic_is_zero(bytes + at, MIN(length - at, VMA_BLOCK_BYTES));

        end = at + VMA_BLOCK_BYTES;
        while (end < length
               && restic_is_zero(bytes + end, MIN(length - end, VMA_BLOCK_BYTES)) == is_zero) {
            end += VMA_BLOCK_BYTES;
        }
        end = MIN(end, length);
        if (!pass->content(pass->data, pass->image.device, offset + at,
                           is_zero ? nullptr : bytes + at, end - at, error)) {
            return false;
        }
    }
    return true;
}

static bool
deliver_unreadable(const Pass *pass, uint64_t offset, size_t length, GError **error)
{
    GArray *zeroed = pass->image.reader->zeroed;
    Range range = { pass->image.disk->key, offset, offset + length };
    Range *last = zeroed->len > 0 ? &g_array_index(zeroed, Range, zeroed->len - 1) : nullptr;

    if (last != nullptr && last->key == range.key && last->end == offset) {
        last->end = range.end;
    } else {
        g_array_append_val(zeroed, range);
    }
    return check_not_stopped(error)
           && pass->content(pass->data, pass->image.device, offset, nullptr, length, error);
}

/* @chunk: (out) (transfer full): NULL if it is unreadable */
static bool
take_chunk(Pass *pass, size_t index, GBytes **chunk, GError **error)
{
    GQueue *batches = &pass->image.reader->batches;

    load_ahead(pass);
    Batch *batch = g_queue_peek_head(batches);
    if (!await(&pass->image, batch, error)) {
        return false;
    }
    *chunk = g_steal_pointer(&batch->contents[batch->delivered++]);
    bool ok = check_chunk(&pass->image, index, chunk, batch->error, error);
    if (batch->delivered == batch->count) {
        batch_unref(g_queue_pop_head(batches));
    }
    return ok;
}

static bool
deliver_data(Pass *pass, size_t index, GError **error)
{
    const ResticDisk *disk = pass->image.disk;
    uint64_t offset = (uint64_t)index * disk->chunk_bytes;
    g_autoptr(GBytes) chunk = nullptr;

    if (is_placed(&pass->image, index) && !take_chunk(pass, index, &chunk, error)) {
        return false;
    }
    return chunk != nullptr
               ? deliver_blocks(pass, offset, chunk, error)
               : deliver_unreadable(pass, offset, restic_disk_chunk_length(disk, index), error);
}

/* @index: (inout): moves to the last chunk of the run */
static bool
deliver_zeros(const Pass *pass, size_t *index, GError **error)
{
    const ResticDisk *disk = pass->image.disk;
    uint64_t offset = (uint64_t)*index * disk->chunk_bytes;
    size_t end = MIN(*index + ZERO_RUN_CHUNKS, restic_disk_chunks(disk));

    while (*index + 1 < end && !restic_disk_has_data(disk, *index + 1)) {
        ++*index;
    }
    uint64_t length = MIN((uint64_t)(*index + 1) * disk->chunk_bytes, disk->size_bytes) - offset;
    return check_not_stopped(error)
           && pass->content(pass->data, pass->image.device, offset, nullptr, (size_t)length, error);
}

bool
restic_reader_run(ResticReader *reader, VmaContent content, gpointer data, GError **error)
{
    g_assert(g_queue_is_empty(&reader->batches));
    /* The next batch reuses the memory of the last one, instead of faulting new pages in. */
    mallopt(M_MMAP_THRESHOLD, 4 * BATCH_BYTES);
    mallopt(M_TRIM_THRESHOLD, 8 * BATCH_BYTES);
    for (guint i = 0; i < reader->header->devices->len; i++) {
        Pass pass = { image_of(reader, reader->header->devices->pdata[i]), content, data };
        const ResticDisk *disk = pass.image.disk;
        size_t count = reader->is_skipped[pass.image.device->id] ? 0 : restic_disk_chunks(disk);

        for (size_t index = 0; index < count; index++) {
            if (!(restic_disk_has_data(disk, index) ? deliver_data(&pass, index, error)
                                                    : deliver_zeros(&pass, &index, error))) {
                return false;
            }
        }
    }
    return true;
}
