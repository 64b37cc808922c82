#pragma once
#include <gio/gio.h>
#include <stdbool.h>
#include <stdint.h>
#include "cluster/core/link_health.h"

/* Pings as UDP datagrams beside Corosync. They are signed with its key; others are dropped. */

/** ping_encode: Returns: (transfer full): the datagram, signed with @key */
GBytes *ping_encode(const Ping *ping, GBytes *key);
/** ping_decode: Returns: false for anything but a ping that was signed with @key */
bool ping_decode(Ping *ping, const void *data, size_t length, GBytes *key);

/* A link probe is padded to its size after the signature. Earlier releases drop it. */
GBytes *ping_encode_probe(const LinkProbe *probe, GBytes *key); /* (transfer full) */
bool ping_decode_probe(LinkProbe *probe, const void *data, size_t length, GBytes *key);

typedef struct PingSocket PingSocket;
typedef struct {
    void (*ping)(const Ping *ping, gpointer data);
    void (*probe)(const LinkProbe *probe, gpointer data);
} PingReceived;

/**
 * ping_socket_new:
 * @port: UDP, of IPv4 and IPv6; the same on all nodes
 * @received: called from the default main loop
 *
 * Returns: (transfer full): NULL with GIO's error if the port cannot be had
 */
PingSocket *ping_socket_new(uint16_t port, GBytes *key, PingReceived received, gpointer data,
                            GError **error);
void ping_socket_free(PingSocket *pings); /* NULL is fine */

/** ping_socket_set_keys: signs with @key from now on, and also accepts @other (nullable). */
void ping_socket_set_keys(PingSocket *pings, GBytes *key, GBytes *other);

/** ping_socket_send: never waits; a ping that cannot be sent is a lost one. */
void ping_socket_send(PingSocket *pings, const Ping *ping, GInetAddress *address);
void ping_socket_send_probe(PingSocket *pings, const LinkProbe *probe, GInetAddress *address);
