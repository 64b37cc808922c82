#pragma once
#include "block/image.h"

/*
 * Keeps reads of an NBD export in flight, so that a storage's latency does not limit a backup.
 *
 * A VM's QEMU cannot drain a disk, and blocks its main loop, while a reply waits for a client that
 * hangs. All replies that are outstanding must therefore fit into QEMU's end of the socket.
 */
typedef struct ReadAhead ReadAhead;

/** read_ahead_enlarge_sockets: makes room for deep reads in all connections of this process to the
 *  NBD server of VM @vmid. Errors: the kernel refuses access to QEMU's descriptors */
bool read_ahead_enlarge_sockets(uint32_t vmid, GError **error);

/** read_ahead_new: @image: borrowed. @deep: 8 MiB in flight, instead of the 128 KiB that fit into
 * an ordinary socket */
ReadAhead *read_ahead_new(ReplicationImage *image, bool deep);
void read_ahead_free(ReadAhead *ahead); /* NULL is fine; waits for outstanding replies */

/** read_ahead_plan: the next reads are, in order, those of the @count clusters from @first on that
 *  have REPLICATION_HAS_DATA in @flags, which are borrowed until then. */
void read_ahead_plan(ReadAhead *ahead, uint64_t first, size_t count, const uint8_t *flags);
bool read_ahead_take(ReadAhead *ahead, void *buffer, size_t length, uint64_t offset,
                     GError **error);
