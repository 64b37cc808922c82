#include "replication/replica/undo_file.h"
#include <errno.h>
#include <fcntl.h>
#include <unistd.h>
#include "replication/wire/stream.h"
#include "storage/files/open_volume.h"
#include "storage/volume/lvm_undo.h"
#include "sys/fd.h"
#include "sys/record.h"
#include "sys/space.h"

/*
 * The log has a Header, and from HEADER_BYTES on its records: the data, if any, and a Trailer.
 * Numbers are little-endian. Appending costs the same wherever a block is on the disk; a qcow2
 * image would write and flush a table for each scattered block of a large one.
 */

#define MAGIC UINT64_C(0x31304f444e555251) /* "QRUNDO01" */
/* "QRUNDOFV": a log that this release would misread. Its format version follows the Header. */
#define MAGIC_VERSIONED UINT64_C(0x56464f444e555251)

enum { BLOCK = REPLICATION_BLOCK_BYTES, PIECE_BLOCKS = 32, PIECE_BYTES = PIECE_BLOCKS * BLOCK };
enum { HEADER_BYTES = 4096, GROWTH_MIN_BYTES = 8 << 20, GROWTH_MAX_BYTES = 1 << 30 };
enum { SHRINK_STEPS = 64, SHRINK_MAX_BYTES = 64 << 20 };

typedef struct {
    uint64_t magic;
    uint64_t end; /* of the records that count */
} Header;

typedef struct {
    uint64_t offset;
    uint32_t length;
    uint32_t data_bytes; /* @length, or 0 for a hole */
} Trailer;

struct UndoFile {
    char *path;
    int fd;
    uint64_t end, committed_end;
    uint64_t size;  /* of the disk */
    uint8_t *saved; /* a bit for each block */
    uint8_t *buffer;
    uint64_t unchecked_bytes; /* see q_space_is_due() */
    /* On thick LVM; else @volid is NULL. */
    StorageSet *set;
    char *volid;
    uint64_t room_bytes;
};

static UndoFile *
open_log(const char *path, int flags, GError **error)
{
    int fd = storage_open_volume(path, O_RDWR | flags, NULL);

    if (fd < 0) {
        q_set_error_errno(error, errno, "cannot open '%s'", path);
        return NULL;
    }
    UndoFile *file = g_new(UndoFile, 1);
    *file = (UndoFile){ g_strdup(path), fd, HEADER_BYTES, .buffer = g_malloc(PIECE_BYTES) };
    return file;
}

void
undo_file_close(UndoFile *file)
{
    if (file != NULL) {
        close(file->fd);
        g_free(file->path);
        g_free(file->volid);
        g_free(file->saved);
        g_free(file->buffer);
        g_free(file);
    }
}

static bool
write_at(const UndoFile *file, const void *bytes, size_t length, uint64_t at, GError **error)
{
    ssize_t written = pwrite(file->fd, bytes, length, (off_t)at);

    return written == (ssize_t)length
           || q_set_error_errno(error, written < 0 ? errno : ENOSPC, "cannot write to '%s'",
                                file->path);
}

static bool
sync_log(const UndoFile *file, GError **error)
{
    return fdatasync(file->fd) == 0
           || q_set_error_errno(error, errno, "cannot write '%s' to disk", file->path);
}

static bool
commit_end(UndoFile *file, GError **error)
{
    Header header = { GUINT64_TO_LE(MAGIC), GUINT64_TO_LE(file->end) };

    if (!write_at(file, &header, sizeof header, 0, error) || !sync_log(file, error)) {
        return false;
    }
    file->committed_end = file->end;
    return true;
}

/* ------------------------------------------------------------------ saving */

UndoFile *
undo_file_new(StorageSet *set, const char *volid, const char *path, uint64_t size, GError **error)
{
    g_autofree char *device = volid != NULL ? lvm_undo_path(set, volid) : NULL;
    g_autofree char *directory = g_path_get_dirname(path);

    if (device != NULL && !lvm_undo_reserve(set, volid, GROWTH_MIN_BYTES, error)) {
        return NULL;
    }
    int flags = device != NULL ? 0 : O_CREAT | O_TRUNC | O_NOFOLLOW;
    g_autoptr(UndoFile) file = open_log(path, flags, error);
    if (file == NULL || !commit_end(file, error) || !q_sync_path(directory, 0, error)) {
        return NULL;
    }
    file->size = size;
    file->saved = g_malloc0((size / BLOCK / 8) + 1);
    file->set = set;
    file->volid = device != NULL ? g_strdup(volid) : NULL;
    file->room_bytes = GROWTH_MIN_BYTES;
    return g_steal_pointer(&file);
}

