#include "replication/sync/sync_relay_priv.h"
#include <errno.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>
#include "guest/confine/confinement.h"
#include "replication/sync/sync_nbd.h"
#include "sys/clock.h"

enum {
    BACKLOG = 64,
    /* Of the guest's writes during the copy. Beyond it they wait, and the copy gets a quarter. */
    QUEUE_BYTES = 16 * 1024 * 1024,
    MIGRATION_QUEUE_BYTES = 2 * 1024 * 1024, /* there the guest is meant to be slowed */
    COPY_SHARE = 3,
    HEAD_BYTES = 64, /* what a message counts for without its payload */
    KEEP_ALIVE_MS = 5000,
    ANSWER_MS = 60000,
    NOTED_RANGES_MAX = 32768, /* a write may have to move twice as many in memory */
};

/* A message that has not been sent yet. */
typedef struct {
    ReplicationMessage head;
    bool of_copy;
    char payload[];
} Queued;

typedef struct {
    SyncRelay *relay;
    int fd;
    GThread *thread;
} Connection;

void
relay_wait_for_change(SyncRelay *relay, int timeout_ms)
{
    g_cond_wait_until(&relay->changed, &relay->mutex,
                      g_get_monotonic_time() + timeout_ms * G_TIME_SPAN_MILLISECOND);
}

void
relay_set_reason(SyncRelay *relay, const char *reason, bool is_fault)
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

    relay_set_reason(relay, reason, is_fault);
}

/* ------------------------------------------------------------------ the queue */

static uint64_t
weight_of(const ReplicationMessage *head)
{
    bool has_payload = head->kind != REPLICATION_ZERO && head->kind != REPLICATION_HASH;

    return HEAD_BYTES + (has_payload ? head->length : 0);
}

static bool
can_send(const SyncRelay *relay)
{
    return relay->stream != NULL && !relay->broken && !relay->is_handed_over
           && sync_source_forwards(&relay->source);
}

static void
enqueue(SyncRelay *relay, const ReplicationMessage *head, const void *payload, bool of_copy)
{
    size_t length = weight_of(head) - HEAD_BYTES;
    Queued *queued = g_malloc(sizeof *queued + length);

    *queued = (Queued){ *head, of_copy };
    if (length > 0) {
        memcpy(queued->payload, payload, length);
    }
    *(of_copy ? &relay->copy_bytes : &relay->guest_bytes) += weight_of(head);
    g_queue_push_tail(&relay->queue, queued);
    g_cond_broadcast(&relay->moved);
}

/* Gives up the mutex meanwhile. The reader or the copy reports a broken stream, with the target's
 * own reason if there is one. */
static void
transmit(SyncRelay *relay, const ReplicationMessage *head, const void *payload)
{
    relay->sending = true;
    g_mutex_unlock(&relay->mutex);
    bool sent = replication_send(relay->stream, head->kind, head->volume, head->offset,
                                 head->length, weight_of(head) > HEAD_BYTES ? payload : NULL, NULL);
    g_mutex_lock(&relay->mutex);
    relay->sending = false;
    relay->broken = relay->broken || !sent;
    relay->sent_ms = q_clock_mono_ms();
    if (relay->source.phase <= SYNC_FINISHING && head->kind != REPLICATION_MARK) {
        relay->progress_ms = relay->sent_ms;
    }
}

/* ------------------------------------------------------------------ writes */

static GArray *
written_of(SyncRelay *relay, uint32_t volume)
{
    GArray *ranges = g_hash_table_lookup(relay->written, GUINT_TO_POINTER(volume));

    if (ranges == NULL) {
        ranges = q_ranges_new();
        g_hash_table_insert(relay->written, GUINT_TO_POINTER(volume), ranges);
    }
    return ranges;
}

static void
note_write(SyncRelay *relay, const ReplicationMessage *write)
{
    uint64_t start = write->offset, end = start + write->length;
    bool is_read = (int)write->volume == relay->options.efi_disk
                   || (write->volume == relay->read_volume && start < relay->read.end
                       && end > relay->read.start);

    relay->blocks += (write->length / REPLICATION_BLOCK_BYTES) + 1;
    if (relay->notes_all > 0) {
        GArray *ranges = written_of(relay, write->volume);

        q_ranges_add(ranges, start, end);
        if (ranges->len > 2 * NOTED_RANGES_MAX) {
            q_ranges_coarsen(ranges, REPLICATION_BLOCK_BYTES, NOTED_RANGES_MAX);
        }
    } else if (is_read && relay->source.phase == SYNC_COPYING) {
        q_ranges_add(written_of(relay, write->volume), start, end);
    }
}

