#include "block/image.h"
#include <errno.h>
#include <fcntl.h>
#include <stdckdint.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include "base/image_address.h"
#include "base/json.h"
#include "guest/core/block_address.h"
#include "block/libnbd_loader.h"
#include "block/server.h"
#include "storage/files/handle.h"
#include "storage/files/open_volume.h"
#include "storage/node/deadline.h"
#include "sys/clock.h"
#include "sys/space.h"

#define ALLOCATION "base:allocation"
#define BITMAP "qemu:dirty-bitmap:"
#define SEEK_BYTES (((uint64_t)1 << 32) - REPLICATION_BLOCK_BYTES) /* a length has 32 bits */

enum {
    PIECE_BYTES = 32 * 1024 * 1024,  /* of one request; NBD servers take that much */
    ZERO_BYTES = 1024 * 1024 * 1024, /* likewise for what carries no data */
    READS_MAX = 16,                  /* blocks that are asked for at once */
    BORROWED_READS_MAX = 2,          /* a socket holds 208 KiB */
    HOLE = LIBNBD_STATE_ZERO,
    BITMAP_DIRTY = 1,
    LOOK_MS = 2000,
    SEEK_MS = 1000,
};

struct ReplicationImage {
    struct nbd_handle *nbd;
    BlockServer *server; /* (nullable) */
    char *bitmap;        /* "qemu:dirty-bitmap:NAME", or NULL */
    uint64_t size;
    bool maps; /* tells holes */
    bool borrowed;
    bool expects_errors, was_unreadable;
    char *scratch_directory;   /* (nullable) */
    ReplicationImage *saved;   /* (nullable) */
    ReplicationImage *changes; /* (nullable): has the bitmap instead */
    ReplicationImage *finder;  /* (nullable): searches the bitmap */
};

static bool
fail(GError **error, const char *what)
{
    return q_set_error(error, Q_ERROR_IO, "%s: %s", what, libnbd.get_error());
}

static ReplicationImage *
image_new(const char *bitmap, bool maps, GError **error)
{
    g_autoptr(ReplicationImage) image = g_new0(ReplicationImage, 1);

    if (!libnbd_load(error)) {
        return NULL;
    }
    image->nbd = libnbd.create();
    image->bitmap = bitmap != NULL && strcmp(bitmap, REPLICATION_ALLOCATED) != 0
                        ? g_strconcat(BITMAP, bitmap, NULL)
                        : g_strdup(bitmap);
    if (image->nbd == NULL || (maps && libnbd.add_meta_context(image->nbd, ALLOCATION) != 0)
        || (bitmap != NULL && libnbd.add_meta_context(image->nbd, image->bitmap) != 0)) {
        fail(error, "cannot read disk images");
        return NULL;
    }
    return g_steal_pointer(&image);
}

static bool
look(ReplicationImage *image, GError **error)
{
    int64_t size = libnbd.get_size(image->nbd);

    if (size < 0) {
        return fail(error, "the size of an image");
    }
    if (image->bitmap != NULL && libnbd.can_meta_context(image->nbd, image->bitmap) != 1) {
        return q_set_error(error, Q_ERROR_IO, "QEMU does not report the changed blocks");
    }
    image->size = (uint64_t)size;
    image->maps = libnbd.can_meta_context(image->nbd, ALLOCATION) == 1;
    return true;
}

ReplicationImage *
replication_image_connect(const char *socket, const char *name, const char *bitmap, bool maps,
                          GError **error)
{
    g_autoptr(ReplicationImage) image = image_new(bitmap, maps, error);

    if (image == NULL) {
        return NULL;
    }
    if (libnbd.set_export_name(image->nbd, name) != 0
        || libnbd.connect_unix(image->nbd, socket) != 0) {
        fail(error, "the VM's disk cannot be read");
        return NULL;
    }
    return look(image, error) ? g_steal_pointer(&image) : NULL;
}

