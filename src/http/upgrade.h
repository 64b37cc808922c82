#pragma once
#include "http/server.h"

/*
 * Bytes between nodes that neither QEMU nor a call carries: a request with `Upgrade:
 * quorate-stream` and a PVENODE ticket for its path. proxyd has seen the other node's certificate
 * and passes bytes on; apid checks the ticket and gives the connection to a process of its own,
 * which then bypasses proxyd if it can (cluster/tunnel_bypass.h).
 */
#define HTTP_TUNNEL_PROTOCOL "quorate-stream"

bool http_wants_tunnel(const HttpRequest *request);

/** http_tunnel_serve: runs `quorate stream PATH MEMBER` on the connection of @request. */
void http_tunnel_serve(HttpRequest *request, const char *path, const char *member);
