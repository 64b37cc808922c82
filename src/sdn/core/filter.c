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

#define ACCEPT(accepts, ...) g_array_append_vals((accepts), &(SdnAccept){ __VA_ARGS__ }, 1)

/* Echo requests test the path's MTU after an apply. @with_peers: (nullable) */
static void
accept_peers(GArray *accepts, const SdnItem *with_peers, uint8_t protocol, int64_t port)
{
    g_autoptr(GArray) peers = with_peers != NULL ? sdn_get_ips(with_peers, "peers") : NULL;

    for (guint i = 0; peers != NULL && i < 2 * peers->len; i++) {
        QIp peer = g_array_index(peers, QIp, i / 2);
        bool outgoing = i % 2 == 1, is_ipv6 = peer.family == 6;

        ACCEPT(accepts, outgoing, peer.family, protocol, (uint16_t)port, .peer = peer);
        if (protocol == IPPROTO_UDP) {
            ACCEPT(accepts, outgoing, peer.family, is_ipv6 ? IPPROTO_ICMPV6 : IPPROTO_ICMP,
                   .icmp_type = is_ipv6 ? ICMP6_ECHO_REQUEST : ICMP_ECHO, .peer = peer);
        }
    }
}

static bool
serves_family(const SdnItem *vnet, int family)
{
    for (guint i = 0; i < vnet->children->len; i++) {
        const SdnItem *subnet = vnet->children->pdata[i];

        if (subnet->network.address.family == family && sdn_dhcp_serves(subnet)) {
            return true;
        }
    }
    return false;
}

static void
accept_dnsmasq(GArray *accepts, const SdnItem *vnet, uint8_t family)
{
    const char *name = vnet->id;

    ACCEPT(accepts, false, family, IPPROTO_UDP, family == 4 ? DHCP_SERVER : DHCP6_SERVER,
           .interface = name);
    ACCEPT(accepts, true, family, IPPROTO_UDP, family == 4 ? DHCP_CLIENT : DHCP6_CLIENT,
           .interface = name);
    ACCEPT(accepts, false, family, IPPROTO_UDP, DNS_PORT, .interface = name);
    ACCEPT(accepts, false, family, IPPROTO_TCP, DNS_PORT, .interface = name);
    if (family == 6) {
        ACCEPT(accepts, false, 6, IPPROTO_ICMPV6, .icmp_type = ND_ROUTER_SOLICIT,
               .interface = name);
        ACCEPT(accepts, true, 6, IPPROTO_ICMPV6, .icmp_type = ND_ROUTER_ADVERT, .interface = name);
    }
}

static void
accept_zone(GArray *accepts, const SdnConfig *running, const SdnItem *zone)
{
    const SdnItem *controller =
        sdn_config_find(running, SDN_CONTROLLER, sdn_get(zone, "controller"));
    int64_t port = sdn_get_int(zone, "vxlan-port", SDN_VXLAN_PORT);

    if (sdn_is(zone, "vxlan evpn") && port > 0 && port <= G_MAXUINT16) {
        accept_peers(accepts, sdn_is(zone, "vxlan") ? zone : controller, IPPROTO_UDP, port);
    }
    if (sdn_is(zone, "evpn")) {
        accept_peers(accepts, controller, IPPROTO_TCP, BGP_PORT);
    }
    for (guint i = 0; i < zone->children->len; i++) {
        const SdnItem *vnet = zone->children->pdata[i];
        g_autofree char *invalid = sdn_id_complaint(SDN_VNET, vnet->id);

        for (uint8_t family = 4; invalid == NULL && family <= 6; family += 2) {
            if (serves_family(vnet, family)) {
                accept_dnsmasq(accepts, vnet, family);
            }
        }
    }
}

GArray *
sdn_filter_accepts(const SdnConfig *running, const char *node)
{
    GArray *accepts = g_array_new(FALSE, FALSE, sizeof(SdnAccept));

    for (guint i = 0; i < running->items[SDN_ZONE]->len; i++) {
        if (sdn_zone_is_on(running->items[SDN_ZONE]->pdata[i], node)) {
            accept_zone(accepts, running, running->items[SDN_ZONE]->pdata[i]);
        }
    }
    accept_peers(accepts, sdn_node_controller(running, node), IPPROTO_TCP, BGP_PORT);
    return accepts;
}
