#pragma once
#include "base/error.h"

/**
 * storage_reach: whether a server answers a TCP connection; nothing is sent
 * @host: name or address, also "HOST:PORT" and "[ADDRESS]:PORT"
 * @port: where @host names none
 *
 * Errors: Q_ERROR_UNREACHABLE "connect 10.0.0.9:2049: timed out"
 */
bool storage_reach(const char *host, uint16_t port, int wait_ms, GError **error);
