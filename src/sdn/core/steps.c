#include "sdn/core/steps.h"
#include <string.h>

enum { RP_FILTER_LOOSE = 2 };

typedef struct {
    const SdnPlan *plan;
    const SdnHost *host;
    GArray *steps;
    GHashTable *removed; /* set of device names */
} Diff;

#define STEP(diff, ...) g_array_append_vals((diff)->steps, &(SdnStep){ __VA_ARGS__ }, 1)

/* The device as it is after the removals; NULL: it does not exist. */
static const SdnLink *
surviving(const Diff *diff, const char *name)
{
    return g_hash_table_contains(diff->removed, name) ? NULL : sdn_host_link(diff->host, name);
}

/* ------------------------------------------------------------------ removing */

static bool
has_guests(const SdnLink *bridge)
{
    for (guint i = 0; bridge != NULL && i < bridge->ports->len; i++) {
        if (sdn_link_is_guest_port(bridge->ports->pdata[i])) {
            return true;
        }
    }
    return false;
}

/* A bridge stays until its last VM has left it. So do the uplinks of a bridge BRvTAG, on which NICs
 * with a tag depend. */
static bool
is_in_use(const Diff *diff, const SdnLink *link)
{
    const SdnLink *lower = sdn_host_link(diff->host, link->parent);

    if (link->kind == SDN_LINK_VLAN && lower != NULL && lower->master[0] != '\0') {
        g_autofree char *shared = g_strdup_printf("%sv%u", lower->master, link->id);
        return strcmp(link->master, shared) == 0
               && has_guests(sdn_host_link(diff->host, link->master));
    }
    return link->kind == SDN_LINK_BRIDGE && has_guests(link);
}

static bool
can_become(const SdnLink *have, const SdnLink *want)
{
    if (have->kind != want->kind || have->kind == SDN_LINK_BRIDGE) {
        return have->kind == want->kind;
    }
    return have->id == want->id && strcmp(have->parent, want->parent) == 0
           && have->is_8021ad == want->is_8021ad && have->udp_port == want->udp_port
           && q_ip_compare(&have->local, &want->local) == 0 && have->learning == want->learning;
}

static bool
must_go(const Diff *diff, const SdnLink *have)
{
    const SdnLink *want = g_hash_table_lookup(diff->plan->by_name, have->name);
    const SdnLink *lower = sdn_host_link(diff->host, have->parent);

    /* The kernel removes a VLAN device with its lower device. */
    if (have->kind == SDN_LINK_VLAN && lower != NULL && lower->ours && must_go(diff, lower)) {
        return true;
    }
    return want != NULL
               ? !can_become(have, want)
               : !g_hash_table_contains(diff->plan->kept, have->name) && !is_in_use(diff, have);
}

static void
remove_links(const Diff *diff)
{
    for (guint i = 0; i < diff->host->links->len; i++) {
        SdnLink *have = diff->host->links->pdata[i];

        if (have->ours && must_go(diff, have)) {
            g_hash_table_add(diff->removed, have->name);
            STEP(diff, SDN_STEP_REMOVE, .device = have->name);
        }
    }
}

static bool
has_address(const SdnLink *link, const QCidr *cidr)
{
    for (guint i = 0; link != NULL && i < link->addresses->len; i++) {
        if (q_cidr_compare(&g_array_index(link->addresses, SdnLinkAddress, i).cidr, cidr) == 0) {
            return true;
        }
    }
    return false;
}

/* Before any is added: a subnet may have moved to another vnet. */
static void
remove_addresses(const Diff *diff)
{
    for (guint i = 0; i < diff->host->links->len; i++) {
        const SdnLink *have = diff->host->links->pdata[i];
        const SdnLink *want = g_hash_table_lookup(diff->plan->by_name, have->name);

        if (!have->ours || surviving(diff, have->name) == NULL
            || g_hash_table_contains(diff->plan->kept, have->name)) {
            continue;
        }
        for (guint k = 0; k < have->addresses->len; k++) {
            const SdnLinkAddress *address = &g_array_index(have->addresses, SdnLinkAddress, k);

            if (address->ours && !has_address(want, &address->cidr)) {
                STEP(diff, SDN_STEP_ADDRESS, want != NULL ? want->owner : NULL, have->name,
                     .cidr = address->cidr);
            }
        }
    }
}

/* ------------------------------------------------------------------ devices */

static void
create_links(const Diff *diff)
{
    for (guint i = 0; i < diff->plan->links->len; i++) {
        const SdnLink *want = diff->plan->links->pdata[i];
        bool comes_with_peer = want->kind == SDN_LINK_VETH && strcmp(want->name, want->parent) > 0;

        if (surviving(diff, want->name) == NULL && !comes_with_peer) {
            STEP(diff, SDN_STEP_CREATE, want->owner, want->name, .link = want);
        }
    }
}

