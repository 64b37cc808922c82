#include "replication/sync_relay.h"
#include <errno.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>
#include "replication/sync_nbd.h"
#include "replication/sync_record.h"
#include "sys/clock.h"
#include "sys/log.h"
#include "sys/process.h"

enum { TICK_MS = 100, BACKLOG = 64 };

/* A message that the target has not acknowledged. */
typedef struct {
    uint64_t number;
    int64_t since_ms;
    int fd; /* of the mirror that waits for it; -1: none */
    uint64_t cookie;
} Pending;

typedef struct {
    SyncRelay *relay;
    int fd;
    GThread *thread;
} Connection;

struct SyncRelay {
    SyncRelayOptions options;
    int listener;
    GThread *acceptor, *guard, *reader;
    GPtrArray *connections; /* of the acceptor */
    int64_t began_ms;

    GMutex sending; /* keeps messages in the order of their numbers; taken before the mutex */
    GMutex mutex;   /* for all below */
    GCond changed;  /* not signalled for each write */
    SyncSource source;
    ReplicationStream *stream;
    GQueue pending;
    uint64_t blocks;
    bool committed, released;
    char *reason;
    bool is_fault;
};

static void
wait_for_change(SyncRelay *relay, int timeout_ms)
{
    g_cond_wait_until(&relay->changed, &relay->mutex,
                      g_get_monotonic_time() + timeout_ms * G_TIME_SPAN_MILLISECOND);
}

static void
set_reason(SyncRelay *relay, const char *reason, bool is_fault)
{
    if (relay->reason == NULL && !relay->released) {
        relay->reason = g_utf8_make_valid(reason, -1);
        relay->is_fault = is_fault;
        g_cond_broadcast(&relay->changed);
    }
}

void
sync_relay_leave(SyncRelay *relay, const char *reason, bool is_fault)
{
    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&relay->mutex);

    set_reason(relay, reason, is_fault);
}

/* ------------------------------------------------------------------ writes */

static void
complete_writes(SyncRelay *relay)
{
    for (const Pending *first; (first = g_queue_peek_head(&relay->pending)) != NULL
                               && sync_source_may_complete(&relay->source, first->number);) {
        if (first->fd >= 0) {
            sync_nbd_complete(first->fd, first->cookie);
        } else {
            g_cond_broadcast(&relay->changed);
        }
        g_free(g_queue_pop_head(&relay->pending));
    }
}

/* Returns: the message's number; 0: it was not sent. The reader reports a broken stream, with the
 * target's own reason if there is one. */
static uint64_t
forward(SyncRelay *relay, const ReplicationMessage *message, const void *payload, Pending pending)
{
    g_autoptr(GMutexLocker) sending = g_mutex_locker_new(&relay->sending);

    g_mutex_lock(&relay->mutex);
    while (relay->source.phase == SYNC_COPYING) {
        g_cond_wait(&relay->changed, &relay->mutex);
    }
    pending.number = relay->stream != NULL ? sync_source_send(&relay->source) : 0;
    pending.since_ms = q_clock_mono_ms();
    relay->blocks += pending.fd >= 0 ? message->length / REPLICATION_BLOCK_BYTES + 1 : 0;
    g_queue_push_tail(&relay->pending, g_memdup2(&pending, sizeof pending));
    complete_writes(relay);
    g_mutex_unlock(&relay->mutex);
    if (pending.number != 0) {
        replication_send(relay->stream, message->kind, message->volume, message->offset,
                         message->length, payload, NULL);
    }
    return pending.number;
}

static gpointer
serve_mirror(gpointer data)
{
    const Connection *connection = data;
    g_autofree uint8_t *buffer = g_malloc(REPLICATION_PAYLOAD_MAX);
    uint32_t volume = 0;
    SyncNbdWrite write;
    bool is_open = sync_nbd_handshake(connection->fd, &volume);

    while (is_open && sync_nbd_receive(connection->fd, &write, buffer)) {
        ReplicationMessage message = { .kind = write.is_zero ? REPLICATION_ZERO : REPLICATION_DATA,
                                       .volume = volume,
                                       .offset = write.offset,
                                       .length = write.length };

        forward(connection->relay, &message, write.is_zero ? NULL : buffer,
                (Pending){ .fd = connection->fd, .cookie = write.cookie });
    }
    shutdown(connection->fd, SHUT_RDWR); /* pending writes still have its number */
    return NULL;
}

