#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include "replication/labels.h"
#include "replication/receive_priv.h"
#include "replication/receive_write.h"

/*
 * The target of a synchronous session. It writes to the replica in place, and acknowledges a write
 * only when that is durable (Y5). Unacknowledged writes are in flight for the guest, so any subset
 * of them leaves a state that a power cut could have left.
 */

enum { BATCH_BYTES = 8 * 1024 * 1024, BATCH_MESSAGES = 256 };

typedef struct {
    ReplicaWriter *writer;
    struct stat *images; /* when the session began; all zero for one that has no path here */
} Target;

bool
receive_sync_begin(Receiver *receiver, GError **error)
{
    if (receiver->replica->state != REPLICA_IDLE) {
        return q_set_error(error, Q_ERROR_CONFLICT, "the replica is incomplete");
    }
    for (guint i = 0; i < receiver->volumes->len; i++) {
        const Volume *volume = receiver->volumes->pdata[i];

        if (!replica_has(receiver->replica, volume->volid)
            || !replica_is_as_left(receiver->replica, volume->volid, volume->path)) {
            return q_set_error(error, Q_ERROR_CONFLICT, "the replica of '%s' was replaced",
                               volume->volid);
        }
    }
    replica_begin_session(receiver->replica, receiver->session);
    return replica_write(receiver->replica, error);
}

/* G9: writes to a deleted image still succeed. */
static bool
check_images(Receiver *receiver, const Target *targets, GError **error)
{
    for (guint i = 0; i < receiver->volumes->len; i++) {
        const Volume *volume = receiver->volumes->pdata[i];
        struct stat now;

        if (S_ISREG(targets->images[i].st_mode)
            && (stat(volume->path, &now) != 0 || now.st_ino != targets->images[i].st_ino
                || now.st_dev != targets->images[i].st_dev
                || (strcmp(volume->format, "raw") == 0
                    && now.st_size < targets->images[i].st_size))) {
            replica_lose(receiver->replica, volume->volid);
            /* With a generation to build on, release 0.3.0 would refill it from its bitmap alone.
             */
            g_clear_pointer(&receiver->replica->now.id, g_free);
            replica_set_mark(receiver->replica, volume->volid, NULL);
            replica_write(receiver->replica, NULL);
            return q_set_error(error, Q_ERROR_IO, "the replica of '%s' was deleted or replaced",
                               volume->volid);
        }
    }
    return true;
}

static bool
take_mark(Receiver *receiver, Target *targets, const ReplicationMessage *message, GError **error)
{
    const char *generation = message->length > 0 ? g_bytes_get_data(message->payload, NULL) : NULL;

    if (!check_images(receiver, targets, error)
        || (generation != NULL && !replica_writer_flush(targets->writer, error))) {
        return false;
    }
    receiver->replica->now.position.tick =
        MAX(receiver->replica->now.position.tick, message->volume);
    replica_advance(receiver->replica, generation, (int64_t)message->offset);
    return generation == NULL || replica_write(receiver->replica, error);
}

/* All writes that have arrived share one flush. @number: (inout): of the last message */
static bool
take_batch(Receiver *receiver, Target *targets, uint64_t *number, GError **error)
{
    uint64_t bytes = 0, last = *number + BATCH_MESSAGES;

    if (!replication_stream_wait(receiver->stream, REPLICATION_SILENCE_S * 1000)) {
        return q_set_error(error, Q_ERROR_TIMEOUT, "the source does not respond");
    }
    do {
        g_auto(ReplicationMessage) message = { 0 };

        if (!replication_receive(receiver->stream, &message, error)) {
            return false;
        }
        bool is_write = message.kind == REPLICATION_DATA || message.kind == REPLICATION_ZERO;
        if (!is_write && message.kind != REPLICATION_MARK) {
            return q_set_error(error, Q_ERROR_INVALID, "unexpected message from the source");
        }
        if (!(is_write ? replica_writer_write(targets->writer, &message, error)
                       : take_mark(receiver, targets, &message, error))) {
            return false;
        }
        bytes += message.length;
    } while (++*number < last && bytes < BATCH_BYTES
             && replication_stream_wait(receiver->stream, 0));
    return replica_writer_flush(targets->writer, error)
           && replication_send(receiver->stream, REPLICATION_ACKNOWLEDGE, 0, *number, 0, NULL,
                               error);
}

typedef struct {
    Replica *record; /* a copy: the session changes the original */
    StorageSet *set;
} Labelling;

/* In a thread, because ZFS may take longer than the guest's writes can wait. */
static gpointer
write_labels(gpointer data)
{
    const Labelling *labelling = data;

    copy_labels_write(labelling->record, labelling->set, labelling->record->now.volumes, NULL);
    return NULL;
}

bool
receive_sync_serve(Receiver *receiver, GError **error)
{
    g_autofree struct stat *images = g_new0(struct stat, receiver->volumes->len);
    Target *targets = &(Target){ replica_writer_new(receiver->volumes), images };
    g_autoptr(GError) cause = NULL;
    uint64_t number = 0;
    bool synced = true;

    for (guint i = 0; i < receiver->volumes->len; i++) {
        stat(((Volume *)receiver->volumes->pdata[i])->path, &targets->images[i]);
    }
    g_autofree char *text = replica_text(receiver->replica);
    g_autoptr(Replica) labelled = replica_parse(text, NULL);
    Labelling labelling = { labelled, receiver->set };
    GThread *thread = g_thread_new("labels", write_labels, &labelling);
    while (take_batch(receiver, targets, &number, &cause)) {
    }
    g_thread_join(thread);
    check_images(receiver, targets, NULL);
    replica_writer_free(targets->writer);
    for (guint i = 0; i < receiver->volumes->len; i++) {
        Volume *volume = receiver->volumes->pdata[i];

        g_clear_pointer(&volume->image, replication_image_close);
        synced = replication_image_sync(volume->path, NULL) && synced;
    }
    if (synced) { /* else the record stays as after a crash */
        replica_end_session(receiver->replica);
        replica_mark(receiver->replica, receiver->set);
        replica_write(receiver->replica, NULL);
    }
    /* The source ends a session by closing the stream. */
    return cause->code == Q_ERROR_UNREACHABLE || q_propagate_error(error, &cause);
}
