#include "replication/transfer.h"
#include <gnutls/crypto.h>
#include <string.h>

enum {
    BLOCK = REPLICATION_BLOCK_BYTES,
    HASH = REPLICATION_HASH_BYTES,
    WINDOW_BLOCKS = 1024, /* 64 MiB: what is mapped, and compared, at once */
    PIECE_BLOCKS = 32,    /* 2 MiB: what is read and sent at once */
};

static const uint8_t zero_hash[HASH];

static bool
is_zero(const uint8_t *bytes, size_t length)
{
    return length == 0 || (bytes[0] == 0 && memcmp(bytes, bytes + 1, length - 1) == 0);
}

static void
hash_block(const uint8_t *bytes, size_t length, uint8_t *hash)
{
    if (is_zero(bytes, length)) {
        memset(hash, 0, HASH);
    } else {
        gnutls_hash_fast(GNUTLS_DIG_SHA256, bytes, length, hash);
    }
}

/* Blocks of the image behind @offset, at most @most; the last may be shorter. */
static size_t
blocks_from(const ReplicationImage *image, uint64_t offset, size_t most)
{
    uint64_t left = replication_image_size(image) - offset;

    return (size_t)MIN((left + BLOCK - 1) / BLOCK, most);
}

static size_t
bytes_of(const ReplicationImage *image, uint64_t offset, size_t blocks)
{
    return (size_t)MIN(replication_image_size(image) - offset, blocks * (uint64_t)BLOCK);
}

bool
replication_hash_blocks(ReplicationImage *image, uint64_t offset, size_t count, uint8_t *hashes,
                        GError **error)
{
    g_autofree uint8_t *flags = g_malloc(count);
    g_autofree uint8_t *buffer = g_malloc(PIECE_BLOCKS * BLOCK);

    memset(hashes, 0, count * HASH);
    if (offset >= replication_image_size(image)) {
        return true;
    }
    count = blocks_from(image, offset, count);
    if (!replication_image_map(image, offset, count, flags, error)) {
        return false;
    }
    for (size_t at = 0; at < count;) {
        size_t run = 0;
        while (at + run < count && run < PIECE_BLOCKS
               && (flags[at + run] & REPLICATION_HAS_DATA) != 0) {
            run++;
        }
        if (run == 0) {
            at++;
            continue;
        }
        uint64_t from = offset + at * (uint64_t)BLOCK;
        size_t length = bytes_of(image, from, run);
        if (!replication_image_read(image, buffer, length, from, error)) {
            return false;
        }
        for (size_t i = 0; i < run; i++) {
            hash_block(buffer + i * BLOCK, MIN(length - i * BLOCK, BLOCK),
                       hashes + (at + i) * HASH);
        }
        at += run;
    }
    return true;
}

/* ------------------------------------------------------------------ the source's side */

typedef struct {
    ReplicationStream *stream;
    ReplicationImage *image;
    ReplicationFigures *figures;
    uint32_t volume;
    uint64_t offset; /* of the window */
    size_t count;
    uint8_t flags[WINDOW_BLOCKS];
    const uint8_t *hashes; /* of the target's blocks, or NULL: send what is set in flags */
    bool is_new;           /* all of the target reads as zero */
    uint8_t *buffer;       /* a piece */
} Window;

static bool
send_range(Window *window, size_t first, size_t count, const uint8_t *bytes, GError **error)
{
    uint64_t offset = window->offset + first * (uint64_t)BLOCK;
    size_t length = bytes_of(window->image, offset, count);

    bytes = bytes != NULL && !is_zero(bytes, length) ? bytes : NULL;
    window->figures->changed_bytes += length;
    return replication_send(window->stream, bytes != NULL ? REPLICATION_DATA : REPLICATION_ZERO,
                            window->volume, offset, length, bytes, error);
}

/* Does the target's block differ from what is here? @bytes NULL: zeroes are here. */
static bool
differs(const Window *window, size_t block, const uint8_t *bytes, size_t length)
{
    uint8_t hash[HASH];

    if (window->is_new) {
        return bytes != NULL && !is_zero(bytes, length);
    }
    if (window->hashes == NULL) {
        return true;
    }
    if (bytes == NULL) {
        return memcmp(window->hashes + block * HASH, zero_hash, HASH) != 0;
    }
    hash_block(bytes, length, hash);
    return memcmp(window->hashes + block * HASH, hash, HASH) != 0;
}

