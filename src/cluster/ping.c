#include "cluster/ping.h"
#include <netinet/in.h>
#include "base/wire.h"
#include "sys/loop.h"

/* Corosync signs its own packets with the same key: neither can be taken for the other. */
#define PURPOSE "quorate ping 1"

enum { SIGNATURE_BYTES = 32, DATAGRAM_MAX = 512, FAMILIES = 2 };

struct PingSocket {
    uint16_t port;
    GBytes *key;
    GSocket *sockets[FAMILIES]; /* IPv4, IPv6; NULL: the host has no such */
    GSource *sources[FAMILIES];
    PingReceived received;
    gpointer data;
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

/* ------------------------------------------------------------------ the socket */

/* One at a time: a flood gets no more of the loop than anybody else. */
static gboolean
on_readable(GSocket *socket, GIOCondition condition, gpointer data)
{
    PingSocket *pings = data;
    char datagram[DATAGRAM_MAX];
    gssize length = g_socket_receive(socket, datagram, sizeof datagram, NULL, NULL);
    Ping ping;

    if (length > 0 && ping_decode(&ping, datagram, (size_t)length, pings->key)) {
        pings->received(&ping, pings->data);
    }
    return G_SOURCE_CONTINUE;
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
    if ((is_six && !g_socket_set_option(socket, IPPROTO_IPV6, IPV6_V6ONLY, 1, error))
        || !g_socket_bind(socket, address, FALSE, error)) {
        return false;
    }
    pings->sources[is_six] = g_socket_create_source(socket, G_IO_IN, NULL);
    g_source_set_callback(pings->sources[is_six], G_SOURCE_FUNC(on_readable), pings, NULL);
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
    g_free(pings);
}

void
ping_socket_send(PingSocket *pings, const Ping *ping, GInetAddress *address)
{
    GSocket *socket = pings->sockets[g_inet_address_get_family(address) == G_SOCKET_FAMILY_IPV6];
    g_autoptr(GSocketAddress) to = g_inet_socket_address_new(address, pings->port);
    g_autoptr(GBytes) datagram = ping_encode(ping, pings->key);

    if (socket != NULL) {
        g_socket_send_to(socket, to, g_bytes_get_data(datagram, NULL), g_bytes_get_size(datagram),
                         NULL, NULL);
    }
}
