#include "replication/undo.h"
#include <errno.h>
#include <string.h>
#include <unistd.h>
#include "replication/points.h"
#include "replication/store.h"
#include "replication/stream.h"
#include "replication/twins.h"
#include "storage/changes.h"
#include "storage/lvm_undo.h"
#include "sys/log.h"
#include "sys/process.h"
#include "sys/space.h"

enum { BLOCK = REPLICATION_BLOCK_BYTES, PIECE_BLOCKS = 32 };
enum { GROWTH_MIN_BYTES = 8 << 20, GROWTH_MAX_BYTES = 1 << 30 };

struct UndoFile {
    char *path;
    ReplicationImage *image;
    uint64_t size;
    uint8_t *saved; /* a bit for each block */
    uint8_t *buffer;
    uint64_t unchecked_bytes; /* see q_space_is_due() */
    uint64_t freed_bytes;     /* in the image, by zeroes: the undo needs that space again */
    bool dirty;
    /* On thick LVM; else @volid is NULL. */
    StorageSet *set;
    char *volid;
    uint64_t data_bytes, room_bytes;
};

static bool
is_on_lvm(StorageSet *set, const char *volid)
{
    g_autofree char *path = lvm_undo_path(set, volid);

    return path != NULL;
}

bool
undo_uses_snapshot(StorageSet *set, const char *volid)
{
    return storage_can(set, volid, STORAGE_CAN_SNAPSHOT, NULL)
           && !storage_snapshot_by_qemu(set, volid);
}

char *
undo_path(StorageSet *set, const char *volid, GError **error)
{
    if (is_on_lvm(set, volid)) {
        return lvm_undo_path(set, volid);
    }
    g_autofree char *changes = NULL;
    g_autofree char *path = replica_image(set, volid, &changes, NULL, error);

    return path != NULL
               ? g_strdup_printf("%.*s.undo", (int)(strrchr(changes, '.') - changes), changes)
               : NULL;
}

/* ------------------------------------------------------------------ the file */

/* qcow2 needs 10 bytes of tables for each cluster, and a few clusters in any case. */
static uint64_t
metadata_bytes(uint64_t size)
{
    return (size / BLOCK * 11) + (1 << 20);
}

bool
undo_file_reserve(StorageSet *set, const char *volid, uint64_t size, GError **error)
{
    return !is_on_lvm(set, volid)
           || lvm_undo_reserve(set, volid, metadata_bytes(size) + GROWTH_MIN_BYTES, error);
}

static bool
make_room(UndoFile *file, uint64_t bytes, GError **error)
{
    if (file->volid == NULL) {
        return !q_space_is_due(&file->unchecked_bytes, bytes)
               || q_space_check(file->path, bytes + file->freed_bytes, 0, error);
    }
    file->data_bytes += bytes;
    if (file->data_bytes <= file->room_bytes) {
        return true;
    }
    file->room_bytes = MIN(file->data_bytes + MIN(file->data_bytes, GROWTH_MAX_BYTES), file->size);
    return lvm_undo_reserve(file->set, file->volid, metadata_bytes(file->size) + file->room_bytes,
                            error)
           || q_prefix_error(error, "keeping the previous replica of '%s': ", file->volid);
}

/* Without its backing file, whose lock belongs to the writer of the image. */
UndoFile *
undo_file_open(StorageSet *set, const char *volid, const char *path, uint64_t size, GError **error)
{
    bool is_device = volid != NULL && is_on_lvm(set, volid);
    g_autoptr(JsonObject) top = q_json_with_string("driver", "qcow2");
    JsonObject *below = q_json_with_string("driver", is_device ? "host_device" : "file");

    json_object_set_string_member(below, "filename", path);
    json_object_set_object_member(top, "file", below);
    json_object_set_null_member(top, "backing");
    g_autofree char *text = q_json_object_text(top, Q_JSON_COMPACT);
    g_autofree char *name = g_strconcat("json:", text, NULL);
    ReplicationImage *image = replication_image_open(name, "qcow2", true, error);
    if (image == NULL) {
        return NULL;
    }
    UndoFile *file = g_new(UndoFile, 1);
    *file = (UndoFile){ g_strdup(path),
                        image,
                        size,
                        g_malloc0((size / BLOCK / 8) + 1),
                        g_malloc((size_t)PIECE_BLOCKS * BLOCK),
                        .set = set,
                        .volid = is_device ? g_strdup(volid) : NULL,
                        .room_bytes = GROWTH_MIN_BYTES };
    return file;
}

