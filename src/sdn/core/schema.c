#include "sdn/core/schema.h"
#include <string.h>
#include "base/property_string.h"
#include "base/section_config.h"
#include "base/text_lines.h"

enum { NAME_MAX_LENGTH = 8, CONTROLLER_MAX_LENGTH = 64, ALIAS_MAX_LENGTH = 256 };
enum { NODE_MAX_LENGTH = 63, INTERFACE_MAX_LENGTH = 15, MAC_LENGTH = 17 };

/* ------------------------------------------------------------------ values */

static bool
consists_of(const char *text, const char *punctuation, size_t min_length, size_t max_length)
{
    size_t length = 0;

    while (g_ascii_isalnum(text[length])
           || (text[length] != '\0' && strchr(punctuation, text[length]) != NULL)) {
        length++;
    }
    return text[length] == '\0' && length >= min_length && length <= max_length;
}

static bool
is_name(const char *text)
{
    return g_ascii_isalpha(text[0]) && consists_of(text, "", 2, NAME_MAX_LENGTH);
}

static bool
is_controller(const char *text)
{
    return g_ascii_isalpha(text[0]) && consists_of(text, "-_", 2, CONTROLLER_MAX_LENGTH);
}

static bool
is_node(const char *text)
{
    return g_ascii_isalnum(text[0]) && consists_of(text, "-", 1, NODE_MAX_LENGTH);
}

static bool
is_interface(const char *text)
{
    return g_ascii_isalpha(text[0]) && consists_of(text, "-_.", 2, INTERFACE_MAX_LENGTH);
}

static bool
is_host_address(const char *text)
{
    static const QIp zero;
    QIp address;

    return q_ip_parse(text, &address) && memcmp(address.bytes, zero.bytes, sizeof zero.bytes) != 0
           && address.bytes[0] < (address.family == 4 ? 224 : 0xff);
}

static bool
is_mac(const char *text)
{
    uint8_t mac[6];

    return sdn_mac_parse(text, mac);
}

static bool
is_range(const char *text)
{
    SdnRange range;

    return sdn_range_parse(text, &range);
}

/* One half has 32 bits and the other 16. */
static bool
is_route_target(const char *text)
{
    g_auto(GStrv) parts = g_strsplit(text, ":", 2);
    guint64 asn = 0;

    return g_strv_length(parts) == 2
           && g_ascii_string_to_unsigned(parts[0], 10, 0, G_MAXUINT32, &asn, NULL)
           && g_ascii_string_to_unsigned(parts[1], 10, 0,
                                         asn > G_MAXUINT16 ? G_MAXUINT16 : G_MAXUINT32, NULL, NULL);
}

static bool
is_alias(const char *text)
{
    return g_utf8_strlen(text, -1) <= ALIAS_MAX_LENGTH && strpbrk(text, "\r\n") == NULL;
}

bool
sdn_mac_parse(const char *text, uint8_t mac[6])
{
    int any = 0;

    if (strlen(text) != MAC_LENGTH) {
        return false;
    }
    for (size_t i = 0; i < 6; i++) {
        int high = g_ascii_xdigit_value(text[3 * i]), low = g_ascii_xdigit_value(text[3 * i + 1]);

        if (high < 0 || low < 0 || (i < 5 && text[3 * i + 2] != ':')) {
            return false;
        }
        mac[i] = (uint8_t)(high << 4 | low);
        any |= mac[i];
    }
    return any != 0 && (mac[0] & 1) == 0;
}

bool
sdn_range_parse(const char *text, SdnRange *range)
{
    static const QPropertyRow rows[] = {
        { "start-address", .required = true },
        { "end-address", .required = true },
        { 0 },
    };
    g_autoptr(QPropertyString) parsed =
        q_property_string_parse(rows, text, Q_PROPERTY_STRICT, NULL);

    return parsed != NULL && q_ip_parse(q_property_get(parsed, "start-address", ""), &range->first)
           && q_ip_parse(q_property_get(parsed, "end-address", ""), &range->last)
           && range->first.family == range->last.family
           && q_ip_compare(&range->first, &range->last) <= 0;
}

/* ------------------------------------------------------------------ the table */

#define ADDRESS .is_valid = is_host_address, .expected = "a unicast IP address"
#define NODE .is_valid = is_node, .expected = "a node name"
#define INTERFACE .is_valid = is_interface, .expected = "an interface name"
#define NAME_RULE "2 to 8 letters and digits that begin with a letter"
#define NAME .is_valid = is_name, .expected = NAME_RULE
#define CONTROLLER_RULE "2 to 64 letters, digits, '-' and '_' that begin with a letter"
#define UNSUPPORTED(feature) .unsupported = (feature), .doc = "Not supported."
#define DNS UNSUPPORTED("DNS plug-ins"), .is_tolerated = true