/* Blocks that are to go and read as zero, in one message where they touch. */
static bool
send_zeroes(Window *window, size_t *at, GError **error)
{
    size_t first = *at;

    while (*at < window->count
           && window->flags[*at] == (window->flags[first] & ~REPLICATION_HAS_DATA)
           && differs(window, *at, NULL, 0)) {
        (*at)++;
    }
    if (*at > first) {
        return send_range(window, first, *at - first, NULL, error);
    }
    (*at)++; /* it is the same there */
    return true;
}

/* One piece that holds data: read, compared block by block, sent where it differs. */
static bool
send_piece(Window *window, size_t first, size_t count, GError **error)
{
    uint64_t offset = window->offset + first * (uint64_t)BLOCK;
    size_t length = bytes_of(window->image, offset, count);
    size_t from = 0;

    if (!replication_image_read(window->image, window->buffer, length, offset, error)) {
        return false;
    }
    window->figures->looked_bytes += length;
    replication_progress_tell(window->figures->progress, offset,
                              replication_image_size(window->image));
    for (size_t i = 0; i <= count; i++) {
        const uint8_t *block = window->buffer + i * BLOCK;
        bool goes = i < count && differs(window, first + i, block, MIN(length - i * BLOCK, BLOCK));
        if (goes) {
            continue;
        }
        if (i > from
            && !send_range(window, first + from, i - from, window->buffer + from * BLOCK, error)) {
            return false;
        }
        from = i + 1;
    }
    return true;
}

static bool
send_window(Window *window, GError **error)
{
    for (size_t at = 0; at < window->count;) {
        size_t run = 0;

        if ((window->flags[at] & REPLICATION_CHANGED) == 0) {
            at++;
            continue;
        }
        while (at + run < window->count && run < PIECE_BLOCKS
               && window->flags[at + run] == (REPLICATION_CHANGED | REPLICATION_HAS_DATA)) {
            run++;
        }
        if (run > 0) {
            if (!send_piece(window, at, run, error)) {
                return false;
            }
            at += run;
        } else if (!send_zeroes(window, &at, error)) {
            return false;
        }
    }
    return true;
}

static bool
ask_hashes(Window *window, uint64_t offset, GError **error)
{
    if (offset >= replication_image_size(window->image)) {
        return true;
    }
    size_t count = blocks_from(window->image, offset, WINDOW_BLOCKS);
    return replication_send(window->stream, REPLICATION_HASH, window->volume, offset, count, NULL,
                            error);
}

/* The next window's hashes are asked for before this one is looked at: both nodes read at once. */
static GBytes *
take_hashes(Window *window, GError **error)
{
    if (!ask_hashes(window, window->offset + WINDOW_BLOCKS * (uint64_t)BLOCK, error)) {
        return NULL;
    }
    g_autoptr(GBytes) hashes = replication_answer(window->stream, REPLICATION_HASHES, error);
    if (hashes != NULL && g_bytes_get_size(hashes) != window->count * HASH) {
        q_set_error(error, Q_ERROR_INTERNAL, "the other node compared a different range");
        return NULL;
    }
    return g_steal_pointer(&hashes);
}

bool
replication_transfer(ReplicationStream *stream, uint32_t volume, ReplicationImage *image,
                     ReplicationMethod method, ReplicationFigures *figures, GError **error)
{
    g_autofree uint8_t *buffer = g_malloc(PIECE_BLOCKS * BLOCK);
    g_autofree Window *window = g_new0(Window, 1);
    bool compares = method == REPLICATION_COMPARE;

    *window = (Window){ .stream = stream,
                        .image = image,
                        .figures = figures,
                        .volume = volume,
                        .is_new = method == REPLICATION_FULL,
                        .buffer = buffer };
    if (compares && !ask_hashes(window, 0, error)) {
        return false;
    }
    for (; window->offset < replication_image_size(image);
         window->offset += WINDOW_BLOCKS * (uint64_t)BLOCK) {
        window->count = blocks_from(image, window->offset, WINDOW_BLOCKS);
        g_autoptr(GBytes) hashes = compares ? take_hashes(window, error) : NULL;
        if (compares && hashes == NULL) {
            return false;
        }
        window->hashes = hashes != NULL ? g_bytes_get_data(hashes, NULL) : NULL;
        if (!replication_image_map(image, window->offset, window->count, window->flags, error)
            || !send_window(window, error)) {
            return false;
        }
    }
    replication_progress_tell(figures->progress, replication_image_size(image),
                              replication_image_size(image));
    return true;
}
