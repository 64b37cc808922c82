#pragma once
#include "guest/config/sync.h"
#include "guest/qemu/process.h"
#include "replication/wire/stream.h"

/*
 * The write path of a synchronous session on the source. QEMU's mirrors write to the relay's NBD
 * socket; the relay sends each write to the target, and completes it as core/sync.h allows. The
 * background copy shares that queue, so that it cannot overtake a newer write.
 *
 * It has its own threads and never uses QEMU's monitor, which blocks while QEMU drains a disk with
 * a waiting write. If the process dies, QEMU reconnects without a limit, and writes wait (Y2).
 *
 * A live migration uses a relay without a record. It releases the writes without asking the
 * cluster, and its timeout counts from the target's last progress, however long a write has waited.
 */
typedef struct SyncRelay SyncRelay;

typedef struct {
    uint32_t vmid;
    GuestProcess qemu;
    const char *socket;       /* for QEMU's mirrors */
    const char *target;       /* (nullable) if no stream will be connected */
    const SyncRecord *record; /* (nullable): what is committed when the target has caught up */
    uint64_t version;         /* of the record that it replaces */
    int64_t timeout_ms;
    GCancellable *cancel; /* (nullable): is cancelled when the writes are released */
    SyncBegin begin;
    /* Its place among the volumes, or -1. QEMU writes it in its main loop, also within the `cont`
     * after a migration, and the copy reads its file instead of asking QEMU. */
    int efi_disk;
    /** throttle: (nullable): may delay a write of the guest. From one thread for each disk. */
    void (*throttle)(uint64_t bytes, gpointer data);
    gpointer throttle_data;
} SyncRelayOptions;

/** sync_relay_new: what @options point to, except the socket, must outlive the relay. */
SyncRelay *sync_relay_new(const SyncRelayOptions *options, GError **error);

/** sync_relay_connect: writes go to @stream (borrowed) from now on. Returns: (transfer full): the
 *  stream for the background copy, up to its FINISH */
ReplicationStream *sync_relay_connect(SyncRelay *relay, ReplicationStream *stream);

/** sync_relay_caught_up: the target has answered the FINISH. */
void sync_relay_caught_up(SyncRelay *relay);

/** sync_relay_leave: the first @reason counts. @is_fault: the job has failed */
void sync_relay_leave(SyncRelay *relay, const char *reason, bool is_fault);

/** sync_relay_wait: Returns: whether the writes are released, after at most @timeout_ms */
bool sync_relay_wait(SyncRelay *relay, int timeout_ms);

/** sync_relay_mark: tells the target that it has all writes completed until now.
 *  @generation: (nullable): the name of that state. Returns: whether the target has received it */
bool sync_relay_mark(SyncRelay *relay, const char *generation, uint32_t tick);

/** sync_relay_send: a write to a volume without a mirror. Returns: whether the target has it */
bool sync_relay_send(SyncRelay *relay, const ReplicationMessage *head, const void *payload);

/** sync_relay_ask: (transfer full): the target's answer to a TWIN, or to a FINISH. After that one
 *  the target takes no more writes, and the next write makes the relay leave. */
JsonObject *sync_relay_ask(SyncRelay *relay, ReplicationKind kind, JsonObject *request,
                           GError **error);

/* Once in sync: the ranges that the guest writes between these two calls. They can be nested. */
void sync_relay_begin_ranges(SyncRelay *relay);
GArray *sync_relay_ranges(SyncRelay *relay, uint32_t volume); /* (transfer full) */
void sync_relay_end_ranges(SyncRelay *relay);

void sync_relay_set_timeout(SyncRelay *relay, int64_t timeout_ms);
void sync_relay_set_hold(SyncRelay *relay, int64_t hold_ms); /* at first, the timeout */

typedef struct {
    bool in_sync; /* the record was committed, and the relay is not leaving */
    bool holds;
    bool waits;         /* for the target, with a write or a request */
    bool has_given_up;  /* it has stopped holding before the record was committed */
    uint64_t blocks;    /* written so far; at least as many as a dirty bitmap counts */
    const char *reason; /* (nullable): why it leaves; valid as long as the relay */
    bool is_fault;
    bool has_timed_out; /* the target has not responded */
} SyncRelayStatus;
SyncRelayStatus sync_relay_status(SyncRelay *relay);

/** sync_relay_free: after sync_relay_wait() has returned true. */
void sync_relay_free(SyncRelay *relay);
