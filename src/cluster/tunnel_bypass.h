#pragma once
#include <gio/gio.h>
#include "base/error.h"

/*
 * Moves a tunnel (http/upgrade.h) to a connection of its own (peer_stream.h), so that its data does
 * not pass through quorate-proxyd:
 *
 * 1. The request and the response have TUNNEL_BYPASS_HEADER, which only release 0.5.0 checks.
 * 2. The requesting process sends the address by which it has reached the node. The serving process
 *    listens there, and responds with its port and key.
 * 3. The requesting process tries to connect, and reports through the tunnel whether it has. If
 * not, both keep using the tunnel.
 */
#define TUNNEL_BYPASS_HEADER "Quorate-Bypass"
#define TUNNEL_BYPASS_LINE TUNNEL_BYPASS_HEADER ": 1\r\n"
#define TUNNEL_BYPASS_ARGUMENT "bypass" /* of `quorate stream` */

/** tunnel_bypass_expect: notes that @tunnel leads to @address, for tunnel_bypass_take(). */
void tunnel_bypass_expect(GIOStream *tunnel, const char *address);

/**
 * tunnel_bypass_take:
 * @tunnel: (transfer full): nothing has been read from it since the response
 * @unencrypted: applies only if the tunnel is bypassed
 *
 * The thread's current GCancellable interrupts it.
 *
 * Returns: (transfer full): the stream to use. Errors: Q_ERROR_UNREACHABLE: the tunnel is broken
 */
GIOStream *tunnel_bypass_take(GIOStream *tunnel, bool unencrypted, GError **error);

/** tunnel_bypass_problem: (nullable): why an offer on @stream, which is still the tunnel, could not
 *  be taken */
const char *tunnel_bypass_problem(GIOStream *stream);

/**
 * tunnel_bypass_offer:
 * @input_fd, @output_fd: the tunnel. If it is bypassed, they are replaced by /dev/null
 * @expected: false if the descriptors are not a tunnel; they are then used as they are
 *
 * Returns: (transfer full): the stream to use. Errors: Q_ERROR_UNREACHABLE
 */
GIOStream *tunnel_bypass_offer(int input_fd, int output_fd, bool expected, GError **error);