void
relay_complete_writes(SyncRelay *relay)
{
    SyncSource unheld = relay->source;

    unheld.holds = relay->options.begin == SYNC_BEGIN_INHERITED;
    for (GList *link = relay->pending.head, *next; link != NULL; link = next) {
        const Pending *pending = link->data;

        next = link->next;
        if (!sync_source_may_complete(pending->is_urgent ? &unheld : &relay->source,
                                      pending->number)) {
            next = relay->source.holds ? next : NULL;
            continue;
        }
        if (pending->fd >= 0) {
            sync_nbd_complete(pending->fd, pending->cookie);
        } else {
            g_cond_broadcast(&relay->changed);
        }
        g_free(link->data);
        g_queue_delete_link(&relay->pending, link);
    }
}

/* With the mutex. Returns: the message's number */
static uint64_t
forward(SyncRelay *relay, const ReplicationMessage *message, const void *payload, Pending pending)
{
    bool forwards =
        sync_source_forwards(&relay->source) && !relay->broken && !relay->is_handed_over;

    pending.number = sync_source_send(&relay->source);
    pending.since_ms = q_clock_mono_ms();
    g_queue_push_tail(&relay->pending, g_memdup2(&pending, sizeof pending));
    relay_complete_writes(relay);
    if (pending.number != 0 && can_send(relay) && !relay->sending && relay->queue.length == 0) {
        transmit(relay, message, payload); /* which saves a copy, and a switch of threads */
        if (relay->queue.length > 0) {
            g_cond_broadcast(&relay->moved);
        }
    } else if (forwards) {
        enqueue(relay, message, payload, false);
    }
    return pending.number;
}

static void
forward_write(SyncRelay *relay, const ReplicationMessage *write, const void *payload,
              Pending pending)
{
    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&relay->mutex);
    uint64_t room_bytes = relay->options.record != NULL ? QUEUE_BYTES : MIGRATION_QUEUE_BYTES;

    while (relay->guest_bytes >= room_bytes && !relay->released && !relay->broken) {
        relay->full_since_ms = relay->full_since_ms != 0 ? relay->full_since_ms : q_clock_mono_ms();
        g_cond_wait(&relay->moved, &relay->mutex);
    }
    relay->full_since_ms = 0;
    if (relay->is_handed_over) {
        relay_set_reason(relay, "the migration was aborted", false);
    }
    note_write(relay, write);
    pending.is_urgent = (int)write->volume == relay->options.efi_disk;
    forward(relay, write, payload, pending);
}

static uint64_t
forward_mark(SyncRelay *relay, const char *generation, uint32_t tick)
{
    ReplicationMessage message = { .kind = REPLICATION_MARK,
                                   .volume = tick,
                                   .offset = (uint64_t)q_clock_wall_s(),
                                   .length = generation != NULL ? strlen(generation) : 0 };

    return forward(relay, &message, generation, (Pending){ .fd = -1 });
}

static gpointer
send_queue(gpointer data)
{
    SyncRelay *relay = data;
    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&relay->mutex);

    while (!relay->released && !relay->broken) {
        bool is_free = !relay->sending && sync_source_forwards(&relay->source);
        g_autofree Queued *first = is_free ? g_queue_pop_head(&relay->queue) : NULL;

        if (first != NULL) {
            transmit(relay, &first->head, first->payload);
            *(first->of_copy ? &relay->copy_bytes : &relay->guest_bytes) -= weight_of(&first->head);
            g_cond_broadcast(&relay->moved);
        } else if (!is_free || !can_send(relay)
                   || q_clock_mono_ms() - relay->sent_ms < KEEP_ALIVE_MS) {
            g_cond_wait_until(&relay->moved, &relay->mutex,
                              g_get_monotonic_time() + G_TIME_SPAN_SECOND);
        } else if (relay->source.phase == SYNC_COPYING) {
            transmit(relay, &(ReplicationMessage){ .kind = REPLICATION_ZERO }, NULL);
        } else {
            forward_mark(relay, NULL, 0);
        }
    }
    g_cond_broadcast(&relay->moved);
    return NULL;
}