void
undo_file_close(UndoFile *file)
{
    if (file != NULL) {
        replication_image_close(file->image);
        g_free(file->path);
        g_free(file->volid);
        g_free(file->saved);
        g_free(file->buffer);
        g_free(file);
    }
}

static bool
is_saved(const UndoFile *file, uint64_t block)
{
    return (file->saved[block / 8] >> (block % 8) & 1) != 0;
}

static bool
save_blocks(UndoFile *file, ReplicationImage *image, uint64_t first, size_t count, bool has_data,
            GError **error)
{
    uint64_t offset = first * BLOCK, length = MIN(count * (uint64_t)BLOCK, file->size - offset);

    for (uint64_t block = first; block < first + count; block++) {
        file->saved[block / 8] |= 1 << (block % 8);
    }
    file->dirty = true;
    if (!has_data) {
        return (file->freed_bytes == 0 || make_room(file, length, error))
               && replication_image_zero(file->image, length, offset, error);
    }
    return make_room(file, length, error)
           && replication_image_read(image, file->buffer, length, offset, error)
           && replication_image_write(file->image, file->buffer, length, offset, error);
}

static bool
save_piece(UndoFile *file, ReplicationImage *image, uint64_t first, size_t count, bool zeroes,
           GError **error)
{
    uint8_t flags[PIECE_BLOCKS];

    if (!replication_image_map(image, first * BLOCK, count, flags, error)) {
        return false;
    }
    for (size_t at = 0, run; at < count; at += MAX(run, 1)) {
        bool has_data = (flags[at] & REPLICATION_HAS_DATA) != 0;

        for (run = 0;
             at + run < count && flags[at + run] == flags[at] && !is_saved(file, first + at + run);
             run++) {
        }
        if (run > 0 && (has_data || !zeroes)
            && !save_blocks(file, image, first + at, run, has_data, error)) {
            return false;
        }
        file->freed_bytes += has_data && zeroes ? run * BLOCK : 0;
    }
    return true;
}

bool
undo_file_save(UndoFile *file, ReplicationImage *image, uint64_t offset, uint64_t length,
               bool zeroes, GError **error)
{
    uint64_t end = (offset + length + BLOCK - 1) / BLOCK;

    for (uint64_t block = offset / BLOCK; length > 0 && block < end;) {
        uint64_t next = block * BLOCK;

        if (zeroes && end - block > PIECE_BLOCKS
            && !replication_image_seek(image, next, REPLICATION_HAS_DATA, &next, error)) {
            return false;
        }
        for (block = (next + BLOCK - 1) / BLOCK; block < end && is_saved(file, block);) {
            block++;
        }
        size_t count = block < end ? MIN(end - block, PIECE_BLOCKS) : 0;
        if (count > 0 && !save_piece(file, image, block, count, zeroes, error)) {
            return false;
        }
        block += count;
    }
    return true;
}

bool
undo_file_flush(UndoFile *file, GError **error)
{
    file->dirty = file->dirty && !replication_image_flush(file->image, error);
    return !file->dirty;
}

/* ------------------------------------------------------------------ after an interruption */

static bool
copy_ranges(const char *from_path, const char *to_path, const GArray *ranges, GError **error)
{
    g_autoptr(ReplicationImage) from = replication_image_open(from_path, "raw", false, error);
    g_autoptr(ReplicationImage) to =
        from != NULL ? replication_image_open(to_path, "raw", true, error) : NULL;
    g_autofree uint8_t *wanted = g_malloc(BLOCK), *found = g_malloc(BLOCK);
    bool ok = to != NULL;

    for (guint i = 0; ok && i < ranges->len; i++) {
        const QRange *range = &g_array_index(ranges, QRange, i);
        uint64_t end = MIN(range->end, replication_image_size(from));

        for (uint64_t at = range->start; ok && at < end; at += BLOCK) {
            size_t length = MIN(end - at, BLOCK);

            ok = replication_image_read(from, wanted, length, at, error)
                 && replication_image_read(to, found, length, at, error)
                 && (memcmp(wanted, found, length) == 0
                     || replication_image_write(to, wanted, length, at, error));
        }
    }
    return ok && replication_image_flush(to, error);
}

