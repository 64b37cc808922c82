#pragma once
#include "guest/qemu/qmp.h"

/*
 * A new way for the memory that a post-copy has left behind, when QEMU's own stream is broken: from
 * a socket beside the QEMU that has it, through a tunnel between the nodes (TLS, certificates of
 * both), to one beside the QEMU that waits for it.
 */

#define MEMORY_SOCKET "memory" /* qmp_socket_path() */

/** memory_stream_path: (transfer full): of the tunnel, as `quorate stream` gets it on the target.
 */
char *memory_stream_path(uint32_t vmid);

/** memory_stream_main: `quorate stream` for such a path, without its first part: carries what comes
 *  by @tunnel from node @source to the QEMU here. Returns: its exit status */
int memory_stream_main(const char *vmid, const char *source, GIOStream *tunnel);

/** MemoryStream: the source's end. It carries in a thread of its own until one side hangs up. */
typedef struct MemoryStream MemoryStream;

/** memory_stream_new: listens for this node's QEMU. @tunnel: (transfer full) */
MemoryStream *memory_stream_new(uint32_t vmid, GIOStream *tunnel, GError **error);
void memory_stream_free(MemoryStream *stream); /* ends it */
