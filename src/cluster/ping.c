#include "cluster/ping.h"
#include <netinet/in.h>
#include <string.h>
#include <sys/socket.h>
#include "base/wire.h"
#include "cluster/packet_priority.h"
#include "sys/loop.h"

/* Corosync signs its own packets with the same key: neither can be taken for the other. */
#define PURPOSE "quorate ping 1"

enum {
    SIGNATURE_BYTES = 32,
    PING_MAX_BYTES = 512,
    FAMILIES = 2,
    PROBE_MARK = 0x80, /* the first byte, in place of a PingKind; one more for an echo */
    PROBE_HEADER_BYTES = 30,
    BATCH_MAX = 256,
    BUFFER_BYTES = 8 * 1024 * 1024,
};

struct PingSocket {
    uint16_t port;
    GBytes *key, *other_key;
    GSocket *sockets[FAMILIES]; /* IPv4, IPv6; NULL: the host has no such */
    GSource *sources[FAMILIES];
    PingReceived received;
    gpointer data;
    char datagram[LINK_PROBE_MAX_BYTES];
};

/* ------------------------------------------------------------------ datagrams */

static void
sign(const uint8_t *data, size_t length, GBytes *key, uint8_t signature[SIGNATURE_BYTES])
{
    g_autoptr(GHmac) hmac =
        g_hmac_new(G_CHECKSUM_SHA256, g_bytes_get_data(key, NULL), g_bytes_get_size(key));
    gsize size = SIGNATURE_BYTES;

    g_hmac_update(hmac, (const guchar *)PURPOSE, sizeof PURPOSE);
    g_hmac_update(hmac, data, (gssize)length);
    g_hmac_get_digest(hmac, signature, &size);
}

/* Takes as long wherever the first difference is. */
static bool
is_signed(const uint8_t *data, size_t length, GBytes *key)
{
    uint8_t signature[SIGNATURE_BYTES], difference = 0;

    sign(data, length, key, signature);
    for (size_t i = 0; i < SIGNATURE_BYTES; i++) {
        difference |= signature[i] ^ data[length + i];
    }
    return difference == 0;
}

GBytes *
ping_encode(const Ping *ping, GBytes *key)
{
    GByteArray *bytes = g_byte_array_new();
    uint8_t signature[SIGNATURE_BYTES];

    q_put_u8(bytes, (uint8_t)ping->kind);
    q_put_u32(bytes, ping->from);
    q_put_u32(bytes, ping->via);
    q_put_u32(bytes, ping->to);
    q_put_u64(bytes, ping->nonce);
    q_put_svar(bytes, ping->asked_ms);
    q_put_u8(bytes, ping->stalled);
    q_put_u8(bytes, ping->only_you);
    if (ping->kind == PING_REPORT) {
        q_put_u8(bytes, ping->quorate);
        q_put_var(bytes, ping->heard_count);
        for (size_t i = 0; i < ping->heard_count; i++) {
            q_put_u32(bytes, ping->heard[i]);
        }
    }
    sign(bytes->data, bytes->len, key, signature);
    return g_byte_array_free_to_bytes(g_byte_array_append(bytes, signature, sizeof signature));
}

bool
ping_decode(Ping *ping, const void *data, size_t length, GBytes *key)
{
    QReader reader;

    if (length < SIGNATURE_BYTES || !is_signed(data, length - SIGNATURE_BYTES, key)) {
        return false;
    }
    q_reader_init(&reader, data, length - SIGNATURE_BYTES);
    ping->kind = q_get_u8(&reader);
    ping->from = q_get_u32(&reader);
    ping->via = q_get_u32(&reader);
    ping->to = q_get_u32(&reader);
    ping->nonce = q_get_u64(&reader);
    ping->asked_ms = q_get_svar(&reader);
    ping->stalled = q_get_u8(&reader) != 0;
    ping->only_you = q_get_u8(&reader) != 0;
    ping->quorate = ping->kind == PING_REPORT && q_get_u8(&reader) != 0;
    ping->heard_count = ping->kind == PING_REPORT ? q_get_var_max(&reader, RING_PEERS_MAX) : 0;
    for (size_t i = 0; i < ping->heard_count && !reader.failed; i++) {
        ping->heard[i] = q_get_u32(&reader);
    }
    return q_reader_done(&reader) && ping->kind <= PING_REPORT;
}