ReplicationImage *
replication_image_borrow(int fd, const char *name, const char *bitmap, bool maps, GError **error)
{
    g_autoptr(ReplicationImage) image = image_new(bitmap, maps, error);

    if (image == NULL) {
        return NULL;
    }
    image->borrowed = true;
    if (libnbd.set_export_name(image->nbd, name) != 0
        || libnbd.connect_socket(image->nbd, fcntl(fd, F_DUPFD_CLOEXEC, 0)) != 0) {
        fail(error, "the VM's disk cannot be read");
        return NULL;
    }
    return look(image, error) ? g_steal_pointer(&image) : NULL;
}

/* As JSON, so that nothing in a name is taken for an option; shared, because a lock of ours would
 * keep a guest from starting. */
static char *
reading_name(const char *path, const char *format)
{
    g_autoptr(JsonObject) top = json_object_new();
    JsonObject *file = json_object_new();

    guest_block_address(file, path, NULL); /* qemu-nbd refuses a node without a driver */
    json_object_set_string_member(top, "driver", format);
    json_object_set_boolean_member(top, "force-share", TRUE);
    json_object_set_object_member(top, "file", file);
    g_autofree char *text = q_json_object_text(top, Q_JSON_COMPACT);
    return g_strconcat("json:", text, NULL);
}

static BlockServer *
start_server(const ReplicationImage *image, const char *const *argv, const char *path,
             const char *format, bool writable, GError **error)
{
    g_autoptr(StorageHandle) handle = storage_handle_for(path, format, error);
    QSandbox sandbox = { 0 };

    if (handle == NULL) {
        return NULL;
    }
    bool is_sandboxed =
        storage_handle_sandbox(writable ? NULL : handle, writable ? handle : NULL, &sandbox);
    BlockServer *server =
        block_server_connect(image->nbd, argv, is_sandboxed ? &sandbox : NULL, path, error);
    g_strfreev(sandbox.inputs);
    g_strfreev(sandbox.outputs);
    return server;
}

ReplicationImage *
replication_image_open(const char *path, const char *format, bool writable, GError **error)
{
    g_autoptr(ReplicationImage) image = image_new(NULL, true, error);
    g_autofree char *reading = writable ? NULL : reading_name(path, format);
    g_autofree char *secret = q_image_address_secret(path, NULL);
    const char *object = secret != NULL ? "--object" : NULL;
    const char *to_write[] = { "qemu-nbd",
                               "--discard=unmap",
                               "--cache=writeback",
                               "--format",
                               format,
                               path,
                               object,
                               secret,
                               NULL };
    const char *to_read[] = { "qemu-nbd", "--read-only", reading, object, secret, NULL };

    if (image == NULL) {
        return NULL;
    }
    image->server =
        start_server(image, writable ? to_write : to_read, path, format, writable, error);
    return image->server != NULL && look(image, error) ? g_steal_pointer(&image) : NULL;
}

bool
replication_image_take_changes(ReplicationImage *image, const char *path, const char *bitmap,
                               GError **error)
{
    g_autoptr(ReplicationImage) changes = image_new(bitmap, false, error);
    g_autofree char *reading = reading_name(path, "qcow2");
    const char *argv[] = { "qemu-nbd", "--read-only", "--bitmap", bitmap, reading, NULL };

    if (changes == NULL) {
        return false;
    }
    changes->server = start_server(changes, argv, path, "qcow2", false, error);
    if (changes->server == NULL || !look(changes, error)) {
        return false;
    }
    if (changes->size != image->size) {
        return q_set_error(error, Q_ERROR_INVALID, "'%s' belongs to a disk of a different size",
                           path);
    }
    image->changes = g_steal_pointer(&changes);
    return true;
}

void
replication_image_take_saved(ReplicationImage *image, ReplicationImage *saved)
{
    image->saved = saved;
}

void
replication_image_take_finder(ReplicationImage *image, ReplicationImage *finder)
{
    image->finder = finder;
}

