#include <string.h>
#include "base/sorted.h"
#include "sdn/core/plan_priv.h"

/* The text of frr.conf, spelled as FRR prints it, so that a reload changes only what differs. */

enum { BACKUP_EXIT_METRIC = 200, PRIMARY_EXIT_PREFERENCE = 200 };
enum { LAST_RULE = 65535, LOOPBACK_HOPS = 10 };
enum { INTERNAL, EXTERNAL, PEER_KINDS };

typedef struct {
    const Planner *planner;
    GString *text;
    GPtrArray *zones;               /* SdnItem: this node's evpn zones */
    GPtrArray *exits;               /* those of which it is an exit node */
    const SdnItem *bgp;             /* (nullable): its bgp controller */
    GHashTable *vteps;              /* set of the addresses of the EVPN peers */
    GHashTable *routers;            /* likewise of the bgp controller's peers */
    const char *groups[PEER_KINDS]; /* of the EVPN peers; NULL: there is none of that kind */
    bool has_route_maps;
    int64_t asn, evpn_asn;
    QIp id;
} Frr;

#define LINE(frr, format, ...) g_string_append_printf((frr)->text, format "\n", ##__VA_ARGS__)

static void
add_peers(const Frr *frr, const SdnItem *controller, GHashTable *set)
{
    g_autoptr(GArray) peers = sdn_get_ips(controller, "peers");

    for (guint i = 0; i < peers->len; i++) {
        const QIp *peer = &g_array_index(peers, QIp, i);

        if (sdn_host_link_with(frr->planner->host, peer) == NULL) {
            g_hash_table_add(set, g_strdup(Q_IP_TEXT(peer)));
        }
    }
}

/* `ebgp` concerns only the controller's own peers. Another node is in the AS of its bgp controller,
 * and every other peer in that of the evpn controller. */
static bool
is_external(const Frr *frr, const char *vtep)
{
    QIp address = { 0 };

    if (g_hash_table_contains(frr->routers, vtep) && sdn_get_bool(frr->bgp, "ebgp")) {
        return true;
    }
    q_ip_parse(vtep, &address);
    const char *node = sdn_host_other_node(frr->planner->host, &address);
    const SdnItem *its = node != NULL ? sdn_node_controller(frr->planner->config, node) : NULL;
    return frr->asn != (its != NULL ? sdn_get_int(its, "asn", 0) : frr->evpn_asn);
}

/* A peer group cannot mix internal and external peers. If all are of one kind, it is "VTEP". */
static void
name_vtep_groups(Frr *frr)
{
    g_autoptr(GPtrArray) vteps = q_sorted_keys(frr->vteps);
    guint external = 0;

    for (guint i = 0; i < vteps->len; i++) {
        external += is_external(frr, vteps->pdata[i]);
    }
    if (frr->zones->len > 0 && (external == 0 || external < vteps->len)) {
        frr->groups[INTERNAL] = "VTEP";
    }
    if (external > 0) {
        frr->groups[EXTERNAL] = external < vteps->len ? "VTEP_EXTERNAL" : "VTEP";
    }
}

static void
write_vtep_group(const Frr *frr, const char *group, bool external)
{
    LINE(frr, " neighbor %s peer-group", group);
    LINE(frr, " neighbor %s remote-as %s", group, external ? "external" : "internal");
    if (external) {
        LINE(frr, " neighbor %s ebgp-multihop %d", group, LOOPBACK_HOPS);
    }
    LINE(frr, " neighbor %s update-source %s", group, Q_IP_TEXT(&frr->id));
}

static void
write_neighbours(const Frr *frr)
{
    g_autoptr(GPtrArray) vteps = q_sorted_keys(frr->vteps), routers = q_sorted_keys(frr->routers);

    if (frr->bgp != NULL) {
        LINE(frr, " neighbor BGP peer-group");
        LINE(frr, " neighbor BGP remote-as %s",
             sdn_get_bool(frr->bgp, "ebgp") ? "external" : "internal");
        if (sdn_get(frr->bgp, "ebgp-multihop") != NULL) {
            LINE(frr, " neighbor BGP ebgp-multihop %d",
                 (int)sdn_get_int(frr->bgp, "ebgp-multihop", 0));
        }
    }
    for (int kind = 0; kind < PEER_KINDS; kind++) {
        if (frr->groups[kind] != NULL) {
            write_vtep_group(frr, frr->groups[kind], kind == EXTERNAL);
        }
    }
    for (guint i = 0; i < routers->len; i++) {
        if (!g_hash_table_contains(frr->vteps, routers->pdata[i])) {
            LINE(frr, " neighbor %s peer-group BGP", (char *)routers->pdata[i]);
        }
    }
    for (guint i = 0; i < vteps->len; i++) {
        LINE(frr, " neighbor %s peer-group %s", (char *)vteps->pdata[i],
             frr->groups[is_external(frr, vteps->pdata[i]) ? EXTERNAL : INTERNAL]);
    }
}

