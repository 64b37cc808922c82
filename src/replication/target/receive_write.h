#pragma once
#include "replication/wire/stream.h"

/* Writes the DATA and ZERO messages of a synchronous job to the replica's images, in place. */
typedef struct ReplicaWriter ReplicaWriter;

/** replica_writer_new: @volumes: (element-type Volume): borrowed. A volume's `image` is used if it
 *  is open, and opened if it is needed; the caller closes it. */
ReplicaWriter *replica_writer_new(GPtrArray *volumes);
void replica_writer_extend(ReplicaWriter *writer); /* a volume was appended to its list */
void replica_writer_free(ReplicaWriter *writer);   /* NULL is fine */

/** replica_writer_lock: keeps QEMU's tools from writing to the images until the writer is freed.
 *  Devices cannot be mounted either. The caller must have flushed the images, and must not open
 *  them any more. */
void replica_writer_lock(ReplicaWriter *writer);

bool replica_writer_write(ReplicaWriter *writer, const ReplicationMessage *message,
                          GError **error) Q_MUST_CHECK;

/** replica_writer_flush: all earlier writes are durable when this has succeeded (Y5). */
bool replica_writer_flush(ReplicaWriter *writer, GError **error) Q_MUST_CHECK;
