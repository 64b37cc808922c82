#pragma once
#include <sys/socket.h>
#include "firewall/core/address.h"

/** fw_address_from_socket: @socket (nullable). An IPv4-mapped address becomes IPv4. */
QIp fw_address_from_socket(const struct sockaddr *socket);

bool fw_address_is_loopback(const QIp *address);
bool fw_address_is_local(const QIp *address); /* loopback or link-local */

typedef struct {
    QCidr cidr; /* with the length of its network */
    char interface[16];
} FwOwnAddress;

/** fw_own_addresses: Returns: (transfer full) (element-type FwOwnAddress): those of this host,
 *  without loopback and link-local ones */
GArray *fw_own_addresses(GError **error);

typedef struct {
    QIp source;         /* family 0: there is no route */
    char interface[16]; /* that has the address `source`, or "" */
} FwRoute;

/** fw_route_to: how this host would reach @remote. Sends nothing.
 *  @own: (nullable): from fw_own_addresses() */
FwRoute fw_route_to(const GArray *own, const QIp *remote);

/** fw_resolve_host: appends the addresses of @name (nullable), a host name or an address, to
 *  @prefixes. Appends nothing if it does not resolve. */
void fw_resolve_host(const char *name, GArray *prefixes);
