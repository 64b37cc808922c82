#pragma once
#include "replication/sync/sync_relay.h"

/* sync_relay.c passes writes to the target. sync_relay_guard.c decides how long they wait. */

enum { RELAY_TICK_MS = 50 };

/* A write or message that waits for the target. */
typedef struct {
    uint64_t number;
    int64_t since_ms;
    int fd; /* of the mirror that waits for it; -1: none */
    uint64_t cookie;
    bool is_urgent; /* QEMU does nothing else until it has completed, so it is never held */
} Pending;

struct SyncRelay {
    SyncRelayOptions options;
    char *socket;
    int listener;
    GThread *acceptor, *guard, *sender, *reader;
    GPtrArray *connections; /* of the acceptor */

    GMutex mutex;  /* for all below */
    GCond changed; /* not signalled for each write */
    GCond moved;   /* the queue has, or its sender has become free */
    SyncSource source;
    int64_t hold_ms;
    ReplicationStream *stream;
    GQueue queue, pending;
    uint64_t guest_bytes, copy_bytes; /* in the queue */
    int64_t full_since_ms;            /* a write waits for room in it; or 0 */
    int64_t sent_ms;
    int64_t progress_ms; /* when the target last took a part of the copy, or acknowledged */
    bool sending;        /* a thread sends the head of the queue */
    bool broken;         /* a message could not be sent, so no later one is */

    GHashTable *written; /* volume -> ranges of the guest's writes, as far as they are noted */
    uint32_t read_volume;
    QRange read;   /* by the copy */
    int notes_all; /* for so many snapshots */

    JsonObject *answer;
    guint unanswered;
    uint64_t blocks;
    bool committed, released, has_given_up, is_handed_over;
    char *reason;
    bool is_fault, has_timed_out;
};

/* With the mutex. */
void relay_wait_for_change(SyncRelay *relay, int timeout_ms);
void relay_set_reason(SyncRelay *relay, const char *reason, bool is_fault);
void relay_complete_writes(SyncRelay *relay);

gpointer relay_guard(gpointer data); /* the thread that runs until the writes are released */
