#include "replication/receive_write.h"
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>
#include "replication/receive_priv.h"
#include "sys/space.h"

typedef struct {
    int fd; /* of a raw image, which needs no qemu-nbd; -1: not open */
    bool dirty;
} Target;

struct ReplicaWriter {
    GPtrArray *volumes;
    Target *targets;
};

ReplicaWriter *
replica_writer_new(GPtrArray *volumes)
{
    ReplicaWriter *writer = g_new(ReplicaWriter, 1);

    *writer = (ReplicaWriter){ volumes, g_new0(Target, volumes->len) };
    for (guint i = 0; i < volumes->len; i++) {
        writer->targets[i].fd = -1;
    }
    return writer;
}

void
replica_writer_free(ReplicaWriter *writer)
{
    if (writer == NULL) {
        return;
    }
    for (guint i = 0; i < writer->volumes->len; i++) {
        if (writer->targets[i].fd >= 0) {
            close(writer->targets[i].fd);
        }
    }
    g_free(writer->targets);
    g_free(writer);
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

bool
replica_writer_write(ReplicaWriter *writer, const ReplicationMessage *message, GError **error)
{
    Volume *volume =
        message->volume < writer->volumes->len ? writer->volumes->pdata[message->volume] : NULL;
    bool has_data = message->kind == REPLICATION_DATA;

    if (volume == NULL || message->offset > volume->size
        || message->length > volume->size - message->offset) {
        return q_set_error(error, Q_ERROR_INVALID, "a write is outside of the VM's volumes");
    }
    if (has_data && q_space_is_due(&volume->unchecked_bytes, message->length)
        && !q_space_check(volume->path, message->length, 0, error)) {
        return false;
    }
    writer->targets[message->volume].dirty = true;
    if (has_data && volume->path[0] == '/' && strcmp(volume->format, "raw") == 0) {
        return write_raw(volume, &writer->targets[message->volume], message, error);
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

bool
replica_writer_flush(ReplicaWriter *writer, GError **error)
{
    for (guint i = 0; i < writer->volumes->len; i++) {
        const Volume *volume = writer->volumes->pdata[i];

        if (!writer->targets[i].dirty) {
            continue;
        }
        /* A raw image that qemu-nbd has zeroed is the same file, in the same page cache. */
        if (writer->targets[i].fd >= 0 ? fdatasync(writer->targets[i].fd) != 0
                                       : !replication_image_flush(volume->image, error)) {
            return writer->targets[i].fd >= 0
                   && q_set_error_errno(error, errno, "cannot write '%s' to disk", volume->path);
        }
        writer->targets[i].dirty = false;
    }
    return true;
}
