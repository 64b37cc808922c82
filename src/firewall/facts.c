/* The addresses of this host, of the other nodes and of the witness. */
#include "firewall/load.h"
#include <errno.h>
#include <gio/gio.h>
#include <ifaddrs.h>
#include <netdb.h>
#include <netinet/in.h>
#include <string.h>
#include "firewall/facts.h"
#include "firewall/load_flows.h"
#include "netdev/link.h"
#include "sys/clock.h"

QIp
fw_address_from_socket(const struct sockaddr *socket)
{
    QIp address = { 0 };

    if (socket != NULL && socket->sa_family == AF_INET) {
        address.family = 4;
        memcpy(address.bytes, &((const struct sockaddr_in *)socket)->sin_addr, 4);
    } else if (socket != NULL && socket->sa_family == AF_INET6) {
        const struct in6_addr *in6 = &((const struct sockaddr_in6 *)socket)->sin6_addr;
        bool mapped = IN6_IS_ADDR_V4MAPPED(in6);

        address.family = mapped ? 4 : 6;
        memcpy(address.bytes, in6->s6_addr + (mapped ? 12 : 0), mapped ? 4 : 16);
    }
    return address;
}

bool
fw_address_is_loopback(const QIp *address)
{
    return q_cidr_contains(&(QCidr){ { 4, { 127 } }, 8 }, address)
           || q_cidr_contains(&(QCidr){ { 6, { [15] = 1 } }, 128 }, address);
}

bool
fw_address_is_local(const QIp *address)
{
    return fw_address_is_loopback(address)
           || q_cidr_contains(&(QCidr){ { 6, { 0xfe, 0x80 } }, 10 }, address);
}

/* Connecting a UDP socket only looks up the route. */
static QIp
source_for(const QIp *remote)
{
    enum { ANY_PORT = 9 };
    g_autoptr(GInetAddress) address = g_inet_address_new_from_bytes(
        remote->bytes, remote->family == 4 ? G_SOCKET_FAMILY_IPV4 : G_SOCKET_FAMILY_IPV6);
    g_autoptr(GSocketAddress) peer = g_inet_socket_address_new(address, ANY_PORT);
    g_autoptr(GSocket) socket = g_socket_new(g_inet_address_get_family(address),
                                             G_SOCKET_TYPE_DATAGRAM, G_SOCKET_PROTOCOL_UDP, NULL);
    struct sockaddr_storage local = { 0 };
    socklen_t length = sizeof local;

    if (socket == NULL || !g_socket_connect(socket, peer, NULL, NULL)
        || getsockname(g_socket_get_fd(socket), (struct sockaddr *)&local, &length) != 0) {
        return (QIp){ 0 };
    }
    return fw_address_from_socket((const struct sockaddr *)&local);
}

FwRoute
fw_route_to(const GArray *own, const QIp *remote)
{
    FwRoute route = { source_for(remote) };

    for (guint i = 0; own != NULL && i < own->len; i++) {
        const FwOwnAddress *each = &g_array_index(own, FwOwnAddress, i);

        if (q_ip_compare(&each->cidr.address, &route.source) == 0) {
            g_strlcpy(route.interface, each->interface, sizeof route.interface);
        }
    }
    return route;
}

void
fw_resolve_host(const char *name, GArray *prefixes)
{
    const struct addrinfo hints = { .ai_socktype = SOCK_DGRAM };
    struct addrinfo *list = NULL;

    if (name == NULL || getaddrinfo(name, NULL, &hints, &list) != 0) {
        return;
    }
    for (const struct addrinfo *each = list; each != NULL; each = each->ai_next) {
        QIp address = fw_address_from_socket(each->ai_addr);
        QCidr prefix = q_cidr_of(&address);

        if (address.family != 0) {
            g_array_append_val(prefixes, prefix);
        }
    }
    freeaddrinfo(list);
}

