#include <string.h>
#include "base/sorted.h"
#include "sdn/core/plan_priv.h"

/* The texts for nftables and dnsmasq. */

enum { DHCP6_LENGTH_MIN = 64 }; /* dnsmasq refuses shorter prefixes */

static bool
is_valid_here(const Planner *planner, const SdnItem *zone)
{
    return sdn_zone_is_on(zone, planner->host->node) && !plan_is_invalid(planner, zone);
}

/* A vnet with a fault keeps its services while its bridge exists: VMs may still run on it. */
static bool
is_served(const Planner *planner, const SdnItem *vnet)
{
    return !plan_is_invalid(planner, vnet)
           && (g_hash_table_contains(planner->plan->kept, vnet->id)
               || (!g_hash_table_contains(planner->plan->faults, vnet->subject)
                   && g_hash_table_contains(planner->plan->by_name, vnet->id)));
}

/* ------------------------------------------------------------------ SNAT and exit nodes */

/* In a VRF, the hooks see the VRF's device instead of the vnet that a packet came from. */
static void
add_snat_rules(const SdnItem *vnet, GString *rules)
{
    g_autofree char *from = sdn_is(vnet->parent, "evpn")
                                ? g_strconcat("@zone_", vnet->parent->id, NULL)
                                : g_strdup_printf("\"%s\"", vnet->id);

    for (guint i = 0; i < vnet->children->len; i++) {
        const SdnItem *subnet = vnet->children->pdata[i];

        if (sdn_get_bool(subnet, "snat")) {
            g_string_append_printf(rules, "        iifname %s %s saddr %s masquerade\n", from,
                                   subnet->network.address.family == 6 ? "ip6" : "ip",
                                   Q_CIDR_TEXT(&subnet->network));
        }
    }
}

/* Appends their quoted names, each followed by ", ". */
static void
add_devices(const Planner *planner, const SdnItem *zone, GString *names)
{
    if (sdn_is(zone, "evpn")) {
        g_string_append_printf(names, "\"vrf_%s\", \"vrfbr_%s\", ", zone->id, zone->id);
    }
    for (guint i = 0; i < zone->children->len; i++) {
        const SdnItem *vnet = zone->children->pdata[i];

        if (is_served(planner, vnet)) {
            g_string_append_printf(names, "\"%s\", ", vnet->id);
        }
    }
}

static void
add_device_set(const char *prefix, const char *name, const GString *devices, GString *text)
{
    g_string_append_printf(
        text, "    set %s%s {\n        type ifname\n        elements = { %.*s }\n    }\n", prefix,
        name, (int)(devices->len - strlen(", ")), devices->str);
}

/* An exit node has the routes of its zones in its main table, where all other zones find them. */
static void
add_exit_zone(Planner *planner, const SdnItem *zone, GString *sets, GString *forward)
{
    g_autoptr(GString) devices = g_string_new(NULL);

    add_devices(planner, zone, devices);
    add_device_set("zone_", zone->id, devices, sets);
    g_string_append_printf(forward,
                           "        iifname @zone_%s oifname @routed oifname != @zone_%s drop\n"
                           "        oifname @zone_%s iifname @routed iifname != @zone_%s drop\n",
                           zone->id, zone->id, zone->id, zone->id);
    g_ptr_array_add(planner->plan->nat_owners, zone->subject);
}

static void
add_snat_zone(Planner *planner, const SdnItem *zone, GString *rules)
{
    for (guint i = 0; i < zone->children->len; i++) {
        const SdnItem *vnet = zone->children->pdata[i];
        size_t before = rules->len;

        if (is_served(planner, vnet)) {
            add_snat_rules(vnet, rules);
        }
        if (rules->len > before) {
            g_ptr_array_add(planner->plan->nat_owners, vnet->subject);
        }
    }
}

static bool
has_snat(const SdnItem *zone)
{
    g_autoptr(GString) rules = g_string_new(NULL);

    for (guint i = 0; i < zone->children->len; i++) {
        add_snat_rules(zone->children->pdata[i], rules);
    }
    return rules->len > 0;
}

static char *
list_host_macs(const SdnHost *host)
{
    GString *macs = g_string_new(NULL);

    for (guint i = 0; i < host->links->len; i++) {
        const SdnLink *link = host->links->pdata[i];
        const uint8_t *mac = link->mac;

        if (!link->ours && link->addresses->len > 0 && !sdn_link_is_guest_port(link)) {
            g_string_append_printf(macs, "%s%02x:%02x:%02x:%02x:%02x:%02x",
                                   macs->len > 0 ? ", " : "", mac[0], mac[1], mac[2], mac[3],
                                   mac[4], mac[5]);
        }
    }
    return g_string_free(macs, FALSE);
}