/* Before the device is up, so that it never answers a VM that it should not. */
static void
set_sysctls(const Diff *diff, const SdnLink *want, const SdnLink *have)
{
    bool has_ipv6 = have != NULL ? have->has_ipv6 : !diff->host->lacks_ipv6;

    if (has_ipv6 && want->ipv6 && (have == NULL || have->accepts_ra)) {
        STEP(diff, SDN_STEP_SYSCTL, want->owner, want->name, .setting = "ipv6/accept_ra");
    }
    if (has_ipv6 && (have == NULL || have->ipv6 != want->ipv6)) {
        STEP(diff, SDN_STEP_SYSCTL, want->owner, want->name, .setting = "ipv6/disable_ipv6",
             .value = !want->ipv6);
    }
    if (want->checks_source && (have == NULL || !have->checks_source)) {
        STEP(diff, SDN_STEP_SYSCTL, want->owner, want->name, .setting = "ipv4/rp_filter",
             .value = RP_FILTER_LOOSE);
    }
    if (want->accepts_arp && (have == NULL || !have->accepts_arp)) {
        STEP(diff, SDN_STEP_SYSCTL, want->owner, want->name, .setting = "ipv4/arp_accept",
             .value = 1);
    }
    if (has_ipv6 && want->accepts_na && (have == NULL || !have->accepts_na)) {
        STEP(diff, SDN_STEP_SYSCTL, want->owner, want->name, .setting = "ipv6/accept_untracked_na",
             .value = 1);
    }
}

static bool
stays_in_master(const Diff *diff, const SdnLink *want, const SdnLink *have)
{
    return have != NULL && strcmp(have->master, want->master) == 0
           && (want->master[0] == '\0' || surviving(diff, want->master) != NULL);
}

static bool
contains_ip(const GArray *addresses, const QIp *address)
{
    for (guint i = 0; i < addresses->len; i++) {
        if (q_ip_compare(&g_array_index(addresses, QIp, i), address) == 0) {
            return true;
        }
    }
    return false;
}

static void
set_flood(const Diff *diff, const SdnLink *want, const SdnLink *have)
{
    for (guint i = 0; i < want->flood->len; i++) {
        const QIp *peer = &g_array_index(want->flood, QIp, i);

        if (have == NULL || !contains_ip(have->flood, peer)) {
            STEP(diff, SDN_STEP_FLOOD, want->owner, want->name, true, .cidr = q_cidr_of(peer));
        }
    }
    for (guint i = 0; have != NULL && i < have->flood->len; i++) {
        const QIp *peer = &g_array_index(have->flood, QIp, i);

        if (!contains_ip(want->flood, peer)) {
            STEP(diff, SDN_STEP_FLOOD, want->owner, want->name, false, .cidr = q_cidr_of(peer));
        }
    }
}

static void
set_guest_ports(const Diff *diff, const SdnLink *want, const SdnLink *have)
{
    for (guint i = 0; have != NULL && i < have->ports->len; i++) {
        const SdnLink *port = have->ports->pdata[i];

        /* No owner: the VM may stop at any time, which is no fault of the vnet. */
        if (sdn_link_is_guest_port(port)
            && memcmp(&port->port, &want->guests, sizeof port->port) != 0) {
            STEP(diff, SDN_STEP_PORT, NULL, port->name, .port = want->guests);
        }
    }
}

static void
configure_link(const Diff *diff, const SdnLink *want)
{
    static const SdnPortFlags defaults;
    const SdnLink *have = surviving(diff, want->name);
    bool stays = stays_in_master(diff, want, have);

    if (have != NULL && !have->ours) {
        if (!have->up || (!stays && want->master[0] != '\0')) {
            STEP(diff, SDN_STEP_JOIN, want->owner, want->name, .link = want);
        }
        return;
    }
    set_sysctls(diff, want, have);
    if (want->kind == SDN_LINK_BRIDGE
        && want->vlan_filtering != (have != NULL && have->vlan_filtering)) {
        STEP(diff, SDN_STEP_FILTERING, want->owner, want->name, .link = want);
    }
    if (have == NULL || !stays || have->unmarked || !have->up
        || (want->mtu != 0 && have->mtu != want->mtu)
        || (want->kind == SDN_LINK_BRIDGE && memcmp(have->mac, want->mac, sizeof want->mac) != 0)) {
        STEP(diff, SDN_STEP_CONFIGURE, want->owner, want->name, .link = want);
    }
    if (want->kind == SDN_LINK_VXLAN
        && memcmp(have != NULL && stays ? &have->port : &defaults, &want->port, sizeof defaults)
               != 0) {
        STEP(diff, SDN_STEP_PORT, want->owner, want->name, .port = want->port);
    }
    if (want->learning) { /* otherwise the entries are FRR's */
        set_flood(diff, want, have);
    }
    for (guint i = 0; i < want->addresses->len; i++) {
        const QCidr *cidr = &g_array_index(want->addresses, SdnLinkAddress, i).cidr;

        if (!has_address(have, cidr)) {
            STEP(diff, SDN_STEP_ADDRESS, want->owner, want->name, true, .cidr = *cidr);
        }
    }
    if (want->is_vnet) {
        set_guest_ports(diff, want, have);
    }
}

