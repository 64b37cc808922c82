#pragma once
#include <gio/gio.h>
#include "base/error.h"

/*
 * A VM's memory over parallel connections (QEMU's multifd). QEMU sends to a Unix socket without
 * TLS, and each of its connections is relayed over a peer stream (cluster/peer_stream.h). The first
 * connection is the main one, which also carries the target's responses; @channels counts the
 * others.
 *
 * The relay is what makes multifd safe. Before version 9, a QEMU whose multifd connection fails, or
 * is cancelled during its TLS handshake, can crash or hang with its VM. Behind the relay, only the
 * main connection ever fails.
 */

#define CHANNELS_SOCKET "channels" /* qmp_socket_path() */
#define CHANNELS_COMMAND "migration-relay"

enum { CHANNELS_MIN = 2, CHANNELS_MAX = 8, CHANNELS_BUFFER_BYTES = 256 * 1024 };

int channels_of_this_node(void); /* how many its CPUs are good for */

/* The source. The relay is a process, so that QEMU's connections outlive a task that is killed. */
typedef struct {
    uint32_t vmid;
    const char *address, *key;
    int port, channels;
    bool unencrypted;
} ChannelsTarget;

/**
 * channels_send:
 *
 * Starts the relay, and waits until it has connected to the target and listens for QEMU.
 *
 * Returns: (transfer full): the relay's control socket. Shutting it down or closing it breaks the
 *   stream. Errors: Q_ERROR_UNREACHABLE
 */
GSocket *channels_send(const ChannelsTarget *target, GCancellable *cancel, GError **error);

/** channels_failure: (transfer full) (nullable): why the relay has broken the stream */
char *channels_failure(GSocket *control);

int channels_relay_main(void); /* `quorate migration-relay`, with the control socket as its input */

/* The target: threads of the task, which connect to QEMU once the source has connected. */
typedef struct ChannelsReceiver ChannelsReceiver;

ChannelsReceiver *channels_receiver_new(uint32_t vmid, const char *address, int channels,
                                        GError **error);
void channels_receiver_free(ChannelsReceiver *receiver); /* closes all connections */
int channels_receiver_port(const ChannelsReceiver *receiver);
const char *channels_receiver_key(const ChannelsReceiver *receiver);