void
plan_nat(Planner *planner)
{
    g_autoptr(GString) text = g_string_new(NULL), routed = g_string_new(NULL);
    g_autoptr(GString) forward = g_string_new(NULL), snat = g_string_new(NULL);

    for (guint i = 0; i < planner->config->items[SDN_ZONE]->len; i++) {
        const SdnItem *zone = planner->config->items[SDN_ZONE]->pdata[i];
        bool is_exit = sdn_is(zone, "evpn") && sdn_lists(zone, "exitnodes", planner->host->node);

        if (!is_valid_here(planner, zone) || !sdn_is(zone, "simple evpn")) {
            continue;
        }
        add_devices(planner, zone, routed);
        if (is_exit) {
            add_exit_zone(planner, zone, text, forward);
        }
        if (is_exit || sdn_is(zone, "simple")) {
            add_snat_zone(planner, zone, snat);
        } else if (sdn_get(zone, "exitnodes") == NULL && has_snat(zone)) {
            g_ptr_array_add(planner->plan->warnings,
                            g_strdup_printf("zone '%s': snat has no effect until the zone has "
                                            "exitnodes",
                                            zone->id));
        }
    }
    planner->plan->routed = g_strndup(routed->str, MAX(routed->len, strlen(", ")) - strlen(", "));
    planner->plan->host_macs = list_host_macs(planner->host);
    if (snat->len == 0 && forward->len == 0) {
        return;
    }
    add_device_set("routed", "", routed, text);
    if (forward->len > 0) {
        g_string_append_printf(text,
                               "    chain forward {\n"
                               "        type filter hook forward priority filter + 10\n%s    }\n",
                               forward->str);
    }
    /* Bridged traffic of a NIC with a firewall passes this hook too, on the NIC's own bridge. */
    if (snat->len > 0) {
        g_string_append_printf(text,
                               "    chain postrouting {\n"
                               "        type nat hook postrouting priority srcnat\n"
                               "        oifgroup %#x return\n"
                               "        oifname @routed return\n%s    }\n",
                               SDN_FIREWALL_LINK_GROUP, snat->str);
    }
    planner->plan->nat = g_strdup(text->str);
}

/* ------------------------------------------------------------------ DHCP */

bool
sdn_dhcp_serves(const SdnItem *subnet)
{
    const QCidr *network = &subnet->network;
    QIp gateway;

    return sdn_subnet_gateway(subnet, &gateway) && sdn_zone_has_dhcp(subnet->parent->parent)
           && network->length < q_ip_bits(&gateway)
           && (gateway.family == 4 || network->length >= DHCP6_LENGTH_MIN);
}

static void
add_dhcp_subnet(const SdnItem *subnet, guint tag, GString *text)
{
    const QCidr *network = &subnet->network;
    QIp gateway = { 0 }, dns;
    bool has_dns = sdn_get_ip(subnet, "dhcp-dns-server", &dns);

    sdn_subnet_gateway(subnet, &gateway);
    g_string_append_printf(text, "dhcp-range=set:s%u,%s,static,", tag,
                           Q_IP_TEXT(&network->address));
    if (gateway.family == 6) {
        g_string_append_printf(text, "%d,1h\ndhcp-option=tag:s%u,option6:dns-server,[%s]\n",
                               network->length, tag, Q_IP_TEXT(has_dns ? &dns : &gateway));
        return;
    }
    QCidr ones = { { 4, { 0xff, 0xff, 0xff, 0xff } }, network->length };
    QCidr mask = q_cidr_network(&ones);
    g_string_append_printf(text, "%s,1h\n", Q_IP_TEXT(&mask.address));
    g_string_append_printf(text, "dhcp-option=tag:s%u,option:router,%s\n", tag,
                           Q_IP_TEXT(&gateway));
    g_string_append_printf(text, "dhcp-option=tag:s%u,option:dns-server,%s\n", tag,
                           Q_IP_TEXT(has_dns ? &dns : &gateway));
}

/* @tags: (inout): subnets so far. @ipv6: (inout): one of them has IPv6 */
static void
add_dhcp_vnet(Planner *planner, const SdnItem *vnet, guint *tags, bool *ipv6, GString *text)
{
    guint before = *tags;

    for (guint i = 0; i < vnet->children->len; i++) {
        const SdnItem *subnet = vnet->children->pdata[i];

        if (sdn_dhcp_serves(subnet)) {
            add_dhcp_subnet(subnet, ++*tags, text);
            *ipv6 |= subnet->network.address.family == 6;
        } else {
            g_ptr_array_add(planner->plan->warnings,
                            g_strdup_printf("subnet '%s': DHCP does not serve it: %s", subnet->id,
                                            sdn_get(subnet, "gateway") == NULL
                                                ? "it has no gateway"
                                                : "the prefix length must be at most 31 for IPv4, "
                                                  "and 64 to 127 for IPv6"));
        }
    }
    if (*tags > before) {
        g_string_append_printf(text, "interface=%s\n", vnet->id);
    }
}