static void
write_unicast(const Frr *frr, int family)
{
    g_autoptr(GPtrArray) routers = q_sorted_keys(frr->routers);

    if (frr->bgp == NULL && frr->exits->len == 0) {
        return;
    }
    LINE(frr, " address-family ipv%d unicast", family);
    if (frr->bgp != NULL && family == 4 && sdn_get(frr->bgp, "loopback") != NULL) {
        LINE(frr, "  network %s/32", Q_IP_TEXT(&frr->id));
    }
    if (frr->bgp != NULL) {
        LINE(frr, "  neighbor BGP activate");
    }
    /* A neighbour can be in only one peer group. */
    for (guint i = 0; i < routers->len; i++) {
        if (g_hash_table_contains(frr->vteps, routers->pdata[i])) {
            LINE(frr, "  neighbor %s activate", (char *)routers->pdata[i]);
        }
    }
    if (frr->exits->len > 0) {
        LINE(frr, "  import vrf route-map ZONE_IMPORT");
    }
    for (guint i = 0; i < frr->exits->len; i++) {
        LINE(frr, "  import vrf vrf_%s", ((SdnItem *)frr->exits->pdata[i])->id);
    }
    LINE(frr, " exit-address-family");
}

/* @group: (nullable) */
static void
activate_vtep_group(const Frr *frr, const char *group)
{
    if (group != NULL) {
        LINE(frr, "  neighbor %s activate", group);
    }
    if (group != NULL && frr->has_route_maps) {
        LINE(frr, "  neighbor %s route-map VTEP_IN in", group);
        LINE(frr, "  neighbor %s route-map VTEP_OUT out", group);
    }
}

static void
write_router(const Frr *frr)
{
    LINE(frr, "router bgp %" G_GINT64_FORMAT, frr->asn);
    LINE(frr, " bgp router-id %s", Q_IP_TEXT(&frr->id));
    LINE(frr, " no bgp default ipv4-unicast");
    if (frr->bgp != NULL && sdn_get_bool(frr->bgp, "bgp-multipath-as-path-relax")) {
        LINE(frr, " bgp bestpath as-path multipath-relax");
    }
    write_neighbours(frr);
    write_unicast(frr, 4);
    write_unicast(frr, 6);
    if (frr->zones->len > 0) {
        LINE(frr, " address-family l2vpn evpn");
        for (int kind = 0; kind < PEER_KINDS; kind++) {
            activate_vtep_group(frr, frr->groups[kind]);
        }
        LINE(frr, "  advertise-all-vni");
        LINE(frr, " exit-address-family");
    }
    LINE(frr, "exit\n!");
}

/* A configured import replaces the automatic one, so the zone's own target is listed too. */
static void
write_route_targets(const Frr *frr, const SdnItem *zone)
{
    g_auto(GStrv) targets = q_split_list(sdn_get(zone, "rt-import"));
    g_autofree char *own = g_strdup_printf("%d:%d", (int)(frr->evpn_asn & G_MAXUINT16),
                                           (int)sdn_get_int(zone, "vrf-vxlan", 0));

    for (char **target = targets; *target != NULL; target++) {
        if (strcmp(*target, own) != 0) {
            LINE(frr, "  route-target import %s", *target);
        }
    }
    LINE(frr, "  route-target import %s", own);
    LINE(frr, "  route-target export %s", own);
}

static void
write_vrf_router(const Frr *frr, const SdnItem *zone)
{
    bool is_exit = g_ptr_array_find(frr->exits, zone, NULL);
    bool advertises = sdn_get_bool(zone, "advertise-subnets");
    int last_family = plan_zone_has_gateway(zone, 6) ? 6 : 4;

    LINE(frr, "router bgp %" G_GINT64_FORMAT " vrf vrf_%s", frr->asn, zone->id);
    LINE(frr, " bgp router-id %s", Q_IP_TEXT(&frr->id));
    for (int family = 4; (is_exit || advertises) && family <= last_family; family += 2) {
        LINE(frr, " address-family ipv%d unicast\n  redistribute connected", family);
        LINE(frr, " exit-address-family");
    }
    if (is_exit || advertises || sdn_get(zone, "rt-import") != NULL) {
        LINE(frr, " address-family l2vpn evpn");
        for (int family = 4; family <= last_family; family += 2) {
            if (advertises) {
                LINE(frr, "  advertise ipv%d unicast", family);
            }
            if (is_exit) {
                LINE(frr, "  default-originate ipv%d", family);
            }
        }
        if (sdn_get(zone, "rt-import") != NULL) {
            write_route_targets(frr, zone);
        }
        LINE(frr, " exit-address-family");
    }
    LINE(frr, "exit\n!");
}

