#include <string.h>
#include <sys/socket.h>
#include <unistd.h>
#include "cluster/peer_stream.h"
#include "cluster/tunnel_bypass.h"
#include "sys/tcp.h"

#define LOOPBACK "127.0.0.1"
#define SECRET "paid 17 EUR"

enum { WAIT_S = 60, BULK_BYTES = 5 * 1024 * 1024 + 17, STRANGERS = 40 };

static gpointer
accept_one(gpointer listener)
{
    return peer_listener_accept(listener, -1, WAIT_S * 1000);
}

static PeerTarget
target_of(const PeerListener *listener)
{
    return (PeerTarget){ .address = LOOPBACK,
                         .port = peer_listener_port(listener),
                         .key = peer_listener_key(listener),
                         .connect_timeout_s = WAIT_S,
                         .io_timeout_s = WAIT_S };
}

typedef struct {
    GIOStream *client, *server;
} Pair;

static void
pair_clear(Pair *pair)
{
    g_clear_object(&pair->client);
    g_clear_object(&pair->server);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Pair, pair_clear)

static Pair
pair_new(bool unencrypted)
{
    g_autoptr(PeerListener) listener = peer_listener_new(LOOPBACK, NULL);
    g_autoptr(GError) error = NULL;
    GThread *thread = g_thread_new("accept", accept_one, listener);
    PeerTarget target = target_of(listener);

    target.unencrypted = unencrypted;
    Pair pair = { .client = peer_stream_connect(&target, NULL, &error) };
    g_assert_no_error(error);
    pair.server = g_thread_join(thread);
    g_assert_nonnull(pair.server);
    return pair;
}

static void
write_all(GIOStream *stream, const void *bytes, size_t length)
{
    g_assert_true(g_output_stream_write_all(g_io_stream_get_output_stream(stream), bytes, length,
                                            NULL, NULL, NULL));
}

static void
expect(GIOStream *stream, const void *bytes, size_t length)
{
    g_autofree char *buffer = g_malloc(length);
    gsize got = 0;

    g_assert_true(g_input_stream_read_all(g_io_stream_get_input_stream(stream), buffer, length,
                                          &got, NULL, NULL));
    g_assert_cmpmem(buffer, got, bytes, length);
}

static gssize
read_some(GIOStream *stream, GCancellable *cancel, GError **error)
{
    char buffer[64];

    return g_input_stream_read(g_io_stream_get_input_stream(stream), buffer, sizeof buffer, cancel,
                               error);
}

static guint8 *
bulk_new(void)
{
    guint8 *bulk = g_malloc(BULK_BYTES);

    for (size_t i = 0; i < BULK_BYTES; i++) {
        bulk[i] = (guint8)(i % 251);
    }
    return bulk;
}

static gpointer
write_bulk(gpointer stream)
{
    g_autofree guint8 *bulk = bulk_new();

    write_all(stream, bulk, BULK_BYTES);
    return NULL;
}

/* Each side reads in one thread while it writes in another. */
static void
test_both_ways(gconstpointer unencrypted)
{
    g_auto(Pair) pair = pair_new(unencrypted != NULL);
    g_autofree guint8 *bulk = bulk_new();
    GThread *there = g_thread_new("there", write_bulk, pair.client);
    GThread *back = g_thread_new("back", write_bulk, pair.server);

    expect(pair.server, bulk, 3);
    expect(pair.client, bulk, BULK_BYTES);
    expect(pair.server, bulk + 3, BULK_BYTES - 3);
    g_thread_join(there);
    g_thread_join(back);
    g_assert_cmpint(peer_stream_is_unencrypted(pair.server), ==, unencrypted != NULL);
    g_io_stream_close(pair.client, NULL, NULL);
    g_assert_cmpint(read_some(pair.server, NULL, NULL), ==, 0);
}

static void
test_on_the_wire(gconstpointer unencrypted)
{
    g_auto(Pair) pair = pair_new(unencrypted != NULL);
    char wire[256];

    write_all(pair.client, SECRET, strlen(SECRET));
    gssize got = g_socket_receive(peer_stream_socket(pair.server), wire, sizeof wire, NULL, NULL);
    g_assert_cmpint(got, >=, (gssize)strlen(SECRET));
    g_assert_cmpint(memmem(wire, (size_t)got, SECRET, strlen(SECRET)) != NULL, ==,
                    unencrypted != NULL);
}

static void
test_forged_record(void)
{
    static const char record[5 + 32] = "\x17\x03\x03\x00\x20" SECRET;
    g_auto(Pair) pair = pair_new(false);
    g_autoptr(GError) error = NULL;

    g_socket_send(peer_stream_socket(pair.client), record, sizeof record, NULL, NULL);
    g_assert_cmpint(read_some(pair.server, NULL, &error), ==, -1);
    g_assert_error(error, G_TLS_ERROR, G_TLS_ERROR_MISC);
}

static void
test_buffered_input(void)
{
    g_auto(Pair) pair = pair_new(false);

    write_all(pair.client, "ab", 2);
    expect(pair.server, "a", 1);
    g_assert_true(peer_stream_has_input(pair.server));
    expect(pair.server, "b", 1);
    g_assert_false(peer_stream_has_input(pair.server));
}

static void
test_stalled_peer(void)
{
    g_auto(Pair) pair = pair_new(false);
    g_autoptr(GCancellable) cancel = g_cancellable_new();
    g_autoptr(GError) cancelled = NULL, silent = NULL, unanswered = NULL;
    g_autoptr(PeerListener) idle = peer_listener_new(LOOPBACK, NULL);
    PeerTarget target = target_of(idle);

    g_cancellable_cancel(cancel);
    read_some(pair.client, cancel, &cancelled);
    g_assert_error(cancelled, G_IO_ERROR, G_IO_ERROR_CANCELLED);
    g_socket_set_timeout(peer_stream_socket(pair.client), 1);
    read_some(pair.client, NULL, &silent);
    g_assert_error(silent, G_IO_ERROR, G_IO_ERROR_TIMED_OUT);
    target.io_timeout_s = 1;
    g_assert_null(peer_stream_connect(&target, NULL, &unanswered));
    g_assert_error(unanswered, Q_ERROR, Q_ERROR_UNREACHABLE);
}

