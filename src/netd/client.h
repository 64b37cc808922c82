#pragma once
#include "base/json.h"
#include "sys/paths.h"

/* Requests to this node's quorate-netd. Root only. */

#define NETD_SOCKET Q_RUN_DIR "/netd.sock"

enum { NETD_TIMEOUT_MS = 5000 }; /* how long the start of a VM waits for its network */

/**
 * netd_call:
 * @op: "MODULE.VERB", e.g. "firewall.attach"; it must be safe to repeat
 * @arguments: (transfer full) (nullable)
 *
 * Waits for the response. While the daemon restarts or has no connection to quorate-cfsd, the
 * request is retried until @timeout_ms has passed.
 *
 * Returns: (transfer full): the response; %NULL with the module's error, or with
 *   Q_ERROR_UNREACHABLE if there was no response in time
 */
JsonObject *netd_call(const char *op, JsonObject *arguments, int timeout_ms, GError **error);