/* FRR 8 also takes host and multicast routes for default routes, unless the type is matched. The
 * zone is matched by its route target: a default route that bgpd originates before zebra has
 * reported the VRF's VNI keeps the VNI 0. */
#define MATCH_DEFAULT_ROUTE                                                                        \
    " match evpn default-route\n match evpn route-type prefix\n match extcommunity zone_%s"

/* The primary exit node marks its default route with a community, which every other node prefers.
 * A metric alone is not compared between autonomous systems; it is for foreign VTEPs. */
static void
write_primary_rules(const Frr *frr, const SdnItem *zone, guint number)
{
    const char *primary = sdn_get(zone, "exitnodes-primary");
    g_autofree char *mark = g_strdup_printf("%" G_GINT64_FORMAT ":1:%d", frr->evpn_asn,
                                            (int)sdn_get_int(zone, "vrf-vxlan", 0));

    if (primary == NULL) {
        return;
    }
    if (strcmp(primary, frr->planner->host->node) == 0) {
        LINE(frr, "route-map VTEP_OUT permit %u\n" MATCH_DEFAULT_ROUTE, number, zone->id);
        LINE(frr, " set large-community %s\nexit\n!", mark);
        return;
    }
    LINE(frr, "bgp large-community-list standard primary_%s seq 1 permit %s\n!", zone->id, mark);
    LINE(frr, "route-map VTEP_IN permit %u\n match large-community primary_%s", number, zone->id);
    LINE(frr, " set local-preference %d\nexit\n!", PRIMARY_EXIT_PREFERENCE);
    if (g_ptr_array_find(frr->exits, zone, NULL)) {
        LINE(frr, "route-map VTEP_OUT permit %u\n" MATCH_DEFAULT_ROUTE, number, zone->id);
        LINE(frr, " set metric %d\nexit\n!", BACKUP_EXIT_METRIC);
    }
}

/* A zone's default route must not become that of the node itself. */
static void
write_import_map(const Frr *frr)
{
    LINE(frr, "ip prefix-list default_route seq 1 permit 0.0.0.0/0");
    LINE(frr, "ipv6 prefix-list default_route6 seq 1 permit ::/0\n!");
    LINE(frr, "route-map ZONE_IMPORT deny 1\n match ip address prefix-list default_route\nexit\n!");
    LINE(frr, "route-map ZONE_IMPORT deny 2\n match ipv6 address prefix-list default_route6");
    LINE(frr, "exit\n!\nroute-map ZONE_IMPORT permit %d\nexit\n!", LAST_RULE);
}

/* An exit node takes no default route but the primary's, or traffic would circle between them. */
static void
write_route_maps(const Frr *frr)
{
    for (guint i = 0; i < frr->zones->len; i++) {
        const SdnItem *zone = frr->zones->pdata[i];
        bool is_exit = g_ptr_array_find(frr->exits, zone, NULL);

        if (is_exit) {
            LINE(frr, "bgp extcommunity-list expanded zone_%s seq 1 permit RT:[0-9]+:%d_\n!",
                 zone->id, (int)sdn_get_int(zone, "vrf-vxlan", 0));
        }
        write_primary_rules(frr, zone, 2 * i + 1);
        if (is_exit) {
            LINE(frr, "route-map VTEP_IN deny %u", 2 * i + 2);
            LINE(frr, MATCH_DEFAULT_ROUTE "\nexit\n!", zone->id);
        }
    }
    if (frr->has_route_maps) {
        LINE(frr, "route-map VTEP_IN permit %d\nexit\n!", LAST_RULE);
        LINE(frr, "route-map VTEP_OUT permit %d\nexit\n!", LAST_RULE);
    }
    if (frr->exits->len > 0) {
        write_import_map(frr);
    }
}

