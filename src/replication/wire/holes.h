#pragma once
#include "block/image.h"
#include "replication/wire/stream.h"

/*
 * Lets a transfer skip what is a hole on both nodes. A request for no hashes asks where the
 * target's next data may be; the response is that offset.
 */
typedef struct {
    ReplicationStream *stream;
    uint32_t volume;
    ReplicationImage *image;

    bool has_sought;
    uint64_t sought, ours; /* the last search here: from where, and its result */
    uint64_t theirs;       /* the target has no data between the last request and this offset */
} Holes;

/** holes_skip: advances @offset, which must never decrease from one call to the next. */
bool holes_skip(Holes *holes, uint64_t *offset, GError **error);

/** holes_skip_asks: @asks: (out): holes_skip() from @offset would wait for the target, so no other
 *  response may be outstanding then. */
bool holes_skip_asks(Holes *holes, uint64_t offset, bool *asks, GError **error);

/** holes_trim: @flags: of replication_image_map(). Returns: @count without a long hole at the end
 */
size_t holes_trim(const uint8_t *flags, size_t count);

/** holes_keep_alive: a request and its response that cost nothing. */
bool holes_keep_alive(ReplicationStream *stream, uint32_t volume, GError **error);

/** holes_respond: the target's side, for a HASH @request of length 0. */
bool holes_respond(ReplicationStream *stream, ReplicationImage *image,
                   const ReplicationMessage *request, GError **error);
