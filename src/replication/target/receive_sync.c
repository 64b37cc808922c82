#include <string.h>
#include "block/image_seal.h"
#include "replication/replica/inspect.h"
#include "replication/replica/labels.h"
#include "replication/replica/points.h"
#include "replication/target/receive_priv.h"
#include "replication/target/receive_write.h"
#include "replication/replica/twins.h"
#include "storage/zfs/zfs_cache.h"
#include "sys/clock.h"
#include "sys/log.h"

/*
 * The target of a synchronous session, and of a live migration's mirror. It writes to the replica
 * in place, and acknowledges a write only when that is durable (Y5). Unacknowledged writes are in
 * flight for the guest, so any subset of them leaves a state that a power cut could have left.
 *
 * Whatever may take longer than a write can wait is left to a second thread: the record, labels and
 * snapshots. The source's TWIN asks for a "step", and is answered when that is done:
 *
 *   store     the record has the generation of the last MARK
 *   take      the snapshot "name" of the volumes in "ids"
 *   confirm   those are the twins of "ids", outside of "uncertain"; all but "keep" are pruned
 *   memory-*  see receive_memory.c
 *
 * A second FINISH ends the session, and gives the replica the position of a migration's target.
 */

enum { BATCH_BYTES = 8 * 1024 * 1024, BATCH_MESSAGES = 256, BUSY_POLL_MS = 2 };

typedef struct {
    Receiver *receiver;
    ReplicaWriter *writer;
    uint64_t number;      /* of the last message */
    JsonObject *handover; /* the second FINISH */

    GThread *worker;
    GAsyncQueue *tasks;   /* Task */
    GAsyncQueue *answers; /* JsonObject */
    guint unanswered;
} Target;

typedef struct {
    Replica *record;     /* (nullable): a copy; the session changes the original */
    JsonObject *request; /* (nullable): a TWIN. With neither, the worker ends */
} Task;

/* ------------------------------------------------------------------ the second thread */

static bool
confirm_twin(Receiver *receiver, const Volume *volume, JsonObject *request, GError **error)
{
    g_autoptr(GArray) uncertain =
        q_ranges_get(q_json_object(request, "uncertain"), volume->volid, error);
    g_auto(GStrv) keep = g_strsplit(q_json_string(request, "keep", ""), " ", -1);
    const char *id = q_json_string(q_json_object(request, "ids"), volume->volid, "");

    if (uncertain == NULL
        || !twins_add(receiver->set, receiver->vmid, volume->volid,
                      q_json_string(request, "name", ""), id, uncertain, error)) {
        return false;
    }
    receive_prune_twins(receiver, volume, (const char *const *)keep);
    return true;
}

/* Of the first @count volumes. */
static void
remove_taken(const Receiver *receiver, JsonObject *request, guint count)
{
    for (guint i = 0; i < count; i++) {
        const char *volid = ((const Volume *)receiver->volumes->pdata[i])->volid;

        if (json_object_has_member(q_json_object(request, "ids"), volid)) {
            points_remove(receiver->set, volid, q_json_string(request, "name", ""));
        }
    }
}

static bool
take_step(Receiver *receiver, JsonObject *request, GError **error)
{
    JsonObject *ids = q_json_object(request, "ids");
    bool takes = strcmp(q_json_string(request, "step", ""), "take") == 0;

    for (guint i = 0; ids != NULL && i < receiver->volumes->len; i++) {
        const Volume *volume = receiver->volumes->pdata[i];

        if (json_object_has_member(ids, volume->volid)
            && !(takes ? receive_take_twin(receiver->set, volume,
                                           q_json_string(request, "name", ""), error)
                       : confirm_twin(receiver, volume, request, error))) {
            remove_taken(receiver, request, takes ? i : 0);
            return false;
        }
    }
    return true;
}

