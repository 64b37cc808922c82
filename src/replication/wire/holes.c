#include "replication/wire/holes.h"
#include <string.h>

enum {
    BLOCK = REPLICATION_BLOCK_BYTES,
    LONG_BLOCKS = 256, /* the hashes of a shorter hole cost less than a round trip */
};

static GBytes *
ask(ReplicationStream *stream, uint32_t volume, uint64_t offset, GError **error)
{
    return replication_send(stream, REPLICATION_HASH, volume, offset, 0, NULL, error)
               ? replication_answer(stream, REPLICATION_HASHES, error)
               : NULL;
}

bool
holes_keep_alive(ReplicationStream *stream, uint32_t volume, GError **error)
{
    g_autoptr(GBytes) response = ask(stream, volume, G_MAXINT64, error);

    return response != NULL;
}

bool
holes_skip_asks(Holes *holes, uint64_t offset, bool *asks, GError **error)
{
    if (!holes->has_sought || holes->sought != offset) {
        if (!replication_image_seek(holes->image, offset, REPLICATION_HAS_DATA, &holes->ours,
                                    error)) {
            return false;
        }
        holes->has_sought = true;
        holes->sought = offset;
    }
    *asks = holes->theirs <= offset && holes->ours - offset >= (uint64_t)LONG_BLOCKS * BLOCK;
    return true;
}

bool
holes_skip(Holes *holes, uint64_t *offset, GError **error)
{
    bool asks;

    if (!holes_skip_asks(holes, *offset, &asks, error)) {
        return false;
    }
    if (asks) {
        g_autoptr(GBytes) response = ask(holes->stream, holes->volume, *offset, error);
        uint64_t next = 0;

        if (response == NULL) {
            return false;
        }
        if (g_bytes_get_size(response) != sizeof next) {
            return q_set_error(error, Q_ERROR_INVALID, "the target has sent an invalid offset");
        }
        memcpy(&next, g_bytes_get_data(response, NULL), sizeof next);
        holes->theirs = GUINT64_FROM_BE(next);
    }
    uint64_t both = MIN(holes->ours, holes->theirs);
    *offset = MAX(*offset, both == holes->ours ? both : both - (both % BLOCK));
    return true;
}

size_t
holes_trim(const uint8_t *flags, size_t count)
{
    size_t used = count;

    while (used > 0 && (flags[used - 1] & REPLICATION_HAS_DATA) == 0) {
        used--;
    }
    return used > 0 && count - used >= LONG_BLOCKS ? used : count;
}

/* After a failure nothing is skipped, and the request for those hashes reports it. */
bool
holes_respond(ReplicationStream *stream, ReplicationImage *image, const ReplicationMessage *request,
              GError **error)
{
    uint64_t next = request->offset;

    replication_image_seek(image, request->offset, REPLICATION_HAS_DATA, &next, NULL);
    next = GUINT64_TO_BE(next);
    return replication_send(stream, REPLICATION_HASHES, request->volume, request->offset,
                            sizeof next, &next, error);
}