/* Instead of a rollback, which a later snapshot prevents that another tool holds or has cloned. */
static bool
copy_back(StorageSet *set, const char *job, const char *volid, GError **error)
{
    g_autofree char *undo = twins_undo_name(job), *now = twins_scan_name(job);
    g_autofree char *path = storage_path(set, volid, NULL, NULL, NULL, error);
    g_autoptr(GArray) written = NULL, holes = NULL;

    if (path == NULL || !replication_image_sync(path, error)
        || !storage_snapshot_remove(set, volid, now, error)
        || !storage_snapshot(set, volid, now, error)) {
        return false;
    }
    bool is_listed = storage_changes(set, volid, undo, now, &written, &holes, NULL);
    g_autoptr(GArray) changed = is_listed ? q_ranges_union(written, holes) : q_ranges_new();
    if (!is_listed) {
        q_ranges_add(changed, 0, G_MAXUINT64);
    }
    points_remove(set, volid, now);
    g_autofree char *previous = storage_snapshot_open(set, volid, undo, error);
    bool done = previous != NULL && copy_ranges(previous, path, changed, error);
    storage_snapshot_close(set, volid, undo);
    return done;
}

static bool
roll_back(StorageSet *set, const char *job, const char *volid, bool *restored, GError **error)
{
    g_autofree char *name = twins_undo_name(job);
    g_autoptr(GPtrArray) chain = storage_snapshots_and_points(set, volid, error);
    const StorageSnapshot *undo = chain != NULL ? storage_snapshots_find(chain, name) : NULL;

    *restored = undo != NULL;
    if (undo == NULL) {
        return chain != NULL;
    }
    /* Twins of the interrupted run. LVM-thin has none, and lists its snapshots in no order. */
    for (guint i = chain->len; storage_streams(set, volid, NULL) && chain->pdata[--i] != undo;) {
        if (!storage_snapshot_remove(set, volid, ((StorageSnapshot *)chain->pdata[i])->name,
                                     NULL)) {
            return copy_back(set, job, volid, error);
        }
    }
    return storage_rollback(set, volid, name, error);
}

bool
undo_apply(const Replica *replica, StorageSet *set, const char *volid, bool *restored,
           GError **error)
{
    g_autofree char *file = undo_path(set, volid, error);
    const char *const argv[] = { "qemu-img", "commit", "-q", "-d", "-f", "qcow2", file, NULL };

    /* First the storage: while it is not mounted, nothing tells what is there. */
    if (file == NULL || !replica_find(set, volid, restored, error)) {
        return false;
    }
    g_autofree char *path = storage_path(set, volid, NULL, NULL, NULL, error);
    /* On LVM-thin, an interrupted rollback may have left only the snapshot. */
    bool needs_image = !undo_uses_snapshot(set, volid) || storage_streams(set, volid, NULL);
    if (path == NULL || (!*restored && needs_image)) {
        return path != NULL;
    }
    if (undo_uses_snapshot(set, volid)) {
        return roll_back(set, replica->job, volid, restored, error)
               && (!*restored || storage_open(set, volid, error));
    }
    if (is_on_lvm(set, volid) && !lvm_undo_activate(set, volid, error)) {
        return false;
    }
    bool has_file = access(file, F_OK) == 0;
    if (!has_file && errno != ENOENT) {
        return q_set_error_errno(error, errno, "cannot access '%s'", file);
    }
    ReplicaImage image = replica_image_now(replica, volid, path);
    if (image == REPLICA_IMAGE_GONE) { /* although it was just found */
        return q_set_error(error, Q_ERROR_TIMEOUT, "the storage of '%s' does not respond", volid);
    }
    *restored = has_file && image == REPLICA_IMAGE_AS_LEFT;
    return !*restored || (q_run_ok(argv, NULL, NULL, error) && replication_image_sync(path, error))
           || q_prefix_error(error, "restoring the previous replica of '%s': ", volid);
}

void
undo_discard(StorageSet *set, const char *job, const char *volid)
{
    g_autofree char *file = undo_path(set, volid, NULL), *name = twins_undo_name(job);
    g_autoptr(GError) error = NULL;

    if (undo_uses_snapshot(set, volid)) {
        points_remove(set, volid, name);
    } else if (is_on_lvm(set, volid)) {
        if (!lvm_undo_remove(set, volid, &error)) {
            q_warn("cannot remove '%s', the next resynchronization retries: %s", file,
                   error->message);
        }
    } else if (file != NULL) {
        unlink(file);
    }
}