static gpointer
accept_mirrors(gpointer data)
{
    SyncRelay *relay = data;

    for (;;) {
        int fd = accept4(relay->listener, NULL, NULL, SOCK_CLOEXEC);

        if (fd < 0 && errno != EINTR && errno != ECONNABORTED) {
            return NULL;
        }
        if (fd >= 0) {
            Connection *connection = g_new(Connection, 1);

            *connection = (Connection){ .relay = relay, .fd = fd };
            connection->thread = g_thread_new("mirror", serve_mirror, connection);
            g_ptr_array_add(relay->connections, connection);
        }
    }
}

static gpointer
read_acknowledgements(gpointer data)
{
    SyncRelay *relay = data;
    g_autoptr(GError) error = NULL;
    uint64_t number = 0;

    while (error == NULL && replication_acknowledgement(relay->stream, &number, &error)) {
        g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&relay->mutex);

        if (!sync_source_acknowledge(&relay->source, number)) {
            q_set_error(&error, Q_ERROR_INVALID, "it has acknowledged a write that was not sent");
        }
        complete_writes(relay);
    }
    g_autofree char *reason =
        g_strdup_printf("node '%s': %s", relay->options.record->target, error->message);
    sync_relay_leave(relay, reason, true);
    return NULL;
}

bool
sync_relay_mark(SyncRelay *relay, const char *generation, uint32_t tick)
{
    ReplicationMessage message = { .kind = REPLICATION_MARK,
                                   .volume = tick,
                                   .offset = (uint64_t)q_clock_wall_s(),
                                   .length = generation != NULL ? strlen(generation) : 0 };
    uint64_t number = forward(relay, &message, generation, (Pending){ .fd = -1 });
    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&relay->mutex);

    while (generation != NULL && relay->source.acknowledged < number && !relay->released) {
        g_cond_wait(&relay->changed, &relay->mutex);
    }
    return number != 0 && relay->source.acknowledged >= number;
}

/* ------------------------------------------------------------------ the record */

static SyncView
view_of(SyncRelay *relay)
{
    const Pending *oldest = g_queue_peek_head(&relay->pending);
    const GuestProcess *qemu = &relay->options.qemu;
    bool copying = relay->source.phase == SYNC_COPYING;
    int64_t now_ms = q_clock_mono_ms();
    SyncView view = {
        .waited_ms = now_ms
                     - (copying          ? relay->began_ms
                        : oldest != NULL ? oldest->since_ms
                                         : now_ms),
        .timeout_ms = relay->options.timeout_ms,
        .must_leave = relay->reason != NULL,
        .vm_exited = !q_process_alive(qemu->pid, qemu->start_ticks),
    };

    if (view.waited_ms >= view.timeout_ms && !view.vm_exited) {
        g_autofree char *reason =
            g_strdup_printf(copying ? "the last changes did not reach node '%s' within %d s"
                                    : "node '%s' did not respond within %d s",
                            relay->options.record->target, (int)(view.timeout_ms / 1000));
        set_reason(relay, reason, true);
    }
    return view;
}

static void
commit_in_sync(SyncRelay *relay)
{
    const SyncRelayOptions *options = &relay->options;
    g_autoptr(GError) error = NULL;

    g_mutex_unlock(&relay->mutex);
    g_autoptr(CfsClient) cfs = cfs_client_connect("quorate-sync", &error);
    bool done = cfs != NULL
                && sync_record_begin(cfs, options->vmid, options->record, options->version, &error);
    g_mutex_lock(&relay->mutex);
    relay->committed = done;
    if (!done) {
        q_prefix_error(&error, "cannot record that the replica is in sync: ");
        set_reason(relay, error->message, true);
    }
    g_cond_broadcast(&relay->changed);
}

/* @warned: (inout) */
static void
commit_alone(SyncRelay *relay, bool *warned)
{
    const SyncRelayOptions *options = &relay->options;
    g_autoptr(GError) error = NULL;

    g_mutex_unlock(&relay->mutex); /* the reason does not change once it is set */
    g_autoptr(CfsClient) cfs = cfs_client_connect("quorate-sync", &error);
    bool done =
        cfs != NULL
        && sync_record_withdraw(cfs, options->vmid, options->record, relay->reason, NULL, &error);
    if (!done && !*warned) {
        q_warn("VM %u: writes that the replica lacks wait until the cluster has recorded that it "
               "is out of sync: %s",
               options->vmid, error->message);
        *warned = true;
    }
    g_mutex_lock(&relay->mutex);
    if (done) {
        sync_source_left(&relay->source);
    } else {
        wait_for_change(relay, TICK_MS);
    }
}