/* A vnet's zone, a subnet's vnet and its ranges have parameters of their own, and so no .doc. */
/* clang-format off */
const QKey sdn_zone_keys[] = {
    { "nodes", Q_KEY_SET, NODE, .doc = "Nodes that have the zone. Default: all." },
    { "mtu", Q_KEY_INT, Q_MIN(SDN_MTU_MIN), .max = 65520,
      .doc = "MTU of the zone's vnets. Default: the largest that all its nodes can carry." },
    { "ipam", .doc = "IPAM that manages the zone's addresses. Only 'pve' is supported." },
    { "dhcp", Q_KEY_STRING, "simple", .words = "dnsmasq", .doc = "DHCP server of a simple zone." },
    { "bridge", Q_KEY_STRING, "vlan qinq", "vlan qinq", INTERFACE,
      .doc = "Bridge that carries a vlan or qinq zone on each node." },
    { "bridge-disable-mac-learning", Q_KEY_BOOL, "vlan qinq evpn",
      .doc = "Learn no MAC addresses from VMs; use the configured address of each NIC." },
    { "tag", Q_KEY_INT, "qinq", "qinq", Q_MIN(1), .max = SDN_VLAN_MAX,
      .doc = "Outer VLAN of a qinq zone." },
    { "vlan-protocol", Q_KEY_STRING, "qinq", .words = "802.1q 802.1ad", .standard = "802.1q",
      .doc = "Protocol of the outer VLAN." },
    { "peers", Q_KEY_LIST, "vxlan", "vxlan", ADDRESS,
      .doc = "Tunnel addresses of all members of a vxlan zone." },
    { "vxlan-port", Q_KEY_INT, "vxlan evpn", Q_MIN(1), .max = 65535, .standard = "4789",
      .doc = "UDP port of the tunnels." },
    { "controller", Q_KEY_STRING, "evpn", "evpn", .is_valid = is_controller, .expected = CONTROLLER_RULE,
      .doc = "Controller of an evpn zone." },
    { "vrf-vxlan", Q_KEY_INT, "evpn", "evpn", Q_MIN(1), .max = SDN_VNI_MAX,
      .doc = "VNI for routing between the vnets of an evpn zone." },
    { "mac", Q_KEY_STRING, "evpn", .is_valid = is_mac, .expected = "a unicast MAC address",
      .doc = "MAC address of the gateways of an evpn zone. Default: generated." },
    { "exitnodes", Q_KEY_SET, "evpn", NODE,
      .doc = "Nodes that route between an evpn zone and other networks." },
    { "exitnodes-primary", Q_KEY_STRING, "evpn", NODE, .doc = "The preferred exit node." },
    { "advertise-subnets", Q_KEY_BOOL, "evpn", .doc = "Announce the zone's subnets as routes." },
    { "disable-arp-nd-suppression", Q_KEY_BOOL, "evpn",
      .doc = "Send ARP and neighbour discovery through the tunnels." },
    { "rt-import", Q_KEY_LIST, "evpn", .is_valid = is_route_target, .expected = "ASN:NUMBER",
      .doc = "More route targets to import." },
    { "exitnodes-local-routing", Q_KEY_BOOL, UNSUPPORTED("local routes on exit nodes") },
    { "fabric", UNSUPPORTED("fabrics") },
    { "dp-id", Q_KEY_INT, UNSUPPORTED("faucet zones") },
    { "dns", DNS },
    { "dnszone", DNS },
    { "reversedns", DNS },
    { 0 },
};

const QKey sdn_vnet_keys[] = {
    { "zone", .required = "vnet", NAME },
    { "tag", Q_KEY_INT, Q_MIN(1), .max = SDN_VNI_MAX, .doc = "VLAN or VNI." },
    { "alias", .is_valid = is_alias, .expected = "one line of at most 256 characters",
      .doc = "Free-form description." },
    { "vlanaware", Q_KEY_BOOL, .doc = "VMs may use VLAN tags inside the vnet." },
    { "isolate-ports", Q_KEY_BOOL, .doc = "VMs on the same node cannot reach each other." },
    { 0 },
};

const QKey sdn_subnet_keys[] = {
    { "vnet", .required = "subnet", NAME },
    { "gateway", ADDRESS, .doc = "Gateway address. In simple and evpn zones each node has it." },
    { "snat", Q_KEY_BOOL, .doc = "Masquerade traffic that leaves the zone." },
    { "dhcp-range", Q_KEY_LINES, .is_valid = is_range,
      .expected = "start-address=FIRST,end-address=LAST in ascending order" },
    { "dhcp-dns-server", ADDRESS, .doc = "DNS server that DHCP offers. Default: the gateway." },
    { "dnszoneprefix", DNS },
    { 0 },
};