void
replication_image_watch_scratch(ReplicationImage *image, const char *directory)
{
    g_free(image->scratch_directory);
    /* If it has no room even now, live_prepare() has put the scratch image into memory. */
    image->scratch_directory = q_space_check(directory, 1, 0, NULL) ? g_strdup(directory) : NULL;
}

void
replication_image_close(ReplicationImage *image)
{
    if (image != NULL) {
        if (image->nbd != NULL) {
            if (!image->borrowed) {
                libnbd.shutdown(image->nbd, 0);
            }
            libnbd.close(image->nbd);
        }
        block_server_free(image->server);
        replication_image_close(image->changes);
        replication_image_close(image->saved);
        replication_image_close(image->finder);
        g_free(image->bitmap);
        g_free(image->scratch_directory);
        g_free(image);
    }
}

uint64_t
replication_image_size(const ReplicationImage *image)
{
    return image->size;
}

typedef struct {
    char *path;
    char *mark;
} Look;

static void
look_free(gpointer data)
{
    Look *look = data;

    g_free(look->path);
    g_free(look->mark);
    g_free(look);
}

static void
take_mark(gpointer data)
{
    Look *look = data;
    struct stat found;

    if (stat(look->path, &found) == 0 && S_ISREG(found.st_mode)) {
        look->mark =
            g_strdup_printf("%" G_GUINT64_FORMAT ":%" G_GINT64_FORMAT ":%" G_GINT64_FORMAT ".%09ld",
                            (guint64)found.st_ino, (gint64)found.st_size,
                            (gint64)found.st_mtim.tv_sec, found.st_mtim.tv_nsec);
    }
}

char *
replication_image_mark(const char *path)
{
    Look *look = g_new0(Look, 1);

    look->path = g_strdup(path);
    if (!storage_within(LOOK_MS, take_mark, look, look_free)) {
        return NULL; /* a file system that does not answer may as well not be there */
    }
    char *mark = g_steal_pointer(&look->mark);
    look_free(look);
    return mark;
}

/* ------------------------------------------------------------------ what is where */

typedef struct {
    const ReplicationImage *image;
    uint64_t offset; /* of flags[0] */
    size_t count;
    uint8_t *flags;
    uint64_t known[2]; /* how far each context has told; 1: the bitmap */
} Map;

static void
mark(Map *map, uint64_t from, uint64_t to, uint8_t flag)
{
    size_t first = (size_t)((from - map->offset) / REPLICATION_BLOCK_BYTES);
    size_t last = (size_t)((to - 1 - map->offset) / REPLICATION_BLOCK_BYTES);

    for (size_t i = first; i <= last && i < map->count; i++) {
        map->flags[i] |= flag;
    }
}

static int
on_extents(void *data, const char *context, uint64_t offset, uint32_t *entries, size_t count,
           int *nbd_error)
{
    Map *map = data;
    bool is_bitmap = strcmp(context, ALLOCATION) != 0;

    for (size_t i = 0; i + 1 < count; i += 2) {
        uint64_t end = 0;
        bool set = is_bitmap ? (entries[i + 1] & BITMAP_DIRTY) != 0 : (entries[i + 1] & HOLE) == 0;

        if (ckd_add(&end, offset, entries[i])) {
            *nbd_error = EOVERFLOW;
            return -1;
        }
        if (set && end > offset) {
            mark(map, offset, end, is_bitmap ? REPLICATION_CHANGED : REPLICATION_HAS_DATA);
        }
        offset = end;
    }
    map->known[is_bitmap] = offset;
    return 0;
}