/* The first task has the record with which the session began. */
static gpointer
work(gpointer data)
{
    const Target *target = data;
    Receiver *receiver = target->receiver;
    g_autofree Task *first = g_async_queue_pop(target->tasks);

    if (!receive_mirrors_move(receiver)) {
        copy_labels_write(first->record, receiver->set, first->record->now.volumes, NULL);
        receive_end_resync(receiver, NULL);
    }
    replica_record_free(first->record);
    receive_drop_equal_aside(receiver);
    for (;;) {
        g_autofree Task *task = g_async_queue_pop(target->tasks);
        g_autoptr(Replica) record = task->record;
        g_autoptr(JsonObject) request = task->request;
        g_autoptr(GError) error = NULL;

        if (request == NULL) {
            return NULL;
        }
        JsonObject *answer = json_object_new();
        bool done = record != NULL
                        ? replica_write(record, &error)
                              && receive_memory_end_step(receiver, record, request, answer, &error)
                        : take_step(receiver, request, &error);
        q_json_set_optional(answer, "error", done ? NULL : error->message);
        g_async_queue_push(target->answers, answer);
    }
}

static void
add_task(Target *target, bool with_record, JsonObject *request)
{
    g_autofree char *text = with_record ? replica_text(target->receiver->replica) : NULL;
    Task task = { text != NULL ? replica_parse(text, NULL) : NULL, request };

    target->unanswered += request != NULL;
    g_async_queue_push(target->tasks, g_memdup2(&task, sizeof task));
}

/* ------------------------------------------------------------------ messages */

static bool
take_mark(Target *target, const ReplicationMessage *message, GError **error)
{
    Receiver *receiver = target->receiver;
    const char *generation = message->length > 0 ? g_bytes_get_data(message->payload, NULL) : NULL;

    if (!receive_check_images(receiver, error)
        || (generation != NULL && !replica_writer_flush(target->writer, error))) {
        return false;
    }
    receiver->replica->now.position.tick =
        MAX(receiver->replica->now.position.tick, message->volume);
    replica_advance(receiver->replica, generation, (int64_t)message->offset);
    return true;
}

static bool
take_request(Target *target, const ReplicationMessage *message, GError **error)
{
    g_autoptr(JsonObject) request = replication_payload_json(message, error);

    if (request == NULL || !replica_writer_flush(target->writer, error)) {
        return false;
    }
    if (message->kind == REPLICATION_FINISH) {
        target->handover = g_steal_pointer(&request);
        return true;
    }
    const char *step = q_json_string(request, "step", "");
    bool is_memory = g_str_has_prefix(step, "memory-"),
         stores = is_memory || strcmp(step, "store") == 0;
    if (is_memory && target->unanswered > 0) {
        return q_set_error(error, Q_ERROR_BUSY, "an earlier request has not completed");
    }
    if (is_memory && !receive_memory_begin_step(target->receiver, target->writer, request, error)) {
        return false;
    }
    add_task(target, stores, g_steal_pointer(&request));
    return true;
}

static bool
take_message(Target *target, const ReplicationMessage *message, GError **error)
{
    switch (message->kind) {
    case REPLICATION_DATA:
    case REPLICATION_ZERO:
        return replica_writer_write(target->writer, message, error);
    case REPLICATION_MARK:
        return take_mark(target, message, error);
    case REPLICATION_TWIN:
    case REPLICATION_FINISH:
        return take_request(target, message, error);
    default:
        return q_set_error(error, Q_ERROR_INVALID, "unexpected message from the source");
    }
}

/* A failover may follow the source's silence. What only this process has seen is lost then. */
static int
check_interval_ms(const Target *target, int64_t silent_ms)
{
    enum { CHECK_MS = 1000, FAILING_CHECK_MS = 25, FAILING_AFTER_MS = 6000 };

    if (target->unanswered > 0) {
        return BUSY_POLL_MS;
    }
    return silent_ms >= FAILING_AFTER_MS && receive_watches_unstamped(target->receiver)
               ? FAILING_CHECK_MS
               : CHECK_MS;
}

/* Sends the answers of the second thread meanwhile. */
static bool
wait_for_message(Target *target, GError **error)
{
    ReplicationStream *stream = target->receiver->stream;
    int64_t began_ms = q_clock_mono_ms();

    do {
        g_autoptr(JsonObject) answer =
            target->unanswered > 0 ? g_async_queue_try_pop(target->answers) : NULL;

        target->unanswered -= answer != NULL;
        if (answer != NULL && !replication_send_json(stream, REPLICATION_OK, answer, error)) {
            return false;
        }
        if (replication_stream_wait(stream,
                                    check_interval_ms(target, q_clock_mono_ms() - began_ms))) {
            return true;
        }
        /* If the source has failed, a failover kills this process without a last check. */
        if (target->unanswered == 0 && !receive_check_images(target->receiver, error)) {
            return false;
        }
    } while (q_clock_mono_ms() - began_ms < REPLICATION_SILENCE_S * (int64_t)1000);
    return q_set_error(error, Q_ERROR_TIMEOUT, "the source does not respond");
}

