/* The addresses of this host, of the other nodes and of the witness. */
#include "firewall/load.h"
#include <gio/gio.h>
#include <ifaddrs.h>
#include <netdb.h>
#include <netinet/in.h>
#include <string.h>
#include "cfs/datacenter.h"
#include "cfs/queries.h"
#include "cluster/corosync_conf.h"
#include "firewall/core/names.h"
#include "firewall/facts.h"
#include "witness/client.h"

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
fw_route_to(const QIp *remote)
{
    FwRoute route = { source_for(remote) };
    struct ifaddrs *list = NULL;

    if (route.source.family == 0 || getifaddrs(&list) != 0) {
        return route;
    }
    for (const struct ifaddrs *each = list; each != NULL; each = each->ifa_next) {
        QIp address = fw_address_from_socket(each->ifa_addr);

        if (q_ip_compare(&address, &route.source) == 0) {
            g_strlcpy(route.interface, each->ifa_name, sizeof route.interface);
            route.interface[strcspn(route.interface, ":")] = '\0'; /* the label "eth0:1" */
        }
    }
    freeifaddrs(list);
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

static void
load_interfaces(FwInputs *inputs)
{
    struct ifaddrs *list = NULL;

    if (getifaddrs(&list) != 0) {
        return; /* the last known ones stay */
    }
    g_array_set_size(inputs->interfaces, 0);
    for (const struct ifaddrs *each = list; each != NULL; each = each->ifa_next) {
        QCidr prefix = { fw_address_from_socket(each->ifa_addr) };
        QIp mask = fw_address_from_socket(each->ifa_netmask);

        for (size_t i = 0; i < sizeof mask.bytes; i++) {
            prefix.length += __builtin_popcount(mask.bytes[i]);
        }
        if (prefix.address.family != 0 && !fw_address_is_local(&prefix.address)) {
            g_array_append_val(inputs->interfaces, prefix);
        }
    }
    freeifaddrs(list);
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

static void
load_members(FwInputs *inputs, JsonObject *nodes)
{
    g_autoptr(GList) names = nodes != NULL ? json_object_get_members(nodes) : NULL;
    JsonObject *own = nodes != NULL ? q_json_object(nodes, inputs->node) : NULL;

    load_own_address(inputs, own != NULL ? q_json_string(own, "ip", NULL) : NULL);
    for (const GList *name = names; name != NULL; name = name->next) {
        JsonArray *addresses = q_json_array(q_json_object(nodes, name->data), "addresses");

        for (guint i = 0; addresses != NULL && i < json_array_get_length(addresses); i++) {
            fw_resolve_host(json_array_get_string_element(addresses, i), inputs->cluster_addresses);
        }
    }
}

static void
load_corosync_ports(FwInputs *inputs, const char *text)
{
    g_autoptr(CorosyncConf) conf = corosync_conf_parse(text, NULL);
    bool standard = true;

    for (int link = 0; conf != NULL && link < COROSYNC_LINKS; link++) {
        uint16_t port = corosync_conf_link_port(conf, link);
        /* The nodes ping each other on the port below that of link 0. */
        FwPorts ports = { true, link == 0 ? port - 1 : port, port };

        standard = standard && port == COROSYNC_PORT + link;
        if (link == 0 || corosync_conf_interface(conf, link, &(int){ 0 })) {
            g_array_append_val(inputs->corosync_ports, ports);
        }
    }
    if (standard) {
        g_array_set_size(inputs->corosync_ports, 0);
    }
}

static void
load_witness(FwInputs *inputs, const char *text)
{
    g_auto(WitnessConf) conf = { 0 };

    if (!witness_conf_parse(text, &conf)) {
        return;
    }
    g_autoptr(GSocketConnectable) witness =
        g_network_address_parse(conf.address, WITNESS_PORT, NULL);
    if (witness != NULL) {
        fw_resolve_host(g_network_address_get_hostname(G_NETWORK_ADDRESS(witness)),
                        inputs->witness_addresses);
        inputs->witness_port = g_network_address_get_port(G_NETWORK_ADDRESS(witness));
    }
}

static void
load_network(FwInputs *inputs, CfsClient *cfs, const char *key)
{
    g_autofree char *network = datacenter_network(cfs, key);

    if (network != NULL) {
        fw_prefixes_add(inputs->cluster_addresses, network);
    }
}

bool
fw_load_facts(FwInputs *inputs, CfsClient *cfs, GError **error)
{
    inputs->now_s = g_get_real_time() / G_USEC_PER_SEC;
    load_interfaces(inputs);
    if (cfs == NULL) {
        load_own_address(inputs, NULL);
        return true;
    }
    g_autoptr(JsonObject) members = cfs_client_call(cfs, "members", NULL, CFS_TIMEOUT_MS, error);
    g_autofree char *corosync =
        members != NULL ? cfs_read_or_empty(cfs, "corosync.conf", NULL, error) : NULL;
    g_autofree char *witness =
        corosync != NULL ? cfs_read_or_empty(cfs, WITNESS_FILE, NULL, error) : NULL;
    if (witness == NULL) {
        return q_prefix_error(error, "cannot read the addresses of the cluster: ");
    }
    g_array_set_size(inputs->cluster_addresses, 0);
    g_array_set_size(inputs->corosync_ports, 0);
    g_array_set_size(inputs->witness_addresses, 0);
    load_members(inputs, q_json_object(members, "nodelist"));
    load_network(inputs, cfs, "migration");
    load_network(inputs, cfs, "replication");
    load_corosync_ports(inputs, corosync);
    load_witness(inputs, witness);
    return true;
}