static bool
map_alone(ReplicationImage *image, uint64_t offset, size_t count, uint8_t *flags, GError **error)
{
    uint64_t end = MIN(image->size, offset + count * (uint64_t)REPLICATION_BLOCK_BYTES);
    Map map = { .image = image, .offset = offset, .count = count, .flags = flags };

    memset(flags,
           (image->maps ? 0 : REPLICATION_HAS_DATA)
               | (image->bitmap != NULL ? 0 : REPLICATION_CHANGED),
           count);
    for (uint64_t at = offset; at < end && (image->maps || image->bitmap != NULL);) {
        nbd_extent_callback callback = { .callback = on_extents, .user_data = &map };

        map.known[0] = map.known[1] = end;
        if (libnbd.block_status(image->nbd, end - at, at, callback, 0) != 0) {
            return fail(error, "reading the allocation of a disk");
        }
        uint64_t next = MIN(map.known[0], map.known[1]);
        if (next <= at) {
            return q_set_error(error, Q_ERROR_IO, "QEMU does not report the allocation of a disk");
        }
        at = next;
    }
    return true;
}

bool
replication_image_map(ReplicationImage *image, uint64_t offset, size_t count, uint8_t *flags,
                      GError **error)
{
    ReplicationImage *other = image->changes != NULL ? image->changes : image->saved;
    g_autofree uint8_t *told = other != NULL ? g_malloc(count) : NULL;

    /* In this order: what was saved before the first answer is in the second. */
    if (!map_alone(image, offset, count, flags, error)
        || (other != NULL && !map_alone(other, offset, count, told, error))) {
        return false;
    }
    for (size_t i = 0; other != NULL && i < count; i++) {
        flags[i] = other == image->saved
                       ? flags[i] | (told[i] & REPLICATION_HAS_DATA)
                       : (flags[i] & REPLICATION_HAS_DATA) | (told[i] & REPLICATION_CHANGED);
    }
    return true;
}

typedef struct {
    bool in_bitmap;
    uint64_t clear_bytes; /* from the offset of the request */
} Seek;

static int
on_first_extent(void *data, const char *context, uint64_t offset, uint32_t *entries, size_t count,
                int *nbd_error)
{
    Seek *seek = data;

    if (count >= 2 && seek->in_bitmap == (strcmp(context, ALLOCATION) != 0)
        && (seek->in_bitmap ? (entries[1] & BITMAP_DIRTY) == 0 : (entries[1] & HOLE) != 0)) {
        seek->clear_bytes = entries[0];
    }
    return 0;
}

/* Sends up to @count requests at once, for ranges that follow each other. Every response is waited
 * for, also after an error. @clear_bytes: (out): from @offset on */
static bool
seek_ranges(ReplicationImage *image, bool in_bitmap, uint64_t offset, uint64_t end, size_t count,
            uint64_t *clear_bytes, GError **error)
{
    Seek seeks[READS_MAX];
    int64_t cookies[READS_MAX];
    size_t sent = 0;
    bool ok = true;

    for (uint64_t at = offset; ok && sent < count && at < end; at += SEEK_BYTES) {
        nbd_extent_callback callback = { .callback = on_first_extent, .user_data = &seeks[sent] };

        seeks[sent] = (Seek){ .in_bitmap = in_bitmap };
        cookies[sent] = libnbd.aio_block_status(image->nbd, MIN(end - at, SEEK_BYTES), at, callback,
                                                NBD_NULL_COMPLETION, LIBNBD_CMD_FLAG_REQ_ONE);
        ok = cookies[sent] >= 0 || fail(error, "reading the allocation of a disk");
        sent += ok;
    }
    *clear_bytes = 0;
    for (size_t i = 0; i < sent; i++) {
        ok = replication_image_read_finish(image, cookies[i], ok ? error : NULL) && ok;
        if (*clear_bytes == i * SEEK_BYTES) {
            *clear_bytes += seeks[i].clear_bytes;
        }
    }
    return ok;
}