static bool
make_room(UndoFile *file, uint64_t bytes, GError **error)
{
    if (file->volid == NULL) {
        return !q_space_is_due(&file->unchecked_bytes, bytes)
               || q_space_check(file->path, bytes, 0, error);
    }
    if (file->end + bytes <= file->room_bytes) {
        return true;
    }
    file->room_bytes += MIN(file->room_bytes, GROWTH_MAX_BYTES);
    return lvm_undo_reserve(file->set, file->volid, file->room_bytes, error)
           || q_prefix_error(error, "keeping the previous replica of '%s': ", file->volid);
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
    uint64_t offset = first * BLOCK;
    uint32_t length = MIN(count * BLOCK, file->size - offset), data_bytes = has_data ? length : 0;
    Trailer trailer = { GUINT64_TO_LE(offset), GUINT32_TO_LE(length), GUINT32_TO_LE(data_bytes) };

    if (!make_room(file, data_bytes + sizeof trailer, error)
        || !replication_image_read(image, file->buffer, data_bytes, offset, error)
        || !write_at(file, file->buffer, data_bytes, file->end, error)
        || !write_at(file, &trailer, sizeof trailer, file->end + data_bytes, error)) {
        return false;
    }
    file->end += data_bytes + sizeof trailer;
    for (uint64_t block = first; block < first + count; block++) {
        file->saved[block / 8] |= 1 << (block % 8);
    }
    return true;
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
    return file->end == file->committed_end || (sync_log(file, error) && commit_end(file, error));
}

/* ------------------------------------------------------------------ restoring */

static bool
report_damage(const UndoFile *file, GError **error)
{
    return q_set_error(error, Q_ERROR_IO,
                       "'%s' is damaged; remove it, and the next run rebuilds the replica",
                       file->path);
}

static bool
read_at(const UndoFile *file, void *bytes, size_t length, uint64_t at, GError **error)
{
    ssize_t got = pread(file->fd, bytes, length, (off_t)at);

    return got < 0 ? q_set_error_errno(error, errno, "cannot read '%s'", file->path)
                   : got == (ssize_t)length || report_damage(file, error);
}

static bool
read_header(const UndoFile *file, Header *header, GError **error)
{
    int64_t format = 0;

    if (!read_at(file, header, sizeof *header, 0, error)) {
        return false;
    }
    return GUINT64_FROM_LE(header->magic) != MAGIC_VERSIONED
           || (read_at(file, &format, sizeof format, sizeof *header, error)
               && q_record_check_format(file->path, GINT64_FROM_LE(format), error));
}

static bool
restore_last(UndoFile *file, ReplicationImage *image, GError **error)
{
    Trailer trailer = { 0 };

    if (!read_at(file, &trailer, sizeof trailer, file->end - sizeof trailer, error)) {
        return false;
    }
    uint64_t offset = GUINT64_FROM_LE(trailer.offset);
    uint32_t length = GUINT32_FROM_LE(trailer.length),
             data_bytes = GUINT32_FROM_LE(trailer.data_bytes);
    if (length == 0 || length > PIECE_BYTES || (data_bytes != 0 && data_bytes != length)
        || file->end < HEADER_BYTES + sizeof trailer + data_bytes) {
        return report_damage(file, error);
    }
    file->end -= sizeof trailer + data_bytes;
    return data_bytes == 0
               ? replication_image_zero(image, length, offset, error)
               : read_at(file, file->buffer, length, file->end, error)
                     && replication_image_write(image, file->buffer, length, offset, error);
}

static bool
shrink(const UndoFile *file, GError **error)
{
    return ftruncate(file->fd, (off_t)file->end) == 0 || errno == EINVAL /* a device */
           || q_set_error_errno(error, errno, "cannot truncate '%s'", file->path);
}

bool
undo_file_apply(const char *path, ReplicationImage *image, GError **error)
{
    g_autoptr(UndoFile) file = open_log(path, 0, error);
    Header header = { 0 };

    /* A process that was killed may not have flushed the header. */
    if (file == NULL || !sync_log(file, error) || !read_header(file, &header, error)) {
        return false;
    }
    file->end = file->committed_end = GUINT64_FROM_LE(header.end);
    if (GUINT64_FROM_LE(header.magic) != MAGIC || file->end < HEADER_BYTES) {
        return report_damage(file, error);
    }
    uint64_t step_bytes = CLAMP(file->end / SHRINK_STEPS, PIECE_BYTES / 2, SHRINK_MAX_BYTES);
    bool ok = shrink(file, error);
    while (ok && file->end > HEADER_BYTES) {
        ok = restore_last(file, image, error);
        if (ok && (file->end == HEADER_BYTES || file->committed_end - file->end >= step_bytes)) {
            ok = replication_image_flush(image, error) && commit_end(file, error)
                 && shrink(file, error);
        }
    }
    return ok;
}
