#pragma once
#include "network/core/state.h"

/* Single attempts to reach another host. Each takes about a second at most, in any thread. */

#define NETWORK_DEFAULT_ROUTES "route show table all default"

/** network_probe_ip: appends the rows that `ip -json @arguments` prints to the array @key of @into
 */
bool network_probe_ip(JsonObject *into, const char *key, const char *arguments, GError **error);

/** network_probe_gateways: (transfer container): the rows with "gateway" and "dev" of the default
 *  routes in @state */
GPtrArray *network_probe_gateways(JsonObject *state);

/* How much of a connection works. A level includes those before it. */
typedef enum { SERVER_UNREACHABLE, SERVER_CONNECTS, SERVER_ECHOES_FULL_SIZE } NetworkServerLevel;
typedef enum {
    GATEWAY_UNUSED,
    GATEWAY_ROUTED,
    GATEWAY_RESOLVES,
    GATEWAY_ECHOES
} NetworkGatewayLevel;

/* @address: numeric */
NetworkServerLevel network_probe_server(const char *address, uint16_t port,
                                        uint32_t mark); /* SO_MARK, or 0 */
NetworkGatewayLevel network_probe_gateway(const char *address);

/** network_probe_host: for a host without a TCP port. GATEWAY_UNUSED: there is no route, or the
 *  host is on the node's own network and does not respond to ARP or NDP. */
NetworkGatewayLevel network_probe_host(const char *address);
