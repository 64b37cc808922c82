#include "sdn/core/filter.h"
#include <netinet/icmp6.h>
#include <netinet/in.h>
#include <netinet/ip_icmp.h>
#include "sdn/core/plan.h"

enum { SET_ALL, SET_GATEWAY, SET_NO_GATEWAY, SET_DHCP, SETS };
enum { BGP_PORT = 179, DNS_PORT = 53 };
enum { DHCP_SERVER = 67, DHCP_CLIENT = 68, DHCP6_CLIENT = 546, DHCP6_SERVER = 547 };

/* ------------------------------------------------------------------ sets */

char **
sdn_filter_set_names(const char *vnet)
{
    static const char *const suffixes[SETS] = { "-all", "-gateway", "-no-gateway", "-dhcp" };
    g_autofree char *lower = g_ascii_strdown(vnet, -1);
    char **names = g_new0(char *, SETS + 1);

    for (int i = 0; i < SETS; i++) {
        names[i] = g_strconcat(lower, suffixes[i], NULL);
    }
    return names;
}

static GPtrArray *
set_named(GHashTable *sets, const char *name)
{
    GPtrArray *set = g_hash_table_lookup(sets, name);

    if (set == NULL) {
        set = g_ptr_array_new_with_free_func(g_free);
        g_hash_table_insert(sets, g_strdup(name), set);
    }
    return set;
}

/* At each prefix length, the half that does not contain @hole. */
static void
add_without(GPtrArray *set, const QCidr *network, const QIp *hole)
{
    for (int bit = network->length; bit < q_ip_bits(hole); bit++) {
        QCidr half = { *hole, (uint8_t)(bit + 1) };

        half.address.bytes[bit / 8] ^= 0x80 >> (bit % 8);
        half = q_cidr_network(&half);
        g_ptr_array_add(set, g_strdup(Q_CIDR_TEXT(&half)));
    }
}

static void
add_subnet(GPtrArray *const own[SETS], const SdnItem *subnet)
{
    g_autoptr(GArray) ranges = sdn_get_ranges(subnet);
    QIp gateway = { 0 };

    g_ptr_array_add(own[SET_ALL], g_strdup(Q_CIDR_TEXT(&subnet->network)));
    if (sdn_get_ip(subnet, "gateway", &gateway)) {
        g_ptr_array_add(own[SET_GATEWAY], g_strdup(Q_IP_TEXT(&gateway)));
    }
    if (q_cidr_contains(&subnet->network, &gateway)) {
        add_without(own[SET_NO_GATEWAY], &subnet->network, &gateway);
    } else {
        g_ptr_array_add(own[SET_NO_GATEWAY], g_strdup(Q_CIDR_TEXT(&subnet->network)));
    }
    for (guint i = 0; i < ranges->len; i++) {
        const SdnRange *range = &g_array_index(ranges, SdnRange, i);

        g_ptr_array_add(own[SET_DHCP],
                        g_strconcat(Q_IP_TEXT(&range->first), "-", Q_IP_TEXT(&range->last), NULL));
    }
}

static void
add_guests(GHashTable *sets, const GPtrArray *addresses)
{
    for (guint i = 0; addresses != NULL && i < addresses->len; i++) {
        const SdnAddress *address = addresses->pdata[i];

        if (address->vmid != 0) {
            g_autofree char *name = g_strdup_printf("guest-ipam-%u", address->vmid);
            g_ptr_array_add(set_named(sets, name), g_strdup(Q_IP_TEXT(&address->ip)));
        }
    }
}

GHashTable *
sdn_filter_sets(const SdnConfig *running, const SdnIpam *ipam)
{
    GHashTable *sets =
        g_hash_table_new_full(g_str_hash, g_str_equal, g_free, (GDestroyNotify)g_ptr_array_unref);

    for (guint i = 0; i < running->items[SDN_VNET]->len; i++) {
        const SdnItem *vnet = running->items[SDN_VNET]->pdata[i];
        g_auto(GStrv) names = sdn_filter_set_names(vnet->id);
        GPtrArray *own[SETS];

        for (int k = 0; k < SETS; k++) {
            own[k] = set_named(sets, names[k]);
        }
        for (guint k = 0; k < vnet->children->len; k++) {
            const SdnItem *subnet = vnet->children->pdata[k];

            if (subnet->network.address.family != 0) {
                add_subnet(own, subnet);
                add_guests(sets, sdn_ipam_addresses(ipam, subnet));
            }
        }
    }
    return sets;
}

/* ------------------------------------------------------------------ the host's traffic */

/* Echo requests test the path's MTU after an apply. @with_peers: (nullable) */
static void
add_peers(GPtrArray *flows, const SdnItem *with_peers, Flow flow)
{
    g_autoptr(GArray) peers = with_peers != NULL ? sdn_get_ips(with_peers, "peers") : NULL;

    for (guint i = 0; peers != NULL && i < 2 * peers->len; i++) {
        const QIp *peer = &g_array_index(peers, QIp, i / 2);
        char host[Q_IP_TEXT_MAX];
        Flow each = flow;

        each.host = q_ip_text(peer, host);
        each.family = peer->family;
        each.incoming = i % 2 == 0;
        flows_add(flows, &each);
        if (each.protocol == IPPROTO_UDP) {
            each.is_optional = true;
            each.protocol = peer->family == 6 ? IPPROTO_ICMPV6 : IPPROTO_ICMP;
            each.icmp_type = peer->family == 6 ? ICMP6_ECHO_REQUEST : ICMP_ECHO;
            each.port = 0;
            flows_add(flows, &each);
        }
    }
}