GBytes *
ping_encode_probe(const LinkProbe *probe, GBytes *key)
{
    g_autoptr(GByteArray) header = g_byte_array_new();
    size_t length = MAX(probe->bytes, LINK_PROBE_SMALL_BYTES);
    uint8_t *datagram = g_malloc0(length);

    q_put_u8(header, PROBE_MARK + probe->is_echo);
    q_put_u32(header, probe->from);
    q_put_u32(header, probe->to);
    q_put_u8(header, probe->link);
    q_put_u8(header, (uint8_t)probe->kind);
    q_put_u64(header, probe->nonce);
    q_put_u32(header, probe->round);
    q_put_u32(header, (uint32_t)length);
    q_put_u8(header, probe->is_echo ? probe->hears : probe->fits);
    q_put_u8(header, probe->own_faults);
    q_put_u8(header, probe->troubled);
    g_assert(header->len == PROBE_HEADER_BYTES);
    memcpy(datagram, header->data, PROBE_HEADER_BYTES);
    sign(datagram, PROBE_HEADER_BYTES, key, datagram + PROBE_HEADER_BYTES);
    return g_bytes_new_take(datagram, length);
}

bool
ping_decode_probe(LinkProbe *probe, const void *data, size_t length, GBytes *key)
{
    QReader reader;

    if (length < LINK_PROBE_SMALL_BYTES || (*(const uint8_t *)data & ~1) != PROBE_MARK
        || !is_signed(data, PROBE_HEADER_BYTES, key)) {
        return false;
    }
    q_reader_init(&reader, data, PROBE_HEADER_BYTES);
    probe->is_echo = q_get_u8(&reader) != PROBE_MARK;
    probe->from = q_get_u32(&reader);
    probe->to = q_get_u32(&reader);
    probe->link = q_get_u8(&reader);
    probe->kind = q_get_u8(&reader);
    probe->nonce = q_get_u64(&reader);
    probe->round = q_get_u32(&reader);
    probe->bytes = q_get_u32(&reader);
    probe->hears = probe->fits = 0;
    *(probe->is_echo ? &probe->hears : &probe->fits) = q_get_u8(&reader);
    probe->own_faults = q_get_u8(&reader);
    probe->troubled = q_get_u8(&reader);
    probe->link_works = false;
    return probe->bytes == length;
}

/* ------------------------------------------------------------------ the socket */

static bool
deliver(PingSocket *pings, size_t length, GBytes *key)
{
    LinkProbe probe;
    Ping ping;

    if (ping_decode_probe(&probe, pings->datagram, length, key)) {
        pings->received.probe(&probe, pings->data);
        return true;
    }
    if (length <= PING_MAX_BYTES && ping_decode(&ping, pings->datagram, length, key)) {
        pings->received.ping(&ping, pings->data);
        return true;
    }
    return false;
}

/* In limited batches: a busy main loop must not lose probes, and a flood must not starve it. */
static gboolean
on_readable(GSocket *socket, GIOCondition condition, gpointer data)
{
    PingSocket *pings = data;

    for (int i = 0; i < BATCH_MAX; i++) {
        ssize_t length =
            recv(g_socket_get_fd(socket), pings->datagram, sizeof pings->datagram, MSG_DONTWAIT);

        if (length < 0) {
            break;
        }
        if (!deliver(pings, (size_t)length, pings->key) && pings->other_key != NULL) {
            deliver(pings, (size_t)length, pings->other_key);
        }
    }
    return G_SOURCE_CONTINUE;
}

/* An overflow would look like packet loss. Datagrams for an unreachable neighbour wait in the send
 * buffer for seconds. */
static void
enlarge_buffer(GSocket *socket, int privileged_option, int option)
{
    if (!g_socket_set_option(socket, SOL_SOCKET, privileged_option, BUFFER_BYTES, NULL)) {
        g_socket_set_option(socket, SOL_SOCKET, option, BUFFER_BYTES, NULL);
    }
}