/* Connections that are silent, send something else or have another key do not keep the peer out. */
static void
test_strangers(void)
{
    g_autoptr(PeerListener) listener = peer_listener_new(LOOPBACK, NULL);
    g_autoptr(PeerListener) other = peer_listener_new(LOOPBACK, NULL);
    g_autoptr(GSocketClient) client = g_socket_client_new();
    g_autoptr(GPtrArray) strangers = g_ptr_array_new_with_free_func(g_object_unref);
    GThread *thread = g_thread_new("accept", accept_one, listener);
    PeerTarget target = target_of(listener), wrong = target;

    g_socket_client_set_enable_proxy(client, FALSE);
    for (int i = 0; i < STRANGERS; i++) {
        g_ptr_array_add(strangers,
                        g_socket_client_connect_to_host(client, LOOPBACK, target.port, NULL, NULL));
    }
    GIOStream *talker = strangers->pdata[STRANGERS - 1];
    write_all(talker, "GET / HTTP/1.0\r\n\r\n", 18);
    g_assert_cmpint(read_some(talker, NULL, NULL), <=, 0);
    wrong.key = peer_listener_key(other);
    g_assert_null(peer_stream_connect(&wrong, NULL, NULL));
    wrong.unencrypted = true;
    g_assert_null(peer_stream_connect(&wrong, NULL, NULL));

    g_auto(Pair) pair = { .client = peer_stream_connect(&target, NULL, NULL) };
    pair.server = g_thread_join(thread);
    write_all(pair.client, SECRET, strlen(SECRET));
    expect(pair.server, SECRET, strlen(SECRET));
}

/* A node may have more streams than there are transfer ports. */
static void
test_more_streams_than_ports(void)
{
    Pair pairs[Q_TCP_TRANSFER_LAST - Q_TCP_TRANSFER_FIRST + 10];

    for (size_t i = 0; i < G_N_ELEMENTS(pairs); i++) {
        pairs[i] = pair_new(false);
    }
    for (size_t i = 0; i < G_N_ELEMENTS(pairs); i++) {
        write_all(pairs[i].client, &i, sizeof i);
        expect(pairs[i].server, &i, sizeof i);
        pair_clear(&pairs[i]);
    }
}

/* ------------------------------------------------------------------ tunnels */

typedef struct {
    const char *address;
    bool is_bypassed;
    int fd;
} Tunnel;

static gpointer
offer(gpointer data)
{
    const Tunnel *tunnel = data;

    return tunnel_bypass_offer(tunnel->fd, tunnel->fd, true, NULL);
}

static void
test_tunnels(void)
{
    Tunnel cases[] = { { LOOPBACK, true }, { "no address", false } };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        int fds[2];

        g_assert_cmpint(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, fds), ==, 0);
        g_autoptr(GSocket) socket = g_socket_new_from_fd(fds[0], NULL);
        GIOStream *tunnel = G_IO_STREAM(g_socket_connection_factory_create_connection(socket));
        tunnel_bypass_expect(tunnel, cases[i].address);
        cases[i].fd = fds[1];
        GThread *thread = g_thread_new("offer", offer, &cases[i]);
        g_auto(Pair) pair = { .client = tunnel_bypass_take(tunnel, false, NULL) };
        pair.server = g_thread_join(thread);

        g_assert_cmpint(peer_stream_socket(pair.client) != NULL, ==, cases[i].is_bypassed);
        g_assert_cmpint(tunnel_bypass_problem(pair.client) != NULL, ==, !cases[i].is_bypassed);
        write_all(pair.client, SECRET, strlen(SECRET));
        expect(pair.server, SECRET, strlen(SECRET));
        close(fds[1]);
    }
}

static void
test_requester_hangs_up(void)
{
    char address[64] = LOOPBACK;
    g_autoptr(GError) error = NULL;
    int fds[2];

    g_assert_cmpint(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, fds), ==, 0);
    g_assert_cmpint(write(fds[0], address, sizeof address), ==, sizeof address);
    shutdown(fds[0], SHUT_WR);
    g_assert_null(tunnel_bypass_offer(fds[1], fds[1], true, &error));
    g_assert_error(error, Q_ERROR, Q_ERROR_UNREACHABLE);
    close(fds[0]);
    close(fds[1]);
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_data_func("/peer-stream/both-ways", NULL, test_both_ways);
    g_test_add_data_func("/peer-stream/both-ways-unencrypted", "", test_both_ways);
    g_test_add_data_func("/peer-stream/on-the-wire", NULL, test_on_the_wire);
    g_test_add_data_func("/peer-stream/on-the-wire-unencrypted", "", test_on_the_wire);
    g_test_add_func("/peer-stream/forged-record", test_forged_record);
    g_test_add_func("/peer-stream/buffered-input", test_buffered_input);
    g_test_add_func("/peer-stream/stalled-peer", test_stalled_peer);
    g_test_add_func("/peer-stream/strangers", test_strangers);
    g_test_add_func("/peer-stream/more-streams-than-ports", test_more_streams_than_ports);
    g_test_add_func("/tunnel-bypass/tunnels", test_tunnels);
    g_test_add_func("/tunnel-bypass/requester-hangs-up", test_requester_hangs_up);
    return g_test_run();
}
