#include "replication/wire/transfer.h"
#include <gnutls/crypto.h>
#include <string.h>
#include "base/ranges.h"
#include "replication/wire/holes.h"
#include "sys/progress.h"

enum {
    BLOCK = REPLICATION_BLOCK_BYTES,
    HASH = REPLICATION_HASH_BYTES,
    WINDOW_BLOCKS = 1024, /* 64 MiB: what is mapped, and compared, at once */
    PIECE_BLOCKS = 32,    /* 2 MiB: what is read and sent at once */
    /* Searching for the end of a hole can take a second on each node. Fewer windows without data
     * are cheaper to zero. */
    EMPTY_WINDOWS_MIN = 16,
    UNCONFIRMED_ZERO_BYTES = WINDOW_BLOCKS * BLOCK,
    SILENCE_MS = 10000,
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
    QProgress silence;
    const GArray *only; /* (nullable) */
    Holes holes;
    int empty_windows;
    uint64_t zero_bytes; /* sent since the target last responded */
} Window;

static bool
send_range(Window *window, size_t first, size_t count, const uint8_t *bytes, GError **error)
{
    uint64_t offset = window->offset + first * (uint64_t)BLOCK;
    size_t length = bytes_of(window->image, offset, count);

    bytes = bytes != NULL && !is_zero(bytes, length) ? bytes : NULL;
    window->figures->changed_bytes += length;
    window->zero_bytes += bytes == NULL ? length : 0;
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

static void
begin_read(const Window *window)
{
    replication_stream_begin_read(window->stream, window->volume, window->offset,
                                  window->offset + (window->count * (uint64_t)BLOCK));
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

/* A discard, as by fstrim, marks all free space as changed. What is a hole on both nodes needs
 * nothing. @next: (out): behind that hole, or the window's offset if the window has to be sent */
static bool
skip_discarded(Window *window, uint64_t *next, GError **error)
{
    size_t empty = 0;

    while (empty < window->count && window->flags[empty] == REPLICATION_CHANGED) {
        empty++;
    }
    *next = window->offset;
    if (window->is_new || empty < WINDOW_BLOCKS || ++window->empty_windows <= EMPTY_WINDOWS_MIN) {
        return true;
    }
    return holes_skip(&window->holes, next, error);
}

/* A disk without holes may read as zero for hours, and the target must hear that it is needed. A
 * ZERO is short but may take the target long, so the socket must not fill with them. */
static bool
keep_in_step(Window *window, GError **error)
{
    if (window->zero_bytes < UNCONFIRMED_ZERO_BYTES
        && !q_progress_is_stalled(&window->silence, replication_stream_sent(window->stream))) {
        return true;
    }
    window->zero_bytes = 0;
    return holes_keep_alive(window->stream, window->volume, error);
}

static bool
send_flagged(Window *window, uint8_t flag, GError **error)
{
    uint64_t offset = 0, end = replication_image_size(window->image);

    while (offset < end) {
        if (!replication_image_seek(window->image, offset, flag, &window->offset, error)) {
            return false;
        }
        window->count = (size_t)MIN((end - window->offset + BLOCK - 1) / BLOCK, WINDOW_BLOCKS);
        begin_read(window);
        if ((window->count > 0
             && !replication_image_map(window->image, window->offset, window->count, window->flags,
                                       error))
            || !skip_discarded(window, &offset, error)) {
            return false;
        }
        if (offset == window->offset) {
            offset += window->count * (uint64_t)BLOCK;
            if (!send_window(window, error)) {
                return false;
            }
        }
        if (!keep_in_step(window, error)) {
            return false;
        }
    }
    return true;
}

typedef struct {
    uint64_t offset;
    size_t count; /* 0: the end of the image */
} Range;

/* @end: (out): of the range that has to be compared from the result on */
static uint64_t
next_candidate(const Window *window, uint64_t offset, uint64_t *end)
{
    uint64_t size = replication_image_size(window->image);
    const QRange *range = window->only != NULL ? q_ranges_next(window->only, offset) : NULL;

    *end = range != NULL ? MIN(range->end, size) : size;
    return window->only == NULL ? offset
           : range != NULL      ? MIN(MAX(range->start, offset), size)
                                : size;
}

/* Asks for the hashes of the first blocks behind @offset in which either side may have data. */
static bool
ask_hashes(const Window *window, Holes *holes, uint64_t offset, Range *range, GError **error)
{
    uint8_t flags[WINDOW_BLOCKS];
    uint64_t end;

    offset = next_candidate(window, offset, &end);
    if (!holes_skip(holes, &offset, error)) {
        return false;
    }
    offset = next_candidate(window, offset, &end);
    size_t count = (size_t)MIN((end - offset + BLOCK - 1) / BLOCK, WINDOW_BLOCKS);
    if (!replication_image_map(window->image, offset, count, flags, error)) {
        return false;
    }
    *range = (Range){ offset, holes_trim(flags, count) };
    return range->count == 0
           || replication_send(window->stream, REPLICATION_HASH, window->volume, offset,
                               range->count, NULL, error);
}

static bool
compare_range(Window *window, const Range *range, GError **error)
{
    g_autoptr(GBytes) hashes = replication_answer(window->stream, REPLICATION_HASHES, error);

    if (hashes == NULL) {
        return false;
    }
    if (g_bytes_get_size(hashes) != range->count * HASH) {
        return q_set_error(error, Q_ERROR_INTERNAL, "the other node compared a different range");
    }
    window->offset = range->offset;
    window->count = range->count;
    window->hashes = g_bytes_get_data(hashes, NULL);
    begin_read(window);
    if (!replication_image_map(window->image, range->offset, range->count, window->flags, error)) {
        return false;
    }
    for (size_t i = 0; i < range->count; i++) {
        window->flags[i] |= REPLICATION_CHANGED; /* whatever a dirty bitmap says */
    }
    return send_window(window, error);
}

/* The next hashes are asked for before these are compared, so that both nodes read at once. */
static bool
send_different(Window *window, GError **error)
{
    Holes holes = { window->stream, window->volume, window->image };
    Range range, next = { 0 };

    if (!ask_hashes(window, &holes, 0, &range, error)) {
        return false;
    }
    for (; range.count > 0; range = next) {
        uint64_t end = range.offset + bytes_of(window->image, range.offset, range.count);
        uint64_t unused;
        bool asks;

        if (!holes_skip_asks(&holes, next_candidate(window, end, &unused), &asks, error)
            || (!asks && !ask_hashes(window, &holes, end, &next, error))
            || !compare_range(window, &range, error)
            || (asks && !ask_hashes(window, &holes, end, &next, error))) {
            return false;
        }
    }
    return true;
}

bool
replication_transfer(ReplicationStream *stream, uint32_t volume, ReplicationImage *image,
                     ReplicationMethod method, const GArray *only, ReplicationFigures *figures,
                     GError **error)
{
    g_autofree uint8_t *buffer = g_malloc(PIECE_BLOCKS * BLOCK);
    g_autofree Window *window = g_new0(Window, 1);
    uint64_t size = replication_image_size(image);

    *window = (Window){ .stream = stream,
                        .image = image,
                        .figures = figures,
                        .volume = volume,
                        .is_new = method == REPLICATION_FULL,
                        .buffer = buffer,
                        .only = only,
                        .holes = { stream, volume, image },
                        .silence = q_progress_start(SILENCE_MS) };
    uint8_t flag = method == REPLICATION_FULL ? REPLICATION_HAS_DATA : REPLICATION_CHANGED;
    bool sent = method == REPLICATION_COMPARE ? send_different(window, error)
                                              : send_flagged(window, flag, error);
    if (!sent) {
        return false;
    }
    replication_progress_tell(figures->progress, size, size);
    return true;
}