static gpointer
serve_mirror(gpointer data)
{
    const Connection *connection = data;
    const SyncRelayOptions *options = &connection->relay->options;
    g_autofree uint8_t *buffer = g_malloc(REPLICATION_PAYLOAD_MAX);
    uint32_t volume = 0;
    SyncNbdWrite write;
    bool is_open = sync_nbd_handshake(connection->fd, &volume);

    while (is_open && sync_nbd_receive(connection->fd, &write, buffer)) {
        ReplicationMessage message = { .kind = write.is_zero ? REPLICATION_ZERO : REPLICATION_DATA,
                                       .volume = volume,
                                       .offset = write.offset,
                                       .length = write.length };

        if (options->throttle != NULL) {
            options->throttle(weight_of(&message), options->throttle_data);
        }
        forward_write(connection->relay, &message, buffer,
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

    for (JsonObject *answer = NULL;
         error == NULL && replication_acknowledgement(relay->stream, &number, &answer, &error);) {
        g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&relay->mutex);

        relay->progress_ms = q_clock_mono_ms();
        if (answer != NULL) {
            g_clear_pointer(&relay->answer, json_object_unref);
            relay->answer = g_steal_pointer(&answer);
            relay->unanswered -= relay->unanswered > 0;
            g_cond_broadcast(&relay->changed);
        }
        if (relay->is_handed_over && relay->unanswered == 0) {
            return NULL;
        }
        if (!sync_source_acknowledge(&relay->source, number)) {
            q_set_error(&error, Q_ERROR_INVALID, "it has acknowledged a write that was not sent");
        }
        relay_complete_writes(relay);
    }
    g_autofree char *reason =
        g_strdup_printf("node '%s': %s", relay->options.target, error->message);
    sync_relay_leave(relay, reason, true);
    return NULL;
}

/* ------------------------------------------------------------------ the background copy */

static void
begin_read(uint32_t volume, uint64_t offset, uint64_t end, gpointer data)
{
    SyncRelay *relay = data;
    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&relay->mutex);

    /* What QEMU has completed may not be in its image file yet. */
    if ((int)volume != relay->options.efi_disk) {
        g_array_set_size(written_of(relay, volume), 0);
    }
    relay->read_volume = volume;
    relay->read = (QRange){ offset, end };
}

static void
enqueue_blocks(SyncRelay *relay, const ReplicationMessage *head, const char *payload)
{
    g_autoptr(GArray) parts =
        sync_copy_parts(head->offset, head->length, written_of(relay, head->volume));

    g_assert(head->volume == relay->read_volume && head->offset >= relay->read.start
             && head->offset + head->length <= relay->read.end);
    for (guint i = 0; i < parts->len; i++) {
        const QRange *part = &g_array_index(parts, QRange, i);
        ReplicationMessage message = { head->kind, head->volume, part->start,
                                       part->end - part->start };

        enqueue(relay, &message, payload != NULL ? payload + (part->start - head->offset) : NULL,
                true);
    }
}

static bool
send_copy(const ReplicationMessage *head, const void *payload, gpointer data)
{
    SyncRelay *relay = data;
    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&relay->mutex);

    while (can_send(relay) && relay->copy_bytes > relay->guest_bytes / COPY_SHARE) {
        g_cond_wait(&relay->moved, &relay->mutex);
    }
    if (!can_send(relay)) {
        return false;
    }
    if ((head->kind == REPLICATION_DATA || head->kind == REPLICATION_ZERO) && head->length > 0) {
        enqueue_blocks(relay, head, payload);
    } else {
        enqueue(relay, head, payload, true);
    }
    if (head->kind == REPLICATION_FINISH) {
        sync_source_copied(&relay->source);
    }
    return true;
}

/* ------------------------------------------------------------------ the session's calls */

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
    int listener = listen_at(options->socket, error);

    if (listener < 0) {
        return NULL;
    }
    if (!confinement_share_socket(options->vmid, options->socket, error)) {
        close(listener);
        return NULL;
    }
    SyncRelay *relay = g_new0(SyncRelay, 1);
    relay->options = *options;
    relay->options.socket = relay->socket = g_strdup(options->socket);
    relay->listener = listener;
    relay->connections = g_ptr_array_new_with_free_func(connection_free);
    relay->source = sync_source_new(options->begin);
    relay->hold_ms = options->timeout_ms;
    relay->written = g_hash_table_new_full(NULL, NULL, NULL, (GDestroyNotify)g_array_unref);
    g_mutex_init(&relay->mutex);
    g_cond_init(&relay->changed);
    g_cond_init(&relay->moved);
    if (options->begin == SYNC_BEGIN_INHERITED) {
        relay_set_reason(relay, "the replication process on the source was killed", true);
    }
    relay->acceptor = g_thread_new("accept", accept_mirrors, relay);
    relay->guard = g_thread_new("guard", relay_guard, relay);
    return relay;
}

ReplicationStream *
sync_relay_connect(SyncRelay *relay, ReplicationStream *stream)
{
    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&relay->mutex);
    ReplicationStream *copy =
        replication_stream_divert(stream, (ReplicationSink){ begin_read, send_copy, relay });

    relay->stream = stream;
    relay->sent_ms = q_clock_mono_ms();
    relay->sender = g_thread_new("send", send_queue, relay);
    return copy;
}