static gpointer
guard(gpointer data)
{
    SyncRelay *relay = data;
    bool warned = false;

    g_mutex_lock(&relay->mutex);
    while (!relay->released) {
        SyncView view = view_of(relay);

        switch (sync_source_next(&relay->source, &view)) {
        case SYNC_WAIT:
            wait_for_change(relay, TICK_MS);
            break;
        case SYNC_COMMIT_IN_SYNC:
            commit_in_sync(relay);
            break;
        case SYNC_COMMIT_ALONE:
            commit_alone(relay, &warned);
            break;
        case SYNC_RELEASE:
            complete_writes(relay);
            relay->released = true;
            break;
        }
    }
    g_cond_broadcast(&relay->changed);
    g_mutex_unlock(&relay->mutex);
    g_cancellable_cancel(relay->options.cancel);
    return NULL;
}

/* ------------------------------------------------------------------ the session's calls */

char *
sync_relay_socket(uint32_t vmid)
{
    return guest_sync_path(vmid, ".sock");
}

static int
listen_at(const char *path, GError **error)
{
    struct sockaddr_un address = { .sun_family = AF_UNIX };
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);

    g_strlcpy(address.sun_path, path, sizeof address.sun_path);
    unlink(path);
    if (fd >= 0 && bind(fd, (struct sockaddr *)&address, sizeof address) == 0
        && listen(fd, BACKLOG) == 0) {
        return fd;
    }
    q_set_error_errno(error, errno, "cannot listen at '%s'", path);
    if (fd >= 0) {
        close(fd);
    }
    return -1;
}

static void
connection_free(gpointer data)
{
    Connection *connection = data;

    shutdown(connection->fd, SHUT_RDWR);
    g_thread_join(connection->thread);
    close(connection->fd);
    g_free(connection);
}

SyncRelay *
sync_relay_new(const SyncRelayOptions *options, GError **error)
{
    g_autofree char *path = sync_relay_socket(options->vmid);
    int listener = listen_at(path, error);

    if (listener < 0) {
        return NULL;
    }
    SyncRelay *relay = g_new0(SyncRelay, 1);
    relay->options = *options;
    relay->listener = listener;
    relay->connections = g_ptr_array_new_with_free_func(connection_free);
    relay->began_ms = q_clock_mono_ms();
    relay->source = sync_source_new(options->inherited);
    g_mutex_init(&relay->sending);
    g_mutex_init(&relay->mutex);
    g_cond_init(&relay->changed);
    if (options->inherited) {
        set_reason(relay, "the replication process on the source was killed", true);
    }
    relay->acceptor = g_thread_new("accept", accept_mirrors, relay);
    relay->guard = g_thread_new("guard", guard, relay);
    return relay;
}

void
sync_relay_caught_up(SyncRelay *relay, ReplicationStream *stream)
{
    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&relay->mutex);

    relay->stream = stream;
    relay->reader = g_thread_new("acknowledge", read_acknowledgements, relay);
    sync_source_caught_up(&relay->source);
    g_cond_broadcast(&relay->changed);
}

bool
sync_relay_wait(SyncRelay *relay, int timeout_ms)
{
    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&relay->mutex);

    if (!relay->released) {
        wait_for_change(relay, timeout_ms);
    }
    return relay->released;
}

void
sync_relay_set_timeout(SyncRelay *relay, int64_t timeout_ms)
{
    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&relay->mutex);

    relay->options.timeout_ms = timeout_ms;
}

SyncRelayStatus
sync_relay_status(SyncRelay *relay)
{
    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&relay->mutex);

    return (SyncRelayStatus){ .in_sync = relay->committed && relay->source.phase == SYNC_IN_SYNC,
                              .blocks = relay->blocks,
                              .reason = relay->reason,
                              .is_fault = relay->is_fault };
}

void
sync_relay_free(SyncRelay *relay)
{
    g_autofree char *path = sync_relay_socket(relay->options.vmid);

    g_thread_join(relay->guard);
    shutdown(relay->listener, SHUT_RDWR);
    g_thread_join(relay->acceptor);
    g_ptr_array_unref(relay->connections);
    if (relay->reader != NULL) {
        g_thread_join(relay->reader);
    }
    unlink(path);
    close(relay->listener);
    g_mutex_clear(&relay->sending);
    g_mutex_clear(&relay->mutex);
    g_cond_clear(&relay->changed);
    g_free(relay->reason);
    g_free(relay);
}
