#include <string.h>
#include "sdn/core/plan_priv.h"

/* The devices of each type of zone and of its vnets. */

enum {
    VXLAN_OVERHEAD = 50,
    VXLAN6_OVERHEAD = 70,
    VLAN_OVERHEAD = 4,
    IPV6_MTU_MIN = 1280,
    FIRST_VRF_TABLE = 10000, /* plus the VNI; above those that administrators use */
};

/* Worse than every route that FRR installs: the metric's first byte is the distance, 255. */
#define LAST_RESORT_METRIC 4278198272U

#define FAIL(planner, item, ...)                                                                   \
    (sdn_plan_fail((planner)->plan, (item)->subject, __VA_ARGS__), false)

static void
set_master(SdnLink *link, const SdnLink *master)
{
    g_strlcpy(link->master, master->name, sizeof link->master);
}

bool
plan_zone_has_gateway(const SdnItem *zone, int family)
{
    for (guint i = 0; i < zone->children->len; i++) {
        const GPtrArray *subnets = ((SdnItem *)zone->children->pdata[i])->children;

        for (guint k = 0; k < subnets->len; k++) {
            QIp gateway;

            if (sdn_subnet_gateway(subnets->pdata[k], &gateway)
                && (family == 0 || gateway.family == family)) {
                return true;
            }
        }
    }
    return false;
}

bool
plan_zone_is_routed(const SdnItem *zone)
{
    return sdn_is(zone, "evpn")
           && (sdn_get(zone, "exitnodes") != NULL || plan_zone_has_gateway(zone, 0));
}

/* @limit: the largest MTU that @device carries for this zone */
static bool
choose_mtu(Planner *planner, Zone *zone, int limit, const SdnLink *device)
{
    const SdnItem *item = zone->item;
    int fixed = GPOINTER_TO_INT(g_hash_table_lookup(planner->config->mtus, item->id));

    if (sdn_get(item, "mtu") == NULL && limit >= SDN_MTU_MIN) {
        g_hash_table_insert(planner->plan->mtus, item->id, GINT_TO_POINTER(limit));
    }
    zone->mtu = (int)sdn_get_int(item, "mtu", fixed != 0 ? fixed : MAX(limit, SDN_MTU_MIN));
    return zone->mtu <= limit
           || FAIL(planner, item, "an MTU of %d does not fit: '%s' has MTU %d, which allows %d",
                   zone->mtu, device->name, device->mtu, limit);
}

/* ------------------------------------------------------------------ vlan and qinq */

static bool
is_uplink(const SdnLink *port)
{
    return !port->ours && !sdn_link_is_guest_port(port);
}

static void
need_vlans(Planner *planner, const SdnItem *owner, const char *device, bool self, SdnVlans vlans)
{
    SdnVlanNeed need = { .self = self, .vlans = vlans, .owner = owner->subject };

    g_strlcpy(need.device, device, sizeof need.device);
    g_array_append_val(planner->plan->vlans, need);
}

/* Passes the VLAN of @owner between a VLAN-aware bridge itself and its uplinks. */
static bool
open_vlan(Planner *planner, const SdnItem *owner, const SdnLink *bridge)
{
    uint16_t tag = (uint16_t)sdn_get_int(owner, "tag", 0);

    if (bridge->untagged == tag) {
        return FAIL(planner, owner, "VLAN %d is the untagged VLAN of bridge '%s'", tag,
                    bridge->name);
    }
    need_vlans(planner, owner, bridge->name, true, (SdnVlans){ tag, tag });
    for (guint i = 0; i < bridge->ports->len; i++) {
        const SdnLink *port = bridge->ports->pdata[i];

        if (is_uplink(port)) {
            need_vlans(planner, owner, port->name, false, (SdnVlans){ tag, tag });
        }
    }
    return true;
}

/* @link: (nullable) */
static SdnLink *
as_vlan(SdnLink *link, const SdnItem *tagged, const char *parent)
{
    if (link != NULL) {
        link->id = (uint32_t)sdn_get_int(tagged, "tag", 0);
        g_strlcpy(link->parent, parent, sizeof link->parent);
    }
    return link;
}