static void
add_dhcp_zone(Planner *planner, const SdnItem *zone)
{
    g_autoptr(GString) text = g_string_new("no-hosts\nbind-dynamic\nexcept-interface=lo\n"
                                           "leasefile-ro\ndhcp-authoritative\nno-ping\n"
                                           "dhcp-lease-max=100000\ndhcp-ignore=tag:!known\n"
                                           "quiet-dhcp\nquiet-dhcp6\nquiet-ra\n");
    guint tags = 0;
    bool ipv6 = false;

    /* Clients take their proxy from the host "wpad", and an IPv6 router from "isatap". */
    g_string_append(text,
                    "dhcp-name-match=set:reserved,wpad*\ndhcp-name-match=set:reserved,isatap*\n"
                    "dhcp-ignore-names=tag:reserved\n");
    g_string_append_printf(text, "dhcp-option-force=option:mtu,%d\n",
                           (int)sdn_get_int(zone, "mtu", DEFAULT_MTU));
    for (guint i = 0; i < zone->children->len; i++) {
        if (is_served(planner, zone->children->pdata[i])) {
            add_dhcp_vnet(planner, zone->children->pdata[i], &tags, &ipv6, text);
        }
    }
    if (tags == 0) {
        return; /* without an interface, dnsmasq would listen on all */
    }
    if (!sdn_zone_has_ipam(zone)) {
        g_ptr_array_add(planner->plan->warnings,
                        g_strdup_printf("zone '%s': DHCP has no addresses to offer: set ipam to "
                                        "'pve'",
                                        zone->id));
    }
    /* A server ignores a Renew with another server's ID, so all nodes have the same one. */
    if (ipv6) {
        uint8_t id[6];

        plan_derive_mac(planner, "", zone->subject, id);
        g_string_append_printf(text, "enable-ra\ndhcp-duid=0,%02x:%02x:%02x:%02x:%02x:%02x\n",
                               id[0], id[1], id[2], id[3], id[4], id[5]);
    }
    SdnDhcp *dhcp = g_new0(SdnDhcp, 1);
    *dhcp = (SdnDhcp){ zone, g_strdup(text->str) };
    g_ptr_array_add(planner->plan->dhcp, dhcp);
}

void
plan_dhcp(Planner *planner)
{
    for (guint i = 0; i < planner->config->items[SDN_ZONE]->len; i++) {
        const SdnItem *zone = planner->config->items[SDN_ZONE]->pdata[i];

        if (is_valid_here(planner, zone) && sdn_zone_has_dhcp(zone)
            && !planner->host->lacks_dnsmasq) {
            add_dhcp_zone(planner, zone);
        }
    }
}

static void
string_free(gpointer string)
{
    g_string_free(string, TRUE);
}

/* @lines: MAC address -> its line */
static void
add_hosts(const SdnItem *subnet, const SdnIpam *ipam, GHashTable *lines, GHashTable *owners)
{
    const GPtrArray *addresses = sdn_ipam_addresses(ipam, subnet);

    for (guint i = 0; addresses != NULL && i < addresses->len; i++) {
        const SdnAddress *address = addresses->pdata[i];
        uint8_t bytes[6];

        if (address->mac == NULL || !sdn_mac_parse(address->mac, bytes)) {
            continue;
        }
        g_autofree char *mac = g_ascii_strdown(address->mac, -1);
        GString *line = g_hash_table_lookup(lines, mac);
        /* An earlier release gave a restored copy its own address. The original's is the lower one.
         */
        if (line != NULL && strchr(line->str, address->ip.family == 6 ? '[' : '.') != NULL) {
            continue;
        }
        if (line == NULL) {
            line = g_string_new(mac);
            g_hash_table_insert(lines, g_strdup(mac), line);
        }
        g_string_append_printf(line, address->ip.family == 6 ? ",[%s]" : ",%s",
                               Q_IP_TEXT(&address->ip));
        if (owners != NULL) {
            g_hash_table_replace(owners, g_strdup(Q_IP_TEXT(&address->ip)), g_steal_pointer(&mac));
        }
    }
}

char *
sdn_dhcp_hosts(const SdnItem *zone, const SdnIpam *ipam, GHashTable *owners)
{
    GString *text = g_string_new(NULL);

    for (guint i = 0; i < zone->children->len; i++) {
        const GPtrArray *subnets = ((SdnItem *)zone->children->pdata[i])->children;
        g_autoptr(GHashTable) lines =
            g_hash_table_new_full(g_str_hash, g_str_equal, g_free, string_free);

        for (guint k = 0; k < subnets->len; k++) {
            add_hosts(subnets->pdata[k], ipam, lines, owners);
        }
        g_autofree GString **sorted = q_sorted_values(lines);
        for (GString **line = sorted; *line != NULL; line++) {
            g_string_append_printf(text, "%s\n", (*line)->str);
        }
    }
    return g_string_free(text, FALSE);
}