const QKey sdn_controller_keys[] = {
    { "asn", Q_KEY_INT, NULL, "evpn bgp", Q_MIN(1), .max = G_MAXUINT32,
      .doc = "Autonomous system number." },
    { "peers", Q_KEY_LIST, NULL, "evpn bgp", ADDRESS, .doc = "Addresses of the BGP peers." },
    { "node", Q_KEY_STRING, "bgp", "bgp", NODE, .doc = "Node of a bgp controller." },
    { "ebgp", Q_KEY_BOOL, "bgp", .doc = "The peers are in other autonomous systems." },
    { "ebgp-multihop", Q_KEY_INT, "bgp", Q_MIN(1), .max = 255, .doc = "Most hops to a peer." },
    { "loopback", Q_KEY_STRING, "bgp", INTERFACE,
      .doc = "Interface whose address is the router ID and the tunnel address." },
    { "bgp-multipath-as-path-relax", Q_KEY_BOOL, "bgp",
      .doc = "Share traffic between paths through different autonomous systems." },
    { "fabric", UNSUPPORTED("fabrics") },
    { "route-map-in", UNSUPPORTED("route maps") },
    { "route-map-out", UNSUPPORTED("route maps") },
    { "isis-domain", UNSUPPORTED("isis controllers") },
    { "isis-ifaces", UNSUPPORTED("isis controllers") },
    { "isis-net", UNSUPPORTED("isis controllers") },
    { 0 },
};

static const SdnSchema schemas[SDN_KINDS] = {
    [SDN_ZONE] = { "zone", "zones", "sdn/zones.cfg", "simple vlan qinq vxlan evpn", "faucet", sdn_zone_keys },
    [SDN_VNET] = { "vnet", "vnets", "sdn/vnets.cfg", "vnet", "", sdn_vnet_keys },
    [SDN_SUBNET] = { "subnet", "subnets", "sdn/subnets.cfg", "subnet", "", sdn_subnet_keys },
    [SDN_CONTROLLER] = { "controller", "controllers", "sdn/controllers.cfg", "evpn bgp", "isis faucet", sdn_controller_keys },
};
/* clang-format on */

const SdnSchema *
sdn_schema(SdnKind kind)
{
    return &schemas[kind];
}

const QKey *
sdn_key(SdnKind kind, const char *name)
{
    return q_key_find(schemas[kind].keys, NULL, name);
}

/* ------------------------------------------------------------------ checks */

static char *
complaint(const char *value, const char *expected)
{
    g_autofree char *excerpt = q_text_excerpt(value);

    return g_strdup_printf("expected %s, got '%s'", expected, excerpt);
}

/* The kernel refuses the first three as device names, and the others are those of VMs' ports. */
static bool
is_reserved_device(const char *name)
{
    return q_is_word_of("all default lo", name) || g_str_has_prefix(name, "fwbr")
           || g_str_has_prefix(name, "fwln") || g_str_has_prefix(name, "fwpr")
           || (g_str_has_prefix(name, "tap") && g_ascii_isdigit(name[3]));
}

char *
sdn_id_complaint(SdnKind kind, const char *id)
{
    QCidr network;

    if (kind == SDN_CONTROLLER) {
        return is_controller(id) ? NULL : complaint(id, CONTROLLER_RULE);
    }
    if (kind == SDN_SUBNET) {
        return sdn_subnet_id_parse(id, &network) ? NULL : complaint(id, "ZONE-NETWORK-LENGTH");
    }
    if (kind == SDN_ZONE ? strcmp(id, SDN_LOCAL_ZONE) == 0 : is_reserved_device(id)) {
        g_autofree char *excerpt = q_text_excerpt(id);
        return g_strdup_printf("the name '%s' is reserved", excerpt);
    }
    return is_name(id) ? NULL : complaint(id, NAME_RULE);
}

/* ------------------------------------------------------------------ subnet IDs */

char *
sdn_subnet_id(const char *zone, const QCidr *network)
{
    return g_strdup_printf("%s-%s-%d", zone, Q_IP_TEXT(&network->address), network->length);
}

bool
sdn_subnet_id_parse(const char *id, QCidr *network)
{
    g_auto(GStrv) parts = g_strsplit(id, "-", 4);

    if (g_strv_length(parts) != 3 || !is_name(parts[0])) {
        return false;
    }
    g_autofree char *text = g_strconcat(parts[1], "/", parts[2], NULL);
    return q_cidr_parse(text, network);
}

char *
sdn_cidr_text(const QCidr *network)
{
    return g_strdup_printf("%s/%d", Q_IP_TEXT(&network->address), network->length);
}
