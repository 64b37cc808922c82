#pragma once
#include <sys/socket.h>
#include "firewall/core/address.h"

/** fw_address_from_socket: @socket (nullable). An IPv4-mapped address becomes IPv4. */
FwAddress fw_address_from_socket(const struct sockaddr *socket);

bool fw_address_is_local(const FwAddress *address); /* loopback or link-local */

/** fw_resolve_host: appends the addresses of @name (nullable), a host name or an address, to
 *  @prefixes. Appends nothing if it does not resolve. */
void fw_resolve_host(const char *name, GArray *prefixes);