void
sync_relay_caught_up(SyncRelay *relay)
{
    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&relay->mutex);

    relay->reader = g_thread_new("acknowledge", read_acknowledgements, relay);
    sync_source_caught_up(&relay->source);
    g_cond_broadcast(&relay->changed);
}

static bool
is_acknowledged(SyncRelay *relay, uint64_t number, bool waits)
{
    while (waits && relay->source.acknowledged < number && !relay->released) {
        g_cond_wait(&relay->changed, &relay->mutex);
    }
    return number != 0 && relay->source.acknowledged >= number;
}

bool
sync_relay_send(SyncRelay *relay, const ReplicationMessage *head, const void *payload)
{
    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&relay->mutex);

    return is_acknowledged(relay, forward(relay, head, payload, (Pending){ .fd = -1 }), true);
}

bool
sync_relay_mark(SyncRelay *relay, const char *generation, uint32_t tick)
{
    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&relay->mutex);

    return is_acknowledged(relay, forward_mark(relay, generation, tick), generation != NULL);
}

JsonObject *
sync_relay_ask(SyncRelay *relay, ReplicationKind kind, JsonObject *request, GError **error)
{
    g_autofree char *text = q_json_object_text(request, Q_JSON_COMPACT);
    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&relay->mutex);
    int64_t end_ms = q_clock_mono_ms() + ANSWER_MS;
    const char *target = relay->options.target;
    ReplicationMessage message = { .kind = kind, .length = strlen(text) };

    relay->unanswered++;
    if (kind == REPLICATION_FINISH) {
        Pending pending = { sync_source_send(&relay->source), q_clock_mono_ms(), -1 };

        g_queue_push_tail(&relay->pending, g_memdup2(&pending, sizeof pending));
        enqueue(relay, &message, text, false);
        relay->is_handed_over = true;
    } else {
        forward(relay, &message, text, (Pending){ .fd = -1 });
    }
    while (relay->unanswered > 0 && !relay->released && q_clock_mono_ms() < end_ms) {
        relay_wait_for_change(relay, RELAY_TICK_MS);
    }
    if (relay->unanswered > 0 && relay->reason != NULL) {
        q_set_error(error, Q_ERROR_IO, "%s", relay->reason);
        return NULL;
    }
    const char *failure =
        relay->unanswered > 0 ? "it does not respond" : q_json_string(relay->answer, "error", NULL);
    if (failure != NULL) {
        q_set_error(error, Q_ERROR_IO, "node '%s': %s", target, failure);
        return NULL;
    }
    return g_steal_pointer(&relay->answer);
}

void
sync_relay_begin_ranges(SyncRelay *relay)
{
    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&relay->mutex);

    if (relay->notes_all++ == 0) {
        g_hash_table_remove_all(relay->written);
    }
}

GArray *
sync_relay_ranges(SyncRelay *relay, uint32_t volume)
{
    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&relay->mutex);

    return g_array_copy(written_of(relay, volume));
}

void
sync_relay_end_ranges(SyncRelay *relay)
{
    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&relay->mutex);

    relay->notes_all--;
}

void
sync_relay_set_hold(SyncRelay *relay, int64_t hold_ms)
{
    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&relay->mutex);

    relay->hold_ms = hold_ms;
}

bool
sync_relay_wait(SyncRelay *relay, int timeout_ms)
{
    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&relay->mutex);

    if (!relay->released) {
        relay_wait_for_change(relay, timeout_ms);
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
                              .holds = relay->source.holds && !relay->released,
                              .waits = relay->pending.length > 0,
                              .has_given_up = relay->has_given_up,
                              .blocks = relay->blocks,
                              .reason = relay->reason,
                              .has_timed_out = relay->has_timed_out,
                              .is_fault = relay->is_fault };
}

void
sync_relay_free(SyncRelay *relay)
{
    g_thread_join(relay->guard);
    shutdown(relay->listener, SHUT_RDWR);
    g_thread_join(relay->acceptor);
    g_ptr_array_unref(relay->connections);
    if (relay->sender != NULL) {
        g_thread_join(relay->sender);
    }
    if (relay->reader != NULL) {
        g_thread_join(relay->reader);
    }
    unlink(relay->socket);
    g_free(relay->socket);
    close(relay->listener);
    g_queue_clear_full(&relay->queue, g_free);
    g_hash_table_unref(relay->written);
    g_clear_pointer(&relay->answer, json_object_unref);
    g_cond_clear(&relay->moved);
    g_mutex_clear(&relay->mutex);
    g_cond_clear(&relay->changed);
    g_free(relay->reason);
    g_free(relay);
}