/* @end: (inout): lowered to the first byte that may have @flag */
static bool
seek_alone(ReplicationImage *image, uint64_t offset, uint8_t flag, uint64_t *end, GError **error)
{
    bool in_bitmap = flag == REPLICATION_CHANGED;
    bool more = in_bitmap ? image->bitmap != NULL : image->maps;
    int64_t deadline_ms = q_clock_mono_ms() + SEEK_MS;
    size_t count = 1;

    while (more && offset < MIN(*end, image->size)) {
        uint64_t clear_bytes = 0;

        if (!seek_ranges(image, in_bitmap, offset, MIN(*end, image->size), count, &clear_bytes,
                         error)) {
            return false;
        }
        if (ckd_add(&offset, offset, clear_bytes)) {
            return q_set_error(error, Q_ERROR_IO, "QEMU reports an extent outside of the disk");
        }
        count = clear_bytes == count * SEEK_BYTES ? MIN(2 * count, READS_MAX) : 1;
        more = clear_bytes > 0 && q_clock_mono_ms() < deadline_ms;
    }
    *end = MIN(*end, offset);
    return true;
}

bool
replication_image_seek(ReplicationImage *image, uint64_t offset, uint8_t flag, uint64_t *next,
                       GError **error)
{
    uint64_t end = image->size;
    bool changes = flag == REPLICATION_CHANGED;
    ReplicationImage *bitmap = image->changes != NULL ? image->changes : image->finder;

    /* In the order of replication_image_map(). */
    if (!seek_alone(changes && bitmap != NULL ? bitmap : image, offset, flag, &end, error)
        || (!changes && image->saved != NULL
            && !seek_alone(image->saved, offset, flag, &end, error))) {
        return false;
    }
    *next = MAX(offset, end == image->size ? end : end - (end % REPLICATION_BLOCK_BYTES));
    return true;
}

/* ------------------------------------------------------------------ content */

/* libnbd takes flags only from who listens to the parts; it fills the buffer itself. */
static int
on_chunk(void *data, const void *bytes, size_t count, uint64_t offset, unsigned status, int *failed)
{
    return 0;
}

int64_t
replication_image_read_start(ReplicationImage *image, void *buffer, size_t length, uint64_t offset,
                             GError **error)
{
    if (!q_space_check(image->scratch_directory, 1, 0, error)) {
        q_prefix_error(error, "scratch space: ");
        return -1;
    }
    /* In one part: QEMU hangs up when it fails to read one of several. */
    int64_t cookie = libnbd.aio_pread_structured(image->nbd, buffer, length, offset,
                                                 (nbd_chunk_callback){ .callback = on_chunk },
                                                 NBD_NULL_COMPLETION, LIBNBD_CMD_FLAG_DF);

    if (cookie < 0) {
        fail(error, "reading a disk");
    }
    return cookie;
}

bool
replication_image_read_finish(ReplicationImage *image, int64_t cookie, GError **error)
{
    int state;

    while ((state = libnbd.aio_command_completed(image->nbd, cookie)) == 0
           && libnbd.poll(image->nbd, -1) >= 0) {
    }
    image->was_unreadable = image->was_unreadable || (state < 0 && libnbd.get_errno() == EIO);
    return state == 1 || fail(error, "reading a disk");
}

void
replication_image_expect_errors(ReplicationImage *image)
{
    image->expects_errors = true;
    image->was_unreadable = false;
}

bool
replication_image_was_unreadable(const ReplicationImage *image)
{
    return image->was_unreadable;
}

void
replication_image_forget(ReplicationImage *image, uint64_t length, uint64_t offset)
{
    /* QEMU 7.2 aborts on a request that is not aligned to the clusters of the scratch image. */
    g_assert(length % REPLICATION_BLOCK_BYTES == 0 && offset % REPLICATION_BLOCK_BYTES == 0);
    if (image->saved != NULL && length > 0 && libnbd.can_trim(image->nbd) == 1) {
        libnbd.trim(image->nbd, length, offset, 0); /* a failure only costs scratch space */
    }
}

