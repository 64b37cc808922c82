#pragma once
#include <gio/gio.h>
#include <stdbool.h>
#include <stdint.h>

/*
 * Datagrams between the nodes beside Corosync, for when its ring stands still: a node that is not
 * heard is asked through a third one, as in SWIM (Das, Gupta, Motivala 2002: "ping-req"). They are
 * signed with Corosync's key, and what is not is dropped. Nothing that is safe depends on them.
 */

typedef enum {
    PING_WAKE, /* "my ring stands still: look at yours" */
    PING_QUESTION,
    PING_ANSWER,
} PingKind;

typedef struct {
    PingKind kind;
    uint32_t from, via, to; /* node ids; @via is 0 on the direct way */
    uint64_t nonce;         /* of the asking process; the answer repeats it */
    int64_t asked_ms;       /* by the clock of who asks; likewise */
    bool stalled;           /* question: the ring of who asks stands still */
    bool only_you;          /* answer: of its ring it hears all but who asked */
} Ping;

/** ping_encode: Returns: (transfer full): the datagram, signed with @key */
GBytes *ping_encode(const Ping *ping, GBytes *key);
/** ping_decode: Returns: false for anything but a ping that was signed with @key */
bool ping_decode(Ping *ping, const void *data, size_t length, GBytes *key);

typedef struct PingSocket PingSocket;
typedef void (*PingReceived)(const Ping *ping, gpointer data);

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

/** ping_socket_send: never waits; a ping that cannot be sent is a lost one. */
void ping_socket_send(PingSocket *pings, const Ping *ping, GInetAddress *address);
