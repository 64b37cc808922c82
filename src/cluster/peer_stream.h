#pragma once
#include <gio/gio.h>
#include "base/error.h"

/*
 * A TCP connection for bulk data between two processes on different nodes, on one of the transfer
 * ports (sys/tcp.h). The listener draws a random key, which the caller passes to the other node
 * over an authenticated connection. Both sides prove the key in a TLS 1.3 handshake (pre-shared key
 * with ECDHE). After that the data is encrypted, unless the connecting side has asked for none.
 *
 * Reads and writes block, for at most the socket's timeout. One thread may read while another
 * writes. A connection that was cut reads like one that was closed, so the protocol on top must
 * mark its own end.
 */
typedef struct PeerListener PeerListener;

enum { PEER_KEY_LENGTH = 64 }; /* characters */

/** peer_listener_new: @address: numeric. Errors: Q_ERROR_IO: it is not one of this node, or all
 *  ports are taken */
PeerListener *peer_listener_new(const char *address, GError **error);
void peer_listener_free(PeerListener *listener); /* frees the port; accepted streams stay open */
G_DEFINE_AUTOPTR_CLEANUP_FUNC(PeerListener, peer_listener_free)

uint16_t peer_listener_port(const PeerListener *listener);
const char *peer_listener_key(const PeerListener *listener);

/**
 * peer_listener_accept:
 * @stop_fd: the wait ends when it is readable; -1: none
 * @timeout_ms: -1: none
 *
 * Waits for a peer that knows the key. Other connections are closed, and do not delay it. Peers are
 * returned in the order in which their peer_stream_connect() returns.
 *
 * Returns: (transfer full): a stream without a timeout; NULL if it was stopped or has timed out
 */
GIOStream *peer_listener_accept(PeerListener *listener, int stop_fd, int timeout_ms);

typedef struct {
    const char *address; /* numeric */
    uint16_t port;
    const char *key;
    bool unencrypted;
    int connect_timeout_s; /* for TCP's handshake */
    int io_timeout_s;      /* for TLS's handshake, and for each later wait */
} PeerTarget;

/** peer_stream_connect: Returns: (transfer full). Errors: Q_ERROR_UNREACHABLE */
GIOStream *peer_stream_connect(const PeerTarget *target, GCancellable *cancel, GError **error);

/* These take any stream, and return NULL or false if it was not made by the functions above. */
GSocket *peer_stream_socket(GIOStream *stream); /* (transfer none) */
bool peer_stream_is_unencrypted(GIOStream *stream);
bool peer_stream_has_input(GIOStream *stream); /* buffered, so that polling the socket misses it */
