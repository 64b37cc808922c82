#pragma once
#include <gio/gio.h>
#include "base/json.h"
#include "block/image.h"

/*
 * What the two ends of a copy say to each other, over a stream that somebody else has opened
 * (node certificates on both sides). The source asks, the target answers questions and complains;
 * blocks go one way. Each message: kind, volume, offset, length, in network order, then its
 * payload. Nothing here is kept on disk.
 */
typedef struct ReplicationStream ReplicationStream;

typedef enum {
    /* from the source */
    REPLICATION_BEGIN = 1, /* JSON: what comes; answered */
    REPLICATION_DATA,      /* bytes at an offset of a volume */
    REPLICATION_ZERO,      /* a range reads as zero; no payload */
    REPLICATION_HASH,      /* of a range, asked for; no payload. Of none: holes.h */
    REPLICATION_FINISH,    /* JSON: all is there; answered when it is on disk */
    /* from the target */
    REPLICATION_OK,     /* JSON */
    REPLICATION_HASHES, /* one for each block */
    REPLICATION_WAIT,   /* still at it */
    REPLICATION_FAILED, /* JSON: code, message; the end */
    /* from the source, of a volume that the target takes as snapshots */
    REPLICATION_SNAPSHOT, /* JSON: volume, name, base; answered. Then what the storage sends, as
                           * DATA, and WAIT while it is silent; an empty DATA ends it; answered */
    /* A synchronous session follows FINISH: DATA, ZERO and MARK, numbered from 1 in order. */
    REPLICATION_MARK, /* from the source. Offset: its time; payload: a new generation, or empty;
                         volume: the tick of its position */
    REPLICATION_ACKNOWLEDGE, /* from the target. Offset: the last message on disk; no payload */
    /* From the source, if the target has accepted "resync"; JSON, and answered by an OK. Before
     * FINISH: volume, and name and id of a twin snapshot to take; without a name, it asks for the
     * changes since the base. In a session it is numbered: see receive_sync.c. */
    REPLICATION_TWIN,
} ReplicationKind;

enum {
    REPLICATION_HASH_BYTES = 32, /* SHA-256; all zero: the block reads as zero */
    REPLICATION_PAYLOAD_MAX = 4 * 1024 * 1024,
    REPLICATION_SILENCE_S = 30,
};

typedef struct {
    ReplicationKind kind;
    uint32_t volume; /* its place in the list of BEGIN */
    uint64_t offset, length;
    GBytes *payload; /* or NULL */
} ReplicationMessage;
void replication_message_clear(ReplicationMessage *message);
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(ReplicationMessage, replication_message_clear)

ReplicationStream *replication_stream_of(GIOStream *stream); /* (transfer full) @stream */
void replication_stream_free(ReplicationStream *stream);     /* closes it */
G_DEFINE_AUTOPTR_CLEANUP_FUNC(ReplicationStream, replication_stream_free)

/* Sends messages among those of other threads. */
typedef struct {
    /* What follows lies in this range, and is read after this call. */
    void (*begin_read)(uint32_t volume, uint64_t offset, uint64_t end, gpointer data);
    bool (*send)(const ReplicationMessage *head, const void *payload, gpointer data);
    gpointer data;
} ReplicationSink;

/** replication_stream_divert: (transfer full): a stream that sends through @sink, and takes over
 *  the limit of @stream. Both receive from the same connection. */
ReplicationStream *replication_stream_divert(ReplicationStream *stream, ReplicationSink sink);
/** replication_stream_begin_read: before a disk that may change is mapped or read for @stream. */
void replication_stream_begin_read(ReplicationStream *stream, uint32_t volume, uint64_t offset,
                                   uint64_t end);

/** replication_stream_limit: what is sent from now on is held to @bytes_s; 0: no limit. */
void replication_stream_limit(ReplicationStream *stream, uint64_t bytes_s);
/** replication_stream_follow_limit: likewise, for a limit that another thread changes. */
void replication_stream_follow_limit(ReplicationStream *stream, const _Atomic uint64_t *bytes_s);
/** replication_stream_weigh_by: @weigh hears of all that is sent under a limit, and says how many
 *  bytes it counts for. */
void replication_stream_weigh_by(ReplicationStream *stream,
                                 uint64_t (*weigh)(uint64_t bytes, gpointer data), gpointer data);
/** replication_stream_cancel_by: @cancel (nullable) ends every wait of this stream, and tells the
 *  other side at once, whatever this one is at. */
void replication_stream_cancel_by(ReplicationStream *stream, GCancellable *cancel);

uint64_t replication_stream_sent(const ReplicationStream *stream); /* bytes in all */

/** replication_send: @payload: @length bytes for DATA and HASHES, NULL for what has none.
 *  Errors: the other side's own words, if it has said why it does not listen any more */
bool replication_send(ReplicationStream *stream, ReplicationKind kind, uint32_t volume,
                      uint64_t offset, uint64_t length, const void *payload, GError **error);
bool replication_send_json(ReplicationStream *stream, ReplicationKind kind, JsonObject *object,
                           GError **error);

/** replication_keep_alive: for the source of a run, whose target gives up after ten minutes of
 *  silence. If nothing was sent for a minute, sends an empty ZERO for @volume. */
bool replication_keep_alive(ReplicationStream *stream, uint32_t volume, GError **error);

/** replication_stream_wait: on the target. Returns: whether a message has begun to arrive, or the
 *  stream has ended */
bool replication_stream_wait(ReplicationStream *stream, int timeout_ms);

/** replication_receive: the next message. Errors: Q_ERROR_UNREACHABLE: the stream has ended */
bool replication_receive(ReplicationStream *stream, ReplicationMessage *message, GError **error);

/** replication_answer: waits for @kind, however long the other side says that it is at it; what it
 *  complains of becomes the error. Returns: the payload */
GBytes *replication_answer(ReplicationStream *stream, ReplicationKind kind, GError **error);
JsonObject *replication_answer_json(ReplicationStream *stream, GError **error); /* of an OK */

/** replication_acknowledgement: waits for the next ACKNOWLEDGE, or for an OK, which sets @answer
 *  (transfer full) instead. Another thread may send. */
bool replication_acknowledgement(ReplicationStream *stream, uint64_t *number, JsonObject **answer,
                                 GError **error);

/** replication_drain: throws away what still comes, for a while: the other side reads a complaint
 *  only when it has said what it was about to say. */
void replication_drain(ReplicationStream *stream);

JsonObject *replication_payload_json(const ReplicationMessage *message, GError **error);

/* A run that another tool's snapshots have disturbed is repeated at once. Attempt 1 sends none of
 * the source's foreign snapshots. The last one also avoids streams, and resumes none. */
enum { REPLICATION_LAST_ATTEMPT = 2 };

/** replication_stream_asks_repeat: whether the target has failed for such a reason */
bool replication_stream_asks_repeat(const ReplicationStream *stream);
