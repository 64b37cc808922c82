#pragma once
#include "guest/qemu/process.h"
#include "replication/sync/sync_copy.h"
#include "storage/storage.h"

/* A synchronous session: sync_session.c gets it in sync, and sync_steady.c keeps it there. */

enum { SYNC_CHECK_MS = 1000 };

typedef struct {
    ReplicationRun run;
    uint32_t vmid;
    GuestProcess qemu;
    SyncRecord *record; /* as it is committed once the replica is in sync */
    uint64_t version;   /* of the committed record, which says that it is not */
    int fail_count;     /* before this session */
    int control;        /* the socket for guest_sync_ask(), or -1 */

    _Atomic uint64_t rate_bytes_s;
    GCancellable *cancel;
    SyncCopy *copy;
    SyncRelay *relay;
    GPtrArray *disks; /* LiveDisk: mirrored */
} SyncSession;

void sync_session_log(const SyncSession *session, const char *text);

/** sync_session_has_volumes: whether the VM's replicated volumes are still those of the copy. */
bool sync_session_has_volumes(const SyncSession *session, StorageSet *set, const GuestFile *file);

/** sync_session_needs_repair: a verification has found damage, which only a run repairs. */
bool sync_session_needs_repair(const SyncSession *session, CfsClient *cfs);

void sync_steady_run(SyncSession *session); /* until the relay has released the writes */

/* Called often during long work, which stops if it returns false. */
typedef struct {
    bool (*func)(gpointer data);
    gpointer data;
} SyncTick;

/** sync_memory_send: adds the volume "memory" of @request, with data up to "length", to the
 * replica. After an error the session must leave sync. */
bool sync_memory_send(SyncSession *session, CfsClient *cfs, JsonObject *request, SyncTick tick,
                      GError **error);

/* sync_control.c: the session's end of guest_sync_ask() */
bool sync_control_listen(SyncSession *session, GError **error);
void sync_control_close(SyncSession *session); /* fine if it does not listen */
/** sync_control_wait: (transfer full) (nullable): a request. @client: (out): for its answer */
JsonObject *sync_control_wait(const SyncSession *session, int timeout_ms, int *client);
bool sync_control_has_hung_up(int client);
/** sync_control_answer: @client: (inout): is -1 afterwards, and ignored if it is.
 *  @error: (nullable) */
void sync_control_answer(int *client, const GError *error);
