#pragma once
#include <gio/gio.h>

/* The ports of migrations and volume transfers, which the firewall leaves open between nodes. */
enum { Q_TCP_TRANSFER_FIRST = 60000, Q_TCP_TRANSFER_LAST = 60050 };

/**
 * q_tcp_prepare: for questions and answers between machines.
 * Sends at once: else a short request waits until the end of the handshake before it has been
 * confirmed, which the other side puts off for 40 ms. And asks for a sign of life while nothing is
 * said: a machine that lost its power is noticed within 25 s, and what waits for its bytes ends.
 */
void q_tcp_prepare(GSocket *socket);
