#include <errno.h>
#include <gnutls/crypto.h>
#include <poll.h>
#include "cluster/peer_stream_priv.h"
#include "sys/clock.h"
#include "sys/tcp.h"

enum { HANDSHAKES_MAX = 32 }; /* one more closes the oldest */

struct PeerListener {
    GSocket *socket;
    uint16_t port;
    char key[PEER_KEY_LENGTH + 1];
    GPtrArray *handshakes; /* GIOStream, oldest first */
};

static GSocket *
listen_at(GInetAddress *ip, uint16_t port, GError **error)
{
    g_autoptr(GSocketAddress) address = g_inet_socket_address_new(ip, port);
    g_autoptr(GSocket) socket = g_socket_new(g_inet_address_get_family(ip), G_SOCKET_TYPE_STREAM,
                                             G_SOCKET_PROTOCOL_TCP, error);

    if (socket == NULL) {
        return NULL;
    }
    g_socket_set_blocking(socket, FALSE);
    g_socket_set_listen_backlog(socket, HANDSHAKES_MAX);
    /* With SO_REUSEADDR, only another listener takes a port, not the streams that it accepted. */
    return g_socket_bind(socket, address, TRUE, error) && g_socket_listen(socket, error)
               ? g_steal_pointer(&socket)
               : NULL;
}

static bool
draw_key(char *key)
{
    guint8 random[PEER_KEY_LENGTH / 2];

    if (gnutls_rnd(GNUTLS_RND_KEY, random, sizeof random) < 0) {
        return false;
    }
    for (size_t i = 0; i < sizeof random; i++) {
        g_snprintf(key + 2 * i, 3, "%02x", random[i]);
    }
    return true;
}

PeerListener *
peer_listener_new(const char *address, GError **error)
{
    g_autoptr(PeerListener) listener = g_new0(PeerListener, 1);
    g_autoptr(GInetAddress) ip = g_inet_address_new_from_string(address);
    g_autoptr(GError) cause = NULL;

    listener->handshakes = g_ptr_array_new_with_free_func(g_object_unref);
    if (ip == NULL || !draw_key(listener->key)) {
        q_set_error(error, Q_ERROR_IO, "cannot listen at '%s': %s", address,
                    ip == NULL ? "invalid address" : "no random numbers");
        return NULL;
    }
    for (int port = Q_TCP_TRANSFER_FIRST; port <= Q_TCP_TRANSFER_LAST; port++) {
        g_clear_error(&cause);
        listener->port = (uint16_t)port;
        listener->socket = listen_at(ip, listener->port, &cause);
        if (listener->socket != NULL) {
            return g_steal_pointer(&listener);
        }
    }
    q_wrap_error(error, cause, Q_ERROR_IO, "cannot listen on a port from %d to %d: %s",
                 Q_TCP_TRANSFER_FIRST, Q_TCP_TRANSFER_LAST, cause->message);
    return NULL;
}

void
peer_listener_free(PeerListener *listener)
{
    if (listener != NULL) {
        g_clear_object(&listener->socket);
        g_ptr_array_unref(listener->handshakes);
        g_free(listener);
    }
}

uint16_t
peer_listener_port(const PeerListener *listener)
{
    return listener->port;
}

const char *
peer_listener_key(const PeerListener *listener)
{
    return listener->key;
}

static void
begin_handshake(PeerListener *listener)
{
    g_autoptr(GSocket) socket = g_socket_accept(listener->socket, NULL, NULL);
    GIOStream *stream = socket != NULL ? peer_stream_new_server(socket, listener->key) : NULL;

    if (stream == NULL) {
        return;
    }
    if (listener->handshakes->len == HANDSHAKES_MAX) {
        g_ptr_array_remove_index(listener->handshakes, 0);
    }
    g_ptr_array_add(listener->handshakes, stream);
}

/* @polled: one for each handshake. Returns: (transfer full) (nullable): one that has completed */
static GIOStream *
continue_handshakes(PeerListener *listener, const struct pollfd *polled)
{
    for (guint i = listener->handshakes->len; i-- > 0;) {
        PeerAdmission admission =
            polled[i].revents != 0 ? peer_stream_admit(listener->handshakes->pdata[i]) : PEER_WAITS;

        if (admission == PEER_ADMITTED) {
            return g_ptr_array_steal_index(listener->handshakes, i);
        }
        if (admission == PEER_REFUSED) {
            g_ptr_array_remove_index(listener->handshakes, i);
        }
    }
    return NULL;
}

GIOStream *
peer_listener_accept(PeerListener *listener, int stop_fd, int timeout_ms)
{
    enum { STOP, LISTENER, FIRST_HANDSHAKE };
    int64_t end_ms = q_clock_mono_ms() + timeout_ms;

    for (;;) {
        struct pollfd polled[FIRST_HANDSHAKE + HANDSHAKES_MAX] = {
            [STOP] = { .fd = stop_fd, .events = POLLIN },
            [LISTENER] = { .fd = g_socket_get_fd(listener->socket), .events = POLLIN },
        };
        int left_ms = timeout_ms < 0 ? -1 : (int)MAX(end_ms - q_clock_mono_ms(), 0);

        for (guint i = 0; i < listener->handshakes->len; i++) {
            int fd = g_socket_get_fd(peer_stream_socket(listener->handshakes->pdata[i]));
            polled[FIRST_HANDSHAKE + i] = (struct pollfd){ .fd = fd, .events = POLLIN };
        }
        if (left_ms == 0
            || (poll(polled, FIRST_HANDSHAKE + listener->handshakes->len, left_ms) < 0
                && errno != EINTR)
            || polled[STOP].revents != 0) {
            return NULL;
        }
        GIOStream *stream = continue_handshakes(listener, polled + FIRST_HANDSHAKE);
        if (stream != NULL) {
            return stream;
        }
        if (polled[LISTENER].revents != 0) {
            begin_handshake(listener);
        }
    }
}