static bool
find_bridge(Planner *planner, Zone *zone)
{
    const char *name = sdn_get(zone->item, "bridge");

    zone->bridge = sdn_host_link(planner->host, name);
    if (zone->bridge == NULL) {
        return FAIL(planner, zone->item, "bridge '%s' does not exist", name);
    }
    if (zone->bridge->kind != SDN_LINK_BRIDGE) {
        return FAIL(planner, zone->item,
                    "'%s' is not a Linux bridge (Open vSwitch is not supported)", name);
    }
    if (zone->bridge->ours) {
        return FAIL(planner, zone->item, "bridge '%s' belongs to SDN and cannot carry a zone",
                    name);
    }
    if (planner->host->lacks & 1U << SDN_LINK_VLAN) {
        return FAIL(planner, zone->item,
                    "the kernel does not support VLAN devices (module 8021q is missing)");
    }
    return choose_mtu(planner, zone,
                      zone->bridge->mtu - (sdn_is(zone->item, "qinq") ? VLAN_OVERHEAD : 0),
                      zone->bridge);
}

static const SdnLink *
only_uplink(const SdnLink *bridge)
{
    const SdnLink *found = NULL;

    for (guint i = 0; i < bridge->ports->len; i++) {
        if (is_uplink(bridge->ports->pdata[i])) {
            if (found != NULL) {
                return NULL;
            }
            found = bridge->ports->pdata[i];
        }
    }
    return found;
}

static bool
add_outer_vlan(Planner *planner, const Zone *zone)
{
    const SdnItem *item = zone->item;
    const SdnLink *bridge = zone->bridge;
    const SdnLink *lower = bridge->vlan_filtering ? bridge : only_uplink(bridge);

    if (lower == NULL) {
        return FAIL(planner, item, "bridge '%s' must be VLAN-aware or have exactly one uplink",
                    bridge->name);
    }
    SdnLink *outer = as_vlan(
        plan_add_link(planner, item, SDN_LINK_VLAN, zone->mtu + VLAN_OVERHEAD, "sv_%s", item->id),
        item, lower->name);
    if (outer == NULL) {
        return false;
    }
    outer->checks_source = true; /* untagged frames that no vnet takes must not reach the node */
    outer->is_8021ad = g_strcmp0(sdn_get(item, "vlan-protocol"), "802.1ad") == 0;
    /* To a bridge that filters the other protocol, the frames are untagged. */
    return !bridge->vlan_filtering || bridge->is_8021ad != outer->is_8021ad
           || open_vlan(planner, item, bridge);
}

static SdnLink *
add_inner_vlan(Planner *planner, const Zone *zone, const SdnItem *vnet)
{
    g_autofree char *outer = g_strconcat("sv_", zone->item->id, NULL);

    if (sdn_get(vnet, "tag") == NULL) {
        return g_hash_table_lookup(planner->plan->by_name, outer);
    }
    return as_vlan(plan_add_link(planner, vnet, SDN_LINK_VLAN, zone->mtu, "qv_%s", vnet->id), vnet,
                   outer);
}

static SdnLink *
add_vlan_of(Planner *planner, const SdnItem *vnet, const SdnLink *lower, int mtu)
{
    return as_vlan(plan_add_link(planner, vnet, SDN_LINK_VLAN, mtu, "%s.%d", lower->name,
                                 (int)sdn_get_int(vnet, "tag", 0)),
                   vnet, lower->name);
}

/* The same bridge BRvTAG as for a NIC with `tag`, joined to the vnet by a veth pair. */
static SdnLink *
add_shared_vlan(Planner *planner, const Zone *zone, const SdnItem *vnet)
{
    const SdnLink *bridge = zone->bridge;
    SdnLink *shared = plan_add_link(planner, vnet, SDN_LINK_BRIDGE, bridge->mtu, "%sv%d",
                                    bridge->name, (int)sdn_get_int(vnet, "tag", 0));

    if (shared == NULL) {
        return NULL;
    }
    shared->shared = true;
    for (guint i = 0; i < bridge->ports->len; i++) {
        const SdnLink *port = bridge->ports->pdata[i];

        if (!is_uplink(port)) {
            continue;
        }
        SdnLink *vlan = add_vlan_of(planner, vnet, port, port->mtu);
        if (vlan == NULL) {
            return NULL;
        }
        vlan->shared = true;
        set_master(vlan, shared);
    }
    SdnLink *inner = plan_add_link(planner, vnet, SDN_LINK_VETH, zone->mtu, "ln_%s", vnet->id);
    SdnLink *outer = plan_add_link(planner, vnet, SDN_LINK_VETH, bridge->mtu, "pr_%s", vnet->id);
    if (inner == NULL || outer == NULL) {
        return NULL;
    }
    g_strlcpy(inner->parent, outer->name, sizeof inner->parent);
    g_strlcpy(outer->parent, inner->name, sizeof outer->parent);
    set_master(outer, shared);
    return inner;
}