static void
write_text(const Frr *frr)
{
    LINE(frr, SDN_FRR_MARK " Put your own lines into /etc/frr/frr.conf.local.");
    LINE(frr, "frr defaults datacenter\nlog syslog informational");
    LINE(frr, "service integrated-vtysh-config\n!");
    for (guint i = 0; i < frr->zones->len; i++) {
        const SdnItem *zone = frr->zones->pdata[i];

        if (plan_zone_is_routed(zone)) {
            LINE(frr, "vrf vrf_%s\n vni %d\nexit-vrf\n!", zone->id,
                 (int)sdn_get_int(zone, "vrf-vxlan", 0));
        }
    }
    write_route_maps(frr);
    write_router(frr);
    for (guint i = 0; i < frr->zones->len; i++) {
        if (plan_zone_is_routed(frr->zones->pdata[i])) {
            write_vrf_router(frr, frr->zones->pdata[i]);
        }
    }
}

/* Returns: whether the node has an evpn zone, usable or not */
static bool
collect_zones(Frr *frr)
{
    const Planner *planner = frr->planner;
    bool any = false;

    for (guint i = 0; i < planner->config->items[SDN_ZONE]->len; i++) {
        SdnItem *zone = planner->config->items[SDN_ZONE]->pdata[i];
        const QIp *local = g_hash_table_lookup(planner->locals, zone->id);

        any = any || (sdn_is(zone, "evpn") && sdn_zone_is_on(zone, planner->host->node));
        if (local == NULL) {
            continue;
        }
        const SdnItem *controller =
            sdn_config_find(planner->config, SDN_CONTROLLER, sdn_get(zone, "controller"));
        if (frr->zones->len == 0) {
            frr->id = *local;
            frr->asn = frr->evpn_asn = sdn_get_int(controller, "asn", 0);
        }
        add_peers(frr, controller, frr->vteps);
        g_ptr_array_add(frr->zones, zone);
        g_ptr_array_add(planner->plan->frr_owners, zone->subject);
        if (sdn_lists(zone, "exitnodes", planner->host->node)) {
            g_ptr_array_add(frr->exits, zone);
        }
        frr->has_route_maps |= frr->exits->len > 0 || sdn_get(zone, "exitnodes-primary") != NULL;
    }
    return any;
}

static bool
collect_controller(Frr *frr, const SdnItem *bgp)
{
    const Planner *planner = frr->planner;
    const char *loopback = sdn_get(bgp, "loopback");
    QIp id = frr->id.family != 0 ? frr->id : plan_tunnel_address(planner, bgp);
    const SdnLink *link = sdn_host_link_with(planner->host, &id);

    if (planner->host->frr_obstacle != NULL) {
        sdn_plan_fail(planner->plan, bgp->subject, "%s", planner->host->frr_obstacle);
    } else if (loopback != NULL && (link == NULL || strcmp(link->name, loopback) != 0)) {
        sdn_plan_fail(planner->plan, bgp->subject,
                      "loopback '%s' does not exist or has no IPv4 address", loopback);
    } else if (id.family != 4) {
        sdn_plan_fail(planner->plan, bgp->subject,
                      "no IPv4 address leads to its peers, so it has no router ID: set loopback");
    } else {
        frr->id = id;
        frr->bgp = bgp;
        frr->asn = sdn_get_int(bgp, "asn", 0);
        add_peers(frr, bgp, frr->routers);
        g_ptr_array_add(planner->plan->frr_owners, bgp->subject);
        return true;
    }
    return false;
}

void
plan_frr(Planner *planner)
{
    g_autoptr(GString) text = g_string_new(NULL);
    g_autoptr(GPtrArray) zones = g_ptr_array_new(), exits = g_ptr_array_new();
    g_autoptr(GHashTable) vteps = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    g_autoptr(GHashTable) routers = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    Frr frr = { planner, text, zones, exits, .vteps = vteps, .routers = routers };
    const SdnItem *bgp = sdn_node_controller(planner->config, planner->host->node);
    bool is_needed = collect_zones(&frr) || bgp != NULL;
    bool is_complete =
        bgp == NULL || (!plan_is_invalid(planner, bgp) && collect_controller(&frr, bgp));

    if (!is_complete || frr.id.family == 0 || planner->host->frr_obstacle != NULL) {
        planner->plan->frr_unknown = is_needed;
        for (guint i = 0; !is_complete && i < zones->len; i++) {
            sdn_plan_fail(planner->plan, ((SdnItem *)zones->pdata[i])->subject, "%s",
                          (char *)g_hash_table_lookup(planner->plan->faults, bgp->subject));
        }
        return;
    }
    name_vtep_groups(&frr);
    write_text(&frr);
    planner->plan->frr = g_strdup(text->str);
}