/* Returns: (nullable) */
static const SdnItem *
first_served_subnet(const SdnItem *vnet, int family)
{
    for (guint i = 0; i < vnet->children->len; i++) {
        const SdnItem *subnet = vnet->children->pdata[i];

        if (subnet->network.address.family == family && sdn_dhcp_serves(subnet)) {
            return subnet;
        }
    }
    return NULL;
}

static void
add_dnsmasq(GPtrArray *flows, const SdnItem *subnet)
{
    /* clang-format off */
    static const struct {
        const char *service;
        Flow flow;
    } rows[] = {
        { "DHCP", { .family = 4, .incoming = true, .protocol = IPPROTO_UDP, .source_port = DHCP_CLIENT,  .port = DHCP_SERVER } },
        { "DHCP", { .family = 4,                   .protocol = IPPROTO_UDP, .source_port = DHCP_SERVER,  .port = DHCP_CLIENT } },
        { "DHCP", { .family = 6, .incoming = true, .protocol = IPPROTO_UDP, .source_port = DHCP6_CLIENT, .port = DHCP6_SERVER } },
        { "DHCP", { .family = 6,                   .protocol = IPPROTO_UDP, .source_port = DHCP6_SERVER, .port = DHCP6_CLIENT } },
        { "DNS",  {              .incoming = true, .protocol = IPPROTO_UDP, .port = DNS_PORT } },
        { "DNS",  {              .incoming = true, .protocol = IPPROTO_TCP, .port = DNS_PORT, .is_optional = true } },
        { "NDP",  { .family = 6, .incoming = true, .protocol = IPPROTO_ICMPV6, .icmp_type = ND_ROUTER_SOLICIT, .is_optional = true } },
        { "NDP",  { .family = 6,                   .protocol = IPPROTO_ICMPV6, .icmp_type = ND_ROUTER_ADVERT,  .is_optional = true } },
    };
    /* clang-format on */
    const SdnItem *vnet = subnet->parent;

    for (size_t i = 0; i < G_N_ELEMENTS(rows); i++) {
        g_autofree char *what = g_strdup_printf("%s of vnet '%s'", rows[i].service, vnet->id);
        Flow flow = rows[i].flow;

        if (flow.family != 0 && flow.family != subnet->network.address.family) {
            continue;
        }
        flow.kind = FLOW_SDN;
        flow.what = what;
        flow.family = subnet->network.address.family;
        flow.network = subnet->network;
        flow.device = vnet->id;
        sdn_subnet_gateway(subnet, &flow.local);
        flows_add(flows, &flow);
    }
}

static void
add_zone(GPtrArray *flows, const SdnConfig *running, const SdnItem *zone)
{
    const SdnItem *controller =
        sdn_config_find(running, SDN_CONTROLLER, sdn_get(zone, "controller"));
    int64_t port = sdn_get_int(zone, "vxlan-port", SDN_VXLAN_PORT);
    g_autofree char *name = g_strdup_printf("zone '%s'", zone->id);
    g_autofree char *vxlan = g_strconcat("VXLAN of ", name, NULL);
    g_autofree char *bgp = g_strconcat("BGP of ", name, NULL);
    bool is_unused = zone->children->len == 0;

    flows_add(flows, &(Flow){ FLOW_ZONE, name, is_unused, .device = sdn_get(zone, "bridge"),
                              .zone = zone->id });
    if (sdn_is(zone, "vxlan evpn") && port > 0 && port <= G_MAXUINT16) {
        add_peers(flows, sdn_is(zone, "vxlan") ? zone : controller,
                  (Flow){ FLOW_SDN, vxlan, is_unused, .protocol = IPPROTO_UDP, .port = port });
    }
    if (sdn_is(zone, "evpn")) {
        add_peers(flows, controller,
                  (Flow){ FLOW_SDN, bgp, is_unused, .protocol = IPPROTO_TCP, .port = BGP_PORT });
    }
    for (guint i = 0; i < zone->children->len; i++) {
        const SdnItem *vnet = zone->children->pdata[i];
        g_autofree char *invalid = sdn_id_complaint(SDN_VNET, vnet->id);

        for (uint8_t family = 4; invalid == NULL && family <= 6; family += 2) {
            const SdnItem *subnet = first_served_subnet(vnet, family);

            if (subnet != NULL) {
                add_dnsmasq(flows, subnet);
            }
        }
    }
}

void
sdn_filter_add_flows(const SdnConfig *running, const char *node, GPtrArray *flows)
{
    for (guint i = 0; i < running->items[SDN_ZONE]->len; i++) {
        if (sdn_zone_is_on(running->items[SDN_ZONE]->pdata[i], node)) {
            add_zone(flows, running, running->items[SDN_ZONE]->pdata[i]);
        }
    }
    add_peers(
        flows, sdn_node_controller(running, node),
        (Flow){ FLOW_SDN, "the node's BGP session", .protocol = IPPROTO_TCP, .port = BGP_PORT });
}