static SdnLink *
add_vlan(Planner *planner, const Zone *zone, const SdnItem *vnet)
{
    if (!zone->bridge->vlan_filtering) {
        return add_shared_vlan(planner, zone, vnet);
    }
    SdnLink *vlan = add_vlan_of(planner, vnet, zone->bridge, zone->mtu);
    if (vlan == NULL || !open_vlan(planner, vnet, zone->bridge)) {
        return NULL;
    }
    vlan->is_8021ad = zone->bridge->is_8021ad;
    return vlan;
}

/* ------------------------------------------------------------------ vxlan and evpn */

static QIp
loopback_address(const Planner *planner)
{
    const SdnItem *bgp = sdn_node_controller(planner->config, planner->host->node);
    const char *name = bgp != NULL ? sdn_get(bgp, "loopback") : NULL;
    const SdnLink *link = name != NULL ? sdn_host_link(planner->host, name) : NULL;

    for (guint i = 0; link != NULL && i < link->addresses->len; i++) {
        QIp address = g_array_index(link->addresses, SdnLinkAddress, i).cidr.address;

        if (address.family == 4 && address.bytes[0] != 127) {
            return address;
        }
    }
    return (QIp){ 0 };
}

QIp
plan_tunnel_address(const Planner *planner, const SdnItem *with_peers)
{
    g_autoptr(GArray) peers = sdn_get_ips(with_peers, "peers");
    QIp local = with_peers->kind == SDN_CONTROLLER ? loopback_address(planner) : (QIp){ 0 };

    for (guint i = 0; local.family == 0 && i < peers->len; i++) {
        if (sdn_host_link_with(planner->host, &g_array_index(peers, QIp, i)) != NULL) {
            local = g_array_index(peers, QIp, i);
        }
    }
    return local.family != 0 || peers->len == 0
               ? local
               : sdn_host_source(planner->host, &g_array_index(peers, QIp, 0));
}

/* The device with the smallest MTU of those that lead to the peers; NULL: it is not known. */
static const SdnLink *
outgoing_device(const Planner *planner, const Zone *zone)
{
    const SdnLink *smallest = NULL;

    for (guint i = 0; i < zone->remotes->len; i++) {
        const SdnRoute *route =
            sdn_host_route_to(planner->host, &g_array_index(zone->remotes, QIp, i));
        const SdnLink *link = route != NULL ? sdn_host_link(planner->host, route->device) : NULL;

        if (link != NULL && (smallest == NULL || link->mtu < smallest->mtu)) {
            smallest = link;
        }
    }
    if (smallest == NULL) {
        smallest = sdn_host_link_with(planner->host, &zone->local);
    }
    return smallest != NULL && strcmp(smallest->name, "lo") != 0 ? smallest : NULL;
}

static bool
choose_tunnel_mtu(Planner *planner, Zone *zone, int overhead)
{
    const SdnLink *device = outgoing_device(planner, zone);
    int fixed = GPOINTER_TO_INT(g_hash_table_lookup(planner->config->mtus, zone->item->id));

    if (device != NULL) {
        return choose_mtu(planner, zone, device->mtu - overhead, device);
    }
    /* The routes to the peers come later, by BGP. */
    zone->mtu = (int)sdn_get_int(zone->item, "mtu", fixed != 0 ? fixed : DEFAULT_MTU - overhead);
    if (sdn_get(zone->item, "mtu") == NULL) {
        g_hash_table_insert(planner->plan->mtus, zone->item->id,
                            GINT_TO_POINTER(DEFAULT_MTU - overhead));
    }
    return true;
}

/* For a node that is not in the peers. Other nodes flood only to their peers, and accept BGP
 * sessions only from them. A route reflector or a foreign VTEP has its own list. */
static bool
is_left_out(const Planner *planner, const Zone *zone)
{
    guint nodes = 0;

    for (guint i = 0; i < zone->remotes->len; i++) {
        nodes += sdn_host_other_node(planner->host, &g_array_index(zone->remotes, QIp, i)) != NULL;
    }
    return nodes > 0 && (sdn_is(zone->item, "vxlan") || nodes == zone->remotes->len);
}