static bool
listen_on(PingSocket *pings, GSocketFamily family, GError **error)
{
    bool is_six = family == G_SOCKET_FAMILY_IPV6;
    GSocket *socket = g_socket_new(family, G_SOCKET_TYPE_DATAGRAM, G_SOCKET_PROTOCOL_UDP, NULL);
    g_autoptr(GInetAddress) any = g_inet_address_new_any(family);
    g_autoptr(GSocketAddress) address = g_inet_socket_address_new(any, pings->port);

    pings->sockets[is_six] = socket;
    if (socket == NULL) {
        return true; /* then Corosync has no link of this family either */
    }
    g_socket_set_blocking(socket, FALSE);
    packet_priority_as_corosync(g_socket_get_fd(socket));
    enlarge_buffer(socket, SO_RCVBUFFORCE, SO_RCVBUF);
    enlarge_buffer(socket, SO_SNDBUFFORCE, SO_SNDBUF);
    if ((is_six && !g_socket_set_option(socket, IPPROTO_IPV6, IPV6_V6ONLY, 1, error))
        || !g_socket_bind(socket, address, FALSE, error)) {
        return false;
    }
    pings->sources[is_six] = g_socket_create_source(socket, G_IO_IN, NULL);
    g_source_set_callback(pings->sources[is_six], G_SOURCE_FUNC(on_readable), pings, NULL);
    /* Otherwise GLib removes the descriptor from its set during each call, and wakes itself up. */
    g_source_set_can_recurse(pings->sources[is_six], TRUE);
    g_source_attach(pings->sources[is_six], NULL);
    return true;
}

PingSocket *
ping_socket_new(uint16_t port, GBytes *key, PingReceived received, gpointer data, GError **error)
{
    PingSocket *pings = g_new0(PingSocket, 1);

    pings->port = port;
    pings->key = g_bytes_ref(key);
    pings->received = received;
    pings->data = data;
    if (!listen_on(pings, G_SOCKET_FAMILY_IPV4, error)
        || !listen_on(pings, G_SOCKET_FAMILY_IPV6, error)) {
        g_clear_pointer(&pings, ping_socket_free);
    }
    return pings;
}

void
ping_socket_free(PingSocket *pings)
{
    if (pings == NULL) {
        return;
    }
    for (int i = 0; i < FAMILIES; i++) {
        q_source_clear(&pings->sources[i]);
        g_clear_object(&pings->sockets[i]);
    }
    g_bytes_unref(pings->key);
    g_bytes_unref(pings->other_key);
    g_free(pings);
}

void
ping_socket_set_keys(PingSocket *pings, GBytes *key, GBytes *other)
{
    g_bytes_unref(pings->key);
    g_bytes_unref(pings->other_key);
    pings->key = g_bytes_ref(key);
    pings->other_key = other != NULL ? g_bytes_ref(other) : NULL;
}

static void
send_datagram(PingSocket *pings, GBytes *datagram, GInetAddress *address, int flags)
{
    GSocket *socket = pings->sockets[g_inet_address_get_family(address) == G_SOCKET_FAMILY_IPV6];
    g_autoptr(GSocketAddress) to = g_inet_socket_address_new(address, pings->port);
    GOutputVector vector = { g_bytes_get_data(datagram, NULL), g_bytes_get_size(datagram) };

    if (socket != NULL) {
        g_socket_send_message(socket, to, &vector, 1, NULL, 0, flags, NULL, NULL);
    }
}

void
ping_socket_send(PingSocket *pings, const Ping *ping, GInetAddress *address)
{
    g_autoptr(GBytes) datagram = ping_encode(ping, pings->key);

    send_datagram(pings, datagram, address, 0);
}

void
ping_socket_send_probe(PingSocket *pings, const LinkProbe *probe, GInetAddress *address)
{
    g_autoptr(GBytes) datagram = ping_encode_probe(probe, pings->key);

    /* Keeps the neighbour entry valid. ARP has no priority, and its loss on a busy port would cut
     * Corosync's link. */
    send_datagram(pings, datagram, address, probe->link_works ? MSG_CONFIRM : 0);
}