/* Every answer is waited for, also after an error: they go into the caller's buffer. */
static bool
read_blocks(ReplicationImage *image, char *buffer, size_t length, uint64_t offset, GError **error)
{
    int64_t cookies[READS_MAX];
    size_t count = 0;
    bool ok = true;

    for (size_t at = 0; ok && at < length; at += REPLICATION_BLOCK_BYTES) {
        cookies[count] = replication_image_read_start(
            image, buffer + at, MIN(length - at, REPLICATION_BLOCK_BYTES), offset + at, error);
        ok = cookies[count] >= 0;
        count += ok;
    }
    for (size_t i = 0; i < count; i++) {
        ok = replication_image_read_finish(image, cookies[i], ok ? error : NULL) && ok;
    }
    return ok;
}

/* A block that was saved before the read is allocated in the scratch image afterwards. */
bool
replication_image_reread_saved(ReplicationImage *image, void *buffer, size_t length,
                               uint64_t offset, GError **error)
{
    size_t count = (length + REPLICATION_BLOCK_BYTES - 1) / REPLICATION_BLOCK_BYTES;

    if (image->saved == NULL || count < 2) {
        return true;
    }
    g_autofree uint8_t *flags = g_malloc(count);
    bool ok = map_alone(image->saved, offset, count, flags, error);
    for (size_t first = 0, end; ok && first < count; first = end + 1) {
        size_t at = first * REPLICATION_BLOCK_BYTES;

        for (end = first; end < count && (flags[end] & REPLICATION_CHANGED) != 0;) {
            end++;
        }
        ok = replication_image_read(image, (char *)buffer + at,
                                    MIN(end * REPLICATION_BLOCK_BYTES, length) - at, offset + at,
                                    error);
    }
    return ok;
}

bool
replication_image_read(ReplicationImage *image, void *buffer, size_t length, uint64_t offset,
                       GError **error)
{
    size_t blocks = image->borrowed                                 ? BORROWED_READS_MAX
                    : image->saved != NULL || image->expects_errors ? READS_MAX
                                                                    : 0;

    for (size_t done = 0; done < length;) {
        size_t piece =
            MIN(length - done, blocks > 0 ? blocks * REPLICATION_BLOCK_BYTES : PIECE_BYTES);
        char *to = (char *)buffer + done;
        bool read = blocks > 0 ? read_blocks(image, to, piece, offset + done, error)
                               : libnbd.pread(image->nbd, to, piece, offset + done, 0) == 0
                                     || fail(error, "reading a disk");

        if (!read) {
            return false;
        }
        done += piece;
    }
    return true;
}

bool
replication_image_write(ReplicationImage *image, const void *buffer, size_t length, uint64_t offset,
                        GError **error)
{
    for (size_t done = 0; done < length;) {
        size_t piece = MIN(length - done, PIECE_BYTES);

        if (libnbd.pwrite(image->nbd, (const char *)buffer + done, piece, offset + done, 0) != 0) {
            return fail(error, "writing an image");
        }
        done += piece;
    }
    return true;
}

bool
replication_image_zero(ReplicationImage *image, uint64_t length, uint64_t offset, GError **error)
{
    for (uint64_t done = 0; done < length;) {
        uint64_t piece = MIN(length - done, ZERO_BYTES);

        if (libnbd.zero(image->nbd, piece, offset + done, 0) != 0) {
            return fail(error, "writing an image");
        }
        done += piece;
    }
    return true;
}

bool
replication_image_flush(ReplicationImage *image, GError **error)
{
    return libnbd.flush(image->nbd, 0) == 0 || fail(error, "writing an image to disk");
}

bool
replication_image_sync(const char *path, GError **error)
{
    if (path[0] != '/') {
        return true; /* QEMU has done so when it closed the image */
    }
    int fd = storage_open_volume(path, O_RDONLY, NULL);
    bool synced = fd >= 0 && fsync(fd) == 0;
    int failed = errno;

    if (fd >= 0) {
        close(fd);
    }
    return synced || q_set_error_errno(error, failed, "cannot write '%s' to disk", path);
}