static bool
find_tunnel(Planner *planner, Zone *zone, const SdnItem *with_peers)
{
    g_autoptr(GArray) peers = sdn_get_ips(with_peers, "peers");

    zone->local = plan_tunnel_address(planner, with_peers);
    if (zone->local.family == 0) {
        return FAIL(planner, zone->item,
                    "the node has none of the addresses in peers, and no route to %s",
                    Q_IP_TEXT(&g_array_index(peers, QIp, 0)));
    }
    if (planner->host->lacks & 1U << SDN_LINK_VXLAN) {
        return FAIL(planner, zone->item,
                    "the kernel does not support VXLAN devices (module vxlan is missing)");
    }
    for (guint i = 0; i < peers->len; i++) {
        if (sdn_host_link_with(planner->host, &g_array_index(peers, QIp, i)) == NULL) {
            g_array_append_val(zone->remotes, g_array_index(peers, QIp, i));
        }
    }
    if (zone->remotes->len == peers->len && is_left_out(planner, zone)) {
        return FAIL(planner, zone->item,
                    "the node's address %s is not in the peers of %s '%s': add it, or limit the "
                    "zone's nodes",
                    Q_IP_TEXT(&zone->local), sdn_schema(with_peers->kind)->noun, with_peers->id);
    }
    if (zone->remotes->len == peers->len && sdn_is(zone->item, "vxlan")) {
        g_ptr_array_add(planner->plan->warnings,
                        g_strdup_printf("zone '%s': the node's address %s is not in peers, so it "
                                        "gets no broadcasts from the other nodes",
                                        zone->item->id, Q_IP_TEXT(&zone->local)));
    }
    int overhead = zone->local.family == 6 ? VXLAN6_OVERHEAD : VXLAN_OVERHEAD;
    if (!choose_tunnel_mtu(planner, zone, overhead)) {
        return false;
    }
    for (guint i = 0; i < zone->remotes->len; i++) {
        SdnPath path = { zone->item, zone->local, g_array_index(zone->remotes, QIp, i), zone->mtu,
                         overhead };
        g_array_append_val(planner->plan->paths, path);
    }
    return true;
}

/* @link: (nullable) */
static SdnLink *
as_tunnel(SdnLink *link, const Zone *zone, int64_t vni)
{
    if (link == NULL) {
        return NULL;
    }
    link->id = (uint32_t)vni;
    link->udp_port = (uint16_t)sdn_get_int(zone->item, "vxlan-port", SDN_VXLAN_PORT);
    link->local = zone->local;
    link->learning = sdn_is(zone->item, "vxlan");
    if (link->learning) {
        g_array_append_vals(link->flood, zone->remotes->data, zone->remotes->len);
    } else {
        link->port.no_learning = true;
        link->port.neigh_suppress = !sdn_get_bool(zone->item, "disable-arp-nd-suppression");
    }
    return link;
}

/* Without it, a lookup that fails in the VRF continues in the node's main table. */
static void
close_vrf(Planner *planner, const Zone *zone, uint8_t family)
{
    SdnRoute route = { .destination.address.family = family,
                       .table = zone->vrf->id,
                       .metric = LAST_RESORT_METRIC,
                       .owner = zone->item->subject };

    g_array_append_val(planner->plan->routes, route);
}

static bool
add_vrf(Planner *planner, Zone *zone)
{
    const SdnItem *item = zone->item;
    int64_t vni = sdn_get_int(item, "vrf-vxlan", 0);
    SdnLink *vrf = plan_add_link(planner, item, SDN_LINK_VRF, 0, "vrf_%s", item->id);
    SdnLink *bridge =
        plan_add_link(planner, item, SDN_LINK_BRIDGE, zone->mtu, "vrfbr_%s", item->id);
    SdnLink *tunnel = as_tunnel(
        plan_add_link(planner, item, SDN_LINK_VXLAN, zone->mtu, "vrfvx_%s", item->id), zone, vni);

    if (vrf == NULL || bridge == NULL || tunnel == NULL) {
        return false;
    }
    vrf->id = (uint32_t)(FIRST_VRF_TABLE + vni);
    vrf->ipv6 = bridge->ipv6 = plan_zone_has_gateway(item, 6);
    set_master(bridge, vrf);
    set_master(tunnel, bridge);
    zone->vrf = vrf;
    planner->plan->forward_ipv4 = true;
    g_ptr_array_add(planner->plan->nat_owners, item->subject);
    if (!sdn_lists(item, "exitnodes", planner->host->node)) {
        close_vrf(planner, zone, 4);
        if (vrf->ipv6 && !planner->host->lacks_ipv6) {
            close_vrf(planner, zone, 6);
        }
    }
    return true;
}

