#pragma once
#include "api/call.h"
#include "http/kept.h"

/**
 * http_forward: an ApiHost's forward: the call on another member over HTTPS, both certificates of
 * the cluster's CA, the other's name checked; as the caller's ticket or token says, else as root by
 * a PVENODE ticket (this process must be able to read the node's key then).
 *
 * Waits; connect 3 s, 30 s of silence. Errors: Q_ERROR_UNREACHABLE with HTTP status 595 (offline,
 * no connection) or 596 (TLS, silence), Q_ERROR_INTERNAL "no such cluster node 'x'", else what the
 * other node answered.
 */
JsonNode *http_forward(const ApiSession *session, const char *node, ApiVerb verb, const char *path,
                       JsonObject *parameters, ApiExtra *extra, GError **error);

/** http_forward_kept: the same, but a GET goes by a connection of @kept and leaves one there. If
 *  that has died meanwhile, it is asked once more by a new one. A change never is: nobody could
 *  tell whether it was made. */
JsonNode *http_forward_kept(HttpKept *kept, const ApiSession *session, const char *node,
                            ApiVerb verb, const char *path, JsonObject *parameters, ApiExtra *extra,
                            GError **error);

/** http_forward_unverified: a call to @address without a ticket. Any certificate is accepted, so
 *  the caller must protect the parameters and authenticate the response. */
JsonNode *http_forward_unverified(const char *own_node, const char *node, const char *address,
                                  ApiVerb verb, const char *path, JsonObject *parameters,
                                  GError **error);

/**
 * http_forward_tunnel: an ApiHost's tunnel: a connection for bytes both ways, which the other node
 * gives to a process for @path. As root of this node; certificates and errors as above.
 *
 * Returns: (transfer full): pass it to tunnel_bypass_take() before using it
 */
GIOStream *http_forward_tunnel(const ApiSession *session, const char *node, const char *address,
                               const char *path, GError **error);

/** http_forward_open: the same call, but the connection itself, once the request is out: pollable,
 * and the answer has still to be read. @lines: further header lines. Returns: (transfer full) */
GIOStream *http_forward_open(const ApiSession *session, const char *node, ApiVerb verb,
                             const char *path, JsonObject *parameters, const char *lines,
                             GError **error);