/* All writes that have arrived share one flush. */
static bool
take_batch(Target *target, GError **error)
{
    ReplicationStream *stream = target->receiver->stream;
    uint64_t bytes = 0, last = target->number + BATCH_MESSAGES;

    if (!wait_for_message(target, error)) {
        return false;
    }
    do {
        g_auto(ReplicationMessage) message = { 0 };

        if (!replication_receive(stream, &message, error)
            || !take_message(target, &message, error)) {
            return false;
        }
        bytes += message.length;
    } while (++target->number < last && bytes < BATCH_BYTES && target->handover == NULL
             && replication_stream_wait(stream, 0));
    return replica_writer_flush(target->writer, error)
           && replication_send(stream, REPLICATION_ACKNOWLEDGE, 0, target->number, 0, NULL, error);
}

/* ------------------------------------------------------------------ the session */

/* After a failure the record stays as after a crash. */
static bool
end_session(Receiver *receiver, JsonObject *handover, GError **error)
{
    Replica *replica = receiver->replica;
    bool synced = true;

    if (!receive_check_images(receiver, error)) {
        g_autoptr(GError) cause = NULL;

        if (!replica_write(replica, &cause)) {
            q_warn("VM %u: cannot record the replica's state: %s", replica->vmid, cause->message);
        }
        return false;
    }
    for (guint i = 0; i < receiver->volumes->len; i++) {
        Volume *volume = receiver->volumes->pdata[i];

        receive_volume_close(volume);
        synced = replication_image_seal(volume->path, synced ? error : NULL) && synced;
    }
    if (!synced) {
        return false;
    }
    if (handover != NULL) {
        replica_advance(replica, q_json_string(handover, "generation", ""),
                        q_json_int(handover, "time", 0));
        replica->now.position = data_position_parse(q_json_string(handover, "position", NULL));
    }
    replica_end_session(replica);
    replica_mark(replica, receiver->set);
    return replica_write(replica, error);
}

bool
receive_sync_serve(Receiver *receiver, GError **error)
{
    Target target = { .receiver = receiver,
                      .writer = g_steal_pointer(&receiver->writer),
                      .tasks = g_async_queue_new(),
                      .answers = g_async_queue_new_full((GDestroyNotify)json_object_unref) };
    g_autoptr(JsonObject) answer = json_object_new();
    g_autoptr(GError) cause = NULL;

    zfs_cache_enable(false);
    receive_stamp_images(receiver);
    /* It retries while we have the lock, and so marks the images soon if this process is killed. */
    inspection_request(receiver->vmid, false);
    replica_writer_lock(target.writer);
    add_task(&target, true, NULL);
    target.worker = g_thread_new("slow work", work, &target);
    while (target.handover == NULL && take_batch(&target, &cause)) {
    }
    add_task(&target, false, NULL);
    g_thread_join(target.worker);
    g_clear_pointer(&receiver->added, receive_volume_free);
    g_async_queue_unref(target.tasks);
    g_async_queue_unref(target.answers);
    replica_writer_free(target.writer);
    g_autoptr(JsonObject) handover = target.handover;
    if (cause != NULL) {
        end_session(receiver, NULL, NULL);
        /* The source ends a session by closing the stream. A migration has failed then. */
        return (cause->code == Q_ERROR_UNREACHABLE && !receive_mirrors_move(receiver))
               || q_propagate_error(error, &cause);
    }
    if (!end_session(receiver, handover, error) || !receive_check_unlocked(receiver, true, error)) {
        return false;
    }
    if (!receive_mirrors_move(receiver)) {
        receive_count_changes(receiver);
    }
    return replication_send_json(receiver->stream, REPLICATION_OK, answer, error);
}