static bool
plan_evpn(Planner *planner, Zone *zone)
{
    const SdnItem *item = zone->item;
    const SdnItem *controller =
        sdn_config_find(planner->config, SDN_CONTROLLER, sdn_get(item, "controller"));
    QIp local = plan_tunnel_address(planner, controller);

    if (local.family == 6) {
        return FAIL(planner, item, "EVPN needs an IPv4 tunnel address, but the node's is %s",
                    Q_IP_TEXT(&local));
    }
    if (local.family == 4) {
        g_hash_table_insert(planner->locals, item->id, g_memdup2(&local, sizeof local));
    }
    if (planner->host->frr_obstacle != NULL) {
        return FAIL(planner, item, "%s", planner->host->frr_obstacle);
    }
    return find_tunnel(planner, zone, controller)
           && (!plan_zone_is_routed(item) || add_vrf(planner, zone));
}

bool
plan_zone(Planner *planner, Zone *zone)
{
    const SdnItem *item = zone->item;

    if (sdn_is(item, "simple")) {
        zone->mtu = (int)sdn_get_int(item, "mtu", DEFAULT_MTU);
        return !sdn_zone_has_dhcp(item) || !planner->host->lacks_dnsmasq
               || FAIL(planner, item, "dnsmasq is not installed: apt install dnsmasq-base");
    }
    if (sdn_is(item, "vlan qinq")) {
        return find_bridge(planner, zone)
               && (sdn_is(item, "vlan") || add_outer_vlan(planner, zone));
    }
    return sdn_is(item, "vxlan") ? find_tunnel(planner, zone, item) : plan_evpn(planner, zone);
}

/* ------------------------------------------------------------------ vnets */

static bool
check_overlap(Planner *planner, const SdnItem *subnet, const QIp *gateway)
{
    for (guint i = 0; i < planner->foreign->len; i++) {
        const SdnLink *link = planner->foreign->pdata[i];

        for (guint k = 0; k < link->addresses->len; k++) {
            const QCidr *own = &g_array_index(link->addresses, SdnLinkAddress, k).cidr;
            bool takes_neighbour = gateway != NULL && q_cidr_contains(own, gateway)
                                   && q_ip_compare(&own->address, gateway) != 0;

            if (takes_neighbour || q_cidr_overlaps(own, &subnet->network)) {
                return FAIL(planner, subnet->parent,
                            "subnet %s or its gateway overlaps the node's network %s on '%s'",
                            Q_CIDR_TEXT(&subnet->network), Q_CIDR_TEXT(own), link->name);
            }
        }
    }
    return true;
}

static void
add_address(SdnLink *bridge, QCidr cidr)
{
    SdnLinkAddress address = { cidr, true };

    for (guint i = 0; i < bridge->addresses->len; i++) {
        if (q_cidr_compare(&g_array_index(bridge->addresses, SdnLinkAddress, i).cidr, &cidr) == 0) {
            return;
        }
    }
    g_array_append_val(bridge->addresses, address);
}

