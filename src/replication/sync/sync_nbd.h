#pragma once
#include <stdint.h>
#include <glib.h>

/*
 * The part of an NBD server that QEMU's mirror needs of its target: writes, with simple replies.
 * Source: "The NBD protocol" (doc/proto.md of the NetworkBlockDevice project).
 */

typedef struct {
    uint64_t cookie; /* opaque */
    uint64_t offset;
    uint32_t length;
    bool is_zero; /* else the buffer has the data */
} SyncNbdWrite;

/** sync_nbd_export: (transfer full): an export name that holds all that the server must know, so
 *  that a new process can serve a QEMU that reconnects. @volume: its place in the run's list */
char *sync_nbd_export(uint32_t volume, uint64_t size_bytes);

/* These block, and return false when the connection is over. */
bool sync_nbd_handshake(int fd, uint32_t *volume);

/** sync_nbd_receive: @buffer: of REPLICATION_PAYLOAD_MAX bytes. Any other request ends the
 *  connection: after an error response QEMU would complete the guest's write (Y2). */
bool sync_nbd_receive(int fd, SyncNbdWrite *write, uint8_t *buffer);

void sync_nbd_complete(int fd, uint64_t cookie);