GArray *
fw_own_addresses(GError **error)
{
    struct ifaddrs *list = NULL;

    if (getifaddrs(&list) != 0) {
        q_set_error_errno(error, errno, "cannot list the addresses of this host");
        return NULL;
    }
    GArray *addresses = g_array_new(FALSE, FALSE, sizeof(FwOwnAddress));
    for (const struct ifaddrs *each = list; each != NULL; each = each->ifa_next) {
        FwOwnAddress own = { .cidr.address = fw_address_from_socket(each->ifa_addr) };
        QIp mask = fw_address_from_socket(each->ifa_netmask);

        for (size_t i = 0; i < sizeof mask.bytes; i++) {
            own.cidr.length += __builtin_popcount(mask.bytes[i]);
        }
        g_strlcpy(own.interface, each->ifa_name, sizeof own.interface);
        own.interface[strcspn(own.interface, ":")] = '\0'; /* the label "eth0:1" */
        if (own.cidr.address.family != 0 && !fw_address_is_local(&own.cidr.address)) {
            g_array_append_val(addresses, own);
        }
    }
    freeifaddrs(list);
    return addresses;
}

/* On an error the last known ones stay. */
static void
load_interfaces(FwInputs *inputs)
{
    g_autoptr(GArray) own = fw_own_addresses(NULL);
    GHashTable *alt_names = netdev_alt_names_read(NULL);

    if (own != NULL) {
        g_array_set_size(inputs->interfaces, 0);
    }
    for (guint i = 0; own != NULL && i < own->len; i++) {
        g_array_append_val(inputs->interfaces, g_array_index(own, FwOwnAddress, i).cidr);
    }
    if (alt_names != NULL) {
        g_hash_table_unref(inputs->alt_names);
        inputs->alt_names = alt_names;
    }
}

/* @known: (nullable): the address that the other nodes know this one by */
static void
load_own_address(FwInputs *inputs, const char *known)
{
    g_autoptr(GArray) candidates = fw_prefixes_new();

    fw_resolve_host(known != NULL ? known : inputs->node, candidates);
    g_array_append_vals(candidates, inputs->interfaces->data, inputs->interfaces->len);
    for (guint i = 0; i < candidates->len; i++) {
        const QIp *address = &g_array_index(candidates, QCidr, i).address;
        if (!fw_address_is_local(address)) {
            inputs->address = *address;
            return;
        }
    }
}

static const char *
known_address(const FlowSources *sources)
{
    for (guint i = 0; i < sources->nodes->len; i++) {
        const FlowNode *node = sources->nodes->pdata[i];

        if (strcmp(node->name, sources->local_node) == 0) {
            return node->address;
        }
    }
    return NULL;
}

/* A node that has missed a change of corosync.conf gets the file from a peer, and needs its flows
 * to reach quorum. Those of /etc/pve stay, as Corosync may not have loaded the new file yet. */
static void
add_newer_corosync_flows(GPtrArray *flows, const FlowSources *shared)
{
    g_autoptr(FlowSources) own = flow_sources_new(shared->local_node);
    int64_t shared_version = shared->corosync != NULL ? corosync_conf_version(shared->corosync) : 0;

    own->corosync = fw_host_corosync_conf();
    if (own->corosync != NULL && corosync_conf_version(own->corosync) > shared_version) {
        g_ptr_array_extend_and_steal(flows, flows_required(own, own->local_node));
    }
}

bool
fw_load_facts(FwInputs *inputs, CfsClient *cfs, GError **error)
{
    g_autoptr(FlowSources) sources = flow_sources_new(inputs->node);

    inputs->now_s = q_clock_wall_s();
    load_interfaces(inputs);
    if (cfs != NULL && !fw_flow_sources_read_cluster(sources, cfs, error)) {
        return false;
    }
    load_own_address(inputs, known_address(sources));

    g_autoptr(GPtrArray) flows = flows_required(sources, inputs->node);
    if (cfs != NULL) {
        add_newer_corosync_flows(flows, sources);
    }
    /* Without a time limit: a node whose name is left unresolved would be cut off. */
    for (guint i = 0; i < flows->len; i++) {
        Flow *flow = flows->pdata[i];

        fw_resolve_host(flow_has_name(flow) ? flow->host : NULL, flow->addresses);
    }
    flows_replace(inputs->flows, FLOW_BETWEEN_NODES | FLOW_KIND(FLOW_ARBITER), flows);
    return true;
}