static bool
add_subnet(Planner *planner, const Zone *zone, const SdnItem *subnet, SdnLink *bridge)
{
    const QCidr *network = &subnet->network;
    bool is_single = network->length == q_ip_bits(&network->address);
    bool is_ipv6 = network->address.family == 6;
    QIp gateway;
    bool has_gateway = sdn_subnet_gateway(subnet, &gateway);

    if (!has_gateway && !(is_single && sdn_is(zone->item, "simple"))) {
        return true;
    }
    if (is_ipv6 && (planner->host->lacks_ipv6 || zone->mtu < IPV6_MTU_MIN)) {
        return FAIL(planner, subnet->parent, "subnet %s: %s", Q_CIDR_TEXT(network),
                    zone->mtu < IPV6_MTU_MIN ? "IPv6 needs an MTU of at least 1280"
                                             : "IPv6 is disabled in the kernel");
    }
    if (!check_overlap(planner, subnet, has_gateway ? &gateway : NULL)) {
        return false;
    }
    if (has_gateway) {
        add_address(bridge, (QCidr){ gateway, network->length });
    }
    if (is_single) {
        SdnRoute route = { *network, zone->vrf != NULL ? zone->vrf->id : SDN_MAIN_TABLE,
                           .metric = is_ipv6 ? 1024 : 0, .owner = bridge->owner };
        g_strlcpy(route.device, bridge->name, sizeof route.device);
        g_array_append_val(planner->plan->routes, route);
    }
    bridge->ipv6 |= is_ipv6;
    planner->plan->forward_ipv4 |= !is_ipv6;
    planner->plan->forward_ipv6 |= is_ipv6;
    g_ptr_array_add(planner->plan->nat_owners, subnet->parent->subject);
    return true;
}

/* A migrated VM finds its gateway under the same MAC address on every node. */
static void
set_gateway_mac(const Planner *planner, const SdnItem *zone, SdnLink *bridge)
{
    if (sdn_is(zone, "simple")) {
        plan_derive_mac(planner, "", bridge->name, bridge->mac);
    } else if (bridge->addresses->len > 0
               && (sdn_get(zone, "mac") == NULL
                   || !sdn_mac_parse(sdn_get(zone, "mac"), bridge->mac))) {
        plan_derive_mac(planner, "", zone->subject, bridge->mac);
    }
}

static SdnLink *
add_uplink(Planner *planner, const Zone *zone, const SdnItem *vnet)
{
    if (sdn_is(zone->item, "vlan")) {
        return add_vlan(planner, zone, vnet);
    }
    if (sdn_is(zone->item, "qinq")) {
        return add_inner_vlan(planner, zone, vnet);
    }
    return as_tunnel(plan_add_link(planner, vnet, SDN_LINK_VXLAN, zone->mtu, "vxlan_%s", vnet->id),
                     zone, sdn_get_int(vnet, "tag", 0));
}

bool
plan_vnet(Planner *planner, const Zone *zone, const SdnItem *vnet)
{
    SdnLink *bridge = plan_add_link(planner, vnet, SDN_LINK_BRIDGE, zone->mtu, "%s", vnet->id);

    if (bridge == NULL) {
        return false;
    }
    bridge->is_vnet = true;
    bridge->vlan_filtering = sdn_get_bool(vnet, "vlanaware");
    bridge->guests.isolated = sdn_get_bool(vnet, "isolate-ports");
    bridge->guests.no_learning = sdn_is(zone->item, "vlan qinq evpn")
                                 && sdn_get_bool(zone->item, "bridge-disable-mac-learning");
    if (bridge->vlan_filtering && planner->host->lacks & 1U << SDN_LINK_VLAN) {
        return FAIL(planner, vnet,
                    "vlanaware: the kernel does not support VLANs (module 8021q is missing)");
    }
    guint routes = planner->plan->routes->len;
    for (guint i = 0; i < vnet->children->len; i++) {
        if (!add_subnet(planner, zone, vnet->children->pdata[i], bridge)) {
            return false;
        }
    }
    bridge->checks_source = bridge->addresses->len == 0 && planner->plan->routes->len == routes;
    set_gateway_mac(planner, zone->item, bridge);
    if (zone->vrf != NULL) {
        set_master(bridge, zone->vrf);
        /* All gateways have one MAC address, so a VM's reply to another node's ARP request stays on
         * the VM's node. That node must learn from it, or BGP never announces a silent VM. */
        bridge->accepts_arp = bridge->addresses->len > 0;
        bridge->accepts_na = bridge->ipv6;
    }
    if (sdn_is(zone->item, "simple")) {
        return true;
    }
    const SdnLink *taken = sdn_host_link(planner->host, vnet->id);
    SdnLink *uplink = add_uplink(planner, zone, vnet);
    /* The uplink may be the zone's device, which stays in the plan when the vnet fails. */
    if (uplink != NULL && (taken == NULL || taken->ours)) {
        set_master(uplink, bridge);
        if (bridge->vlan_filtering) {
            need_vlans(planner, vnet, uplink->name, false, (SdnVlans){ 2, SDN_VLAN_MAX });
        }
    }
    return uplink != NULL;
}
