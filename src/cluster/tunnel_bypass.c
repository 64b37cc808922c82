#include "cluster/tunnel_bypass.h"
#include <fcntl.h>
#include <gio/gunixinputstream.h>
#include <gio/gunixoutputstream.h>
#include <poll.h>
#include <string.h>
#include <unistd.h>
#include "cluster/peer_stream.h"
#include "sys/fd.h"

#define ADDRESS "tunnel-bypass-address"
#define PROBLEM "tunnel-bypass-problem"

enum {
    CONNECT_S = 2, /* the delay of each stream if a packet filter drops the transfer ports */
    REQUESTER_SILENCE_S = 30,
    SERVER_SILENCE_S = 600, /* both as in the tunnel */
    STEP_MS = 60000,
    ADDRESS_BYTES = 64, /* padded with NULs */
    CHOSE_BYPASS = 'B',
    CHOSE_TUNNEL = 'T',
};

typedef struct {
    uint16_t port; /* in network order; 0: the node cannot listen */
    char key[PEER_KEY_LENGTH];
} Offer;

void
tunnel_bypass_expect(GIOStream *tunnel, const char *address)
{
    g_object_set_data_full(G_OBJECT(tunnel), ADDRESS, g_strdup(address), g_free);
}

const char *
tunnel_bypass_problem(GIOStream *stream)
{
    return g_object_get_data(G_OBJECT(stream), PROBLEM);
}

static GIOStream *
connect_to(const char *address, const Offer *offer, bool unencrypted, GError **error)
{
    g_autofree char *key = g_strndup(offer->key, sizeof offer->key);
    PeerTarget target = { .address = address,
                          .port = g_ntohs(offer->port),
                          .key = key,
                          .unencrypted = unencrypted,
                          .connect_timeout_s = CONNECT_S,
                          .io_timeout_s = REQUESTER_SILENCE_S };

    if (target.port == 0) {
        q_set_error(error, Q_ERROR_UNREACHABLE, "no transfer port is free at %s", address);
        return NULL;
    }
    return peer_stream_connect(&target, g_cancellable_get_current(), error);
}

static GIOStream *
broken(const GError *cause, GError **error)
{
    q_wrap_error(error, cause, Q_ERROR_UNREACHABLE, "the other node has closed the connection%s%s",
                 cause != NULL ? ": " : "", cause != NULL ? cause->message : "");
    return NULL;
}

GIOStream *
tunnel_bypass_take(GIOStream *tunnel, bool unencrypted, GError **error)
{
    const char *address = g_object_get_data(G_OBJECT(tunnel), ADDRESS);
    GCancellable *cancel = g_cancellable_get_current();
    g_autoptr(GError) cause = NULL, problem = NULL;
    char padded[ADDRESS_BYTES] = { 0 };
    Offer offer;
    gsize got = 0;

    g_autoptr(GIOStream) owned = tunnel;
    GOutputStream *output = g_io_stream_get_output_stream(tunnel);
    g_strlcpy(padded, address, sizeof padded);
    if (!g_output_stream_write_all(output, padded, sizeof padded, NULL, cancel, &cause)
        || !g_input_stream_read_all(g_io_stream_get_input_stream(tunnel), &offer, sizeof offer,
                                    &got, cancel, &cause)
        || got != sizeof offer) {
        return broken(cause, error);
    }
    g_autoptr(GIOStream) bypass = connect_to(address, &offer, unencrypted, &problem);
    char choice = bypass != NULL ? CHOSE_BYPASS : CHOSE_TUNNEL;
    if (!g_output_stream_write_all(output, &choice, 1, NULL, cancel, &cause)) {
        return broken(cause, error);
    }
    if (bypass != NULL) {
        return g_steal_pointer(&bypass);
    }
    g_object_set_data_full(G_OBJECT(tunnel), PROBLEM, g_strdup(problem->message), g_free);
    return g_steal_pointer(&owned);
}

static bool
read_in_time(int fd, char *buffer, size_t length)
{
    for (size_t done = 0; done < length;) {
        ssize_t got = poll(&(struct pollfd){ .fd = fd, .events = POLLIN }, 1, STEP_MS) > 0
                          ? read(fd, buffer + done, length - done)
                          : 0;
        if (got <= 0) {
            return false;
        }
        done += (size_t)got;
    }
    return true;
}

/* @bypass: (out) (transfer full) (nullable). Returns: the other node's choice; 0: none */
static int
make_offer(int input_fd, int output_fd, GIOStream **bypass)
{
    char address[ADDRESS_BYTES + 1] = { 0 }, choice = 0;
    Offer offer = { 0 };

    if (!read_in_time(input_fd, address, ADDRESS_BYTES)) {
        return 0;
    }
    g_autoptr(PeerListener) listener = peer_listener_new(address, NULL);
    if (listener != NULL) {
        offer.port = g_htons(peer_listener_port(listener));
        memcpy(offer.key, peer_listener_key(listener), sizeof offer.key);
    }
    if (!q_write_all(output_fd, &offer, sizeof offer)) {
        return 0;
    }
    *bypass = listener != NULL ? peer_listener_accept(listener, input_fd, STEP_MS) : NULL;
    g_clear_pointer(&listener, peer_listener_free);
    return read_in_time(input_fd, &choice, 1) ? choice : 0;
}

static void
replace_by_null(int fd)
{
    int null = open("/dev/null", O_RDWR | O_CLOEXEC);

    if (null >= 0) {
        dup2(null, fd);
        close(null);
    }
}

GIOStream *
tunnel_bypass_offer(int input_fd, int output_fd, bool expected, GError **error)
{
    g_autoptr(GIOStream) bypass = NULL;
    int choice = expected ? make_offer(input_fd, output_fd, &bypass) : CHOSE_TUNNEL;

    if (choice == CHOSE_TUNNEL) {
        g_autoptr(GInputStream) input = g_unix_input_stream_new(input_fd, FALSE);
        g_autoptr(GOutputStream) output = g_unix_output_stream_new(output_fd, FALSE);

        return g_simple_io_stream_new(input, output);
    }
    if (choice != CHOSE_BYPASS || bypass == NULL) {
        return broken(NULL, error);
    }
    replace_by_null(input_fd);
    replace_by_null(output_fd);
    g_socket_set_timeout(peer_stream_socket(bypass), SERVER_SILENCE_S);
    return g_steal_pointer(&bypass);
}
