/* The addresses of this host, of the other nodes and of the witness. */
#include "firewall/load.h"
#include <errno.h>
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
#include "firewall/nodes.h"
#include "netdev/link.h"
#include "sys/clock.h"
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
load_qdevice(FwInputs *inputs, const char *text)
{
    enum { QNETD_PORT = 5403 };
    g_autoptr(CorosyncConf) conf = corosync_conf_parse(text, NULL);
    const char *given = conf != NULL ? corosync_conf_get(conf, "quorum.device.net", "port") : NULL;
    guint64 port = QNETD_PORT;

    if (conf != NULL
        && (given == NULL || g_ascii_string_to_unsigned(given, 10, 1, UINT16_MAX, &port, NULL))) {
        fw_resolve_host(corosync_conf_get(conf, "quorum.device.net", "host"),
                        inputs->qdevice_addresses);
        inputs->qdevice_port = (uint16_t)port;
    }
}

static void
add_node_addresses(FwInputs *inputs, const GArray *addresses, const QCidr *network)
{
    for (guint i = 0; i < addresses->len; i++) {
        QCidr address = q_cidr_of(&g_array_index(addresses, QCidr, i).address);

        if (q_cidr_contains(network, &address.address)) {
            g_array_append_val(inputs->cluster_addresses, address);
        }
    }
}

/* The nodes' addresses in the network of @key in datacenter.cfg. @nodes: (nullable) */
static void
load_network(FwInputs *inputs, CfsClient *cfs, JsonObject *nodes, const char *key)
{
    g_autofree char *text = nodes != NULL ? datacenter_network(cfs, key) : NULL;
    QCidr network;

    if (text == NULL || !q_cidr_parse(text, &network)) {
        return;
    }
    g_autoptr(GList) names = json_object_get_members(nodes);
    bool has_unknown = false;

    add_node_addresses(inputs, inputs->interfaces, &network);
    for (const GList *name = names; name != NULL; name = name->next) {
        g_autoptr(GArray) addresses = fw_node_addresses(cfs, name->data);

        if (addresses != NULL) {
            add_node_addresses(inputs, addresses, &network);
        } else if (strcmp(name->data, inputs->node) != 0) {
            has_unknown |= q_json_bool(q_json_object(nodes, name->data), "online", false);
        }
    }
    if (has_unknown) {
        g_array_append_val(inputs->old_node_networks, network);
    }
}

bool
fw_load_facts(FwInputs *inputs, CfsClient *cfs, GError **error)
{
    inputs->now_s = q_clock_wall_s();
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
    g_array_set_size(inputs->qdevice_addresses, 0);
    g_array_set_size(inputs->old_node_networks, 0);

    JsonObject *nodes = q_json_object(members, "nodelist");
    load_members(inputs, nodes);
    load_network(inputs, cfs, nodes, "migration");
    load_network(inputs, cfs, nodes, "replication");
    load_qdevice(inputs, corosync);
    load_corosync_ports(inputs, corosync);
    load_witness(inputs, witness);
    return true;
}