static void
add_vlans(const Diff *diff)
{
    for (guint i = 0; i < diff->plan->vlans->len; i++) {
        const SdnVlanNeed *need = &g_array_index(diff->plan->vlans, SdnVlanNeed, i);
        const SdnLink *have = surviving(diff, need->device);

        if (have == NULL || !sdn_link_has_vlans(have, need->vlans)) {
            STEP(diff, SDN_STEP_VLANS, need->owner, need->device, .vlans = need);
        }
    }
}

/* ------------------------------------------------------------------ routes */

static char *
route_key(const SdnRoute *route)
{
    return g_strdup_printf("%u %s %s", route->table, Q_CIDR_TEXT(&route->destination),
                           route->device);
}

static GHashTable *
route_set(const GArray *routes, bool only_ours)
{
    GHashTable *set = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);

    for (guint i = 0; i < routes->len; i++) {
        if (!only_ours || g_array_index(routes, SdnRoute, i).ours) {
            g_hash_table_add(set, route_key(&g_array_index(routes, SdnRoute, i)));
        }
    }
    return set;
}

static bool
is_route_kept(const Diff *diff, const SdnRoute *route)
{
    if (route->device[0] != '\0') {
        return surviving(diff, route->device) == NULL
               || g_hash_table_contains(diff->plan->kept, route->device);
    }
    for (guint i = 0; i < diff->host->links->len; i++) {
        const SdnLink *vrf = diff->host->links->pdata[i];

        if (vrf->kind == SDN_LINK_VRF && vrf->id == route->table) {
            return g_hash_table_contains(diff->plan->kept, vrf->name)
                   && !g_hash_table_contains(diff->plan->by_name, vrf->name);
        }
    }
    return false;
}

static void
set_routes(const Diff *diff)
{
    g_autoptr(GHashTable) wanted = route_set(diff->plan->routes, false);
    g_autoptr(GHashTable) present = route_set(diff->host->routes, true);

    for (guint i = 0; i < diff->host->routes->len; i++) {
        const SdnRoute *route = &g_array_index(diff->host->routes, SdnRoute, i);
        g_autofree char *key = route->ours ? route_key(route) : NULL;

        if (key != NULL && !g_hash_table_contains(wanted, key) && !is_route_kept(diff, route)) {
            STEP(diff, SDN_STEP_ROUTE, NULL, route->device, false, .route = route);
        }
    }
    for (guint i = 0; i < diff->plan->routes->len; i++) {
        const SdnRoute *route = &g_array_index(diff->plan->routes, SdnRoute, i);
        g_autofree char *key = route_key(route);

        if (!g_hash_table_contains(present, key)) {
            STEP(diff, SDN_STEP_ROUTE, route->owner, route->device, true, .route = route);
        }
    }
}

GArray *
sdn_steps(const SdnPlan *plan, const SdnHost *host)
{
    g_autoptr(GHashTable) removed = g_hash_table_new(g_str_hash, g_str_equal);
    Diff diff = { plan, host, g_array_new(FALSE, FALSE, sizeof(SdnStep)), removed };

    remove_links(&diff);
    remove_addresses(&diff);
    create_links(&diff);
    for (guint i = 0; i < plan->links->len; i++) {
        configure_link(&diff, plan->links->pdata[i]);
    }
    add_vlans(&diff);
    set_routes(&diff);
    return diff.steps;
}

char *
sdn_step_text(const SdnStep *step)
{
    const char *verb = step->add ? "add" : "remove";

    switch (step->kind) {
    case SDN_STEP_REMOVE:
        return g_strdup_printf("remove %s", step->device);
    case SDN_STEP_CREATE:
        return g_strdup_printf("create %s", step->device);
    case SDN_STEP_SYSCTL:
        return g_strdup_printf("set %s of %s to %d", step->setting, step->device, step->value);
    case SDN_STEP_CONFIGURE:
    case SDN_STEP_JOIN:
        return step->link->kind == SDN_LINK_VXLAN ? g_strdup_printf(
                   "bring up %s on UDP port %d", step->device, step->link->udp_port)
                                                  : g_strdup_printf("bring up %s", step->device);
    case SDN_STEP_FILTERING:
        return g_strdup_printf("set VLAN filtering of %s", step->device);
    case SDN_STEP_PORT:
        return g_strdup_printf("set the port flags of %s", step->device);
    case SDN_STEP_FLOOD:
        return g_strdup_printf("%s peer %s of %s", verb, Q_CIDR_TEXT(&step->cidr), step->device);
    case SDN_STEP_ADDRESS:
        return g_strdup_printf("%s address %s of %s", verb, Q_CIDR_TEXT(&step->cidr), step->device);
    case SDN_STEP_VLANS:
        return g_strdup_printf("add VLAN %d to %s", step->vlans->vlans.first, step->device);
    default:
        return g_strdup_printf("%s the route to %s in table %u", verb,
                               Q_CIDR_TEXT(&step->route->destination), step->route->table);
    }
}
