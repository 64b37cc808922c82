#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include "replication/labels.h"
#include "replication/receive_priv.h"
#include "sys/space.h"

/*
 * The target of a synchronous session. It writes to the replica in place, and acknowledges a write
 * only when that is durable (Y5). Unacknowledged writes are in flight for the guest, so any subset
 * of them leaves a state that a power cut could have left.
 */

enum { BATCH_BYTES = 8 * 1024 * 1024, BATCH_MESSAGES = 256 };

typedef struct {
    int fd; /* of a raw image, which needs no qemu-nbd; -1: not open */
    bool dirty;
    struct stat image; /* when the session began; all zero if it has no path on this node */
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

static bool
write_raw(const Volume *volume, Target *target, const ReplicationMessage *message, GError **error)
{
    const char *data = g_bytes_get_data(message->payload, NULL);

    if (target->fd < 0 && (target->fd = open(volume->path, O_WRONLY | O_CLOEXEC)) < 0) {
        return q_set_error_errno(error, errno, "cannot open '%s'", volume->path);
    }
    for (uint64_t done = 0; done < message->length;) {
        ssize_t written = pwrite(target->fd, data + done, message->length - done,
                                 (off_t)(message->offset + done));

        if (written <= 0) {
            return q_set_error_errno(error, written < 0 ? errno : ENOSPC, "cannot write to '%s'",
                                     volume->path);
        }
        done += (uint64_t)written;
    }
    return true;
}

static bool
write_blocks(Receiver *receiver, Target *targets, const ReplicationMessage *message, GError **error)
{
    Volume *volume =
        message->volume < receiver->volumes->len ? receiver->volumes->pdata[message->volume] : NULL;
    bool has_data = message->kind == REPLICATION_DATA;

    if (volume == NULL || message->offset > volume->size
        || message->length > volume->size - message->offset) {
        return q_set_error(error, Q_ERROR_INVALID, "a write is outside of the VM's volumes");
    }
    if (has_data && q_space_is_due(&volume->unchecked_bytes, message->length)
        && !q_space_check(volume->path, message->length, 0, error)) {
        return false;
    }
    targets[message->volume].dirty = true;
    if (has_data && volume->path[0] == '/' && strcmp(volume->format, "raw") == 0) {
        return write_raw(volume, &targets[message->volume], message, error);
    }
    if (volume->image == NULL) {
        volume->image = replication_image_open(volume->path, volume->format, true, error);
    }
    if (volume->image == NULL) {
        return false;
    }
    return has_data
               ? replication_image_write(volume->image, g_bytes_get_data(message->payload, NULL),
                                         message->length, message->offset, error)
               : replication_image_zero(volume->image, message->length, message->offset, error);
}

static bool
flush(Receiver *receiver, Target *targets, GError **error)
{
    for (guint i = 0; i < receiver->volumes->len; i++) {
        const Volume *volume = receiver->volumes->pdata[i];

        if (!targets[i].dirty) {
            continue;
        }
        /* A raw image that qemu-nbd has zeroed is the same file, in the same page cache. */
        if (targets[i].fd >= 0 ? fdatasync(targets[i].fd) != 0
                               : !replication_image_flush(volume->image, error)) {
            return targets[i].fd >= 0
                   && q_set_error_errno(error, errno, "cannot write '%s' to disk", volume->path);
        }
        targets[i].dirty = false;
    }
    return true;
}

/* G9: writes to a deleted image still succeed. */
static bool
check_images(Receiver *receiver, const Target *targets, GError **error)
{
    for (guint i = 0; i < receiver->volumes->len; i++) {
        const Volume *volume = receiver->volumes->pdata[i];
        struct stat now;

        if (S_ISREG(targets[i].image.st_mode)
            && (stat(volume->path, &now) != 0 || now.st_ino != targets[i].image.st_ino
                || now.st_dev != targets[i].image.st_dev
                || (strcmp(volume->format, "raw") == 0
                    && now.st_size < targets[i].image.st_size))) {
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
        || (generation != NULL && !flush(receiver, targets, error))) {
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
        if (!(is_write ? write_blocks : take_mark)(receiver, targets, &message, error)) {
            return false;
        }
        bytes += message.length;
    } while (++*number < last && bytes < BATCH_BYTES
             && replication_stream_wait(receiver->stream, 0));
    return flush(receiver, targets, error)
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
    g_autofree Target *targets = g_new0(Target, receiver->volumes->len);
    g_autoptr(GError) cause = NULL;
    uint64_t number = 0;
    bool synced = true;

    for (guint i = 0; i < receiver->volumes->len; i++) {
        targets[i].fd = -1;
        stat(((Volume *)receiver->volumes->pdata[i])->path, &targets[i].image);
    }
    g_autofree char *text = replica_text(receiver->replica);
    g_autoptr(Replica) labelled = replica_parse(text, NULL);
    Labelling labelling = { labelled, receiver->set };
    GThread *thread = g_thread_new("labels", write_labels, &labelling);
    while (take_batch(receiver, targets, &number, &cause)) {
    }
    g_thread_join(thread);
    check_images(receiver, targets, NULL);
    for (guint i = 0; i < receiver->volumes->len; i++) {
        Volume *volume = receiver->volumes->pdata[i];

        if (targets[i].fd >= 0) {
            close(targets[i].fd);
        }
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
