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
#define DNS .unsupported = "DNS plug-ins", .ignored = true

/* clang-format off */
static const SdnKey zone_keys[] = {
    { "nodes", SDN_NODE_SET, NODE, .doc = "Nodes that have the zone. Default: all." },
    { "mtu", SDN_INTEGER, .min = SDN_MTU_MIN, .max = 65520,
      .doc = "MTU of the zone's vnets. Default: the largest that all its nodes can carry." },
    { "ipam", .doc = "IPAM that manages the zone's addresses. Only 'pve' is supported." },
    { "dhcp", SDN_TEXT, "simple", .words = "dnsmasq", .doc = "DHCP server of a simple zone." },
    { "bridge", SDN_TEXT, "vlan qinq", "vlan qinq", INTERFACE,
      .doc = "Bridge that carries a vlan or qinq zone on each node." },
    { "bridge-disable-mac-learning", SDN_BOOLEAN, "vlan qinq evpn",
      .doc = "Learn no MAC addresses from VMs; use the configured address of each NIC." },
    { "tag", SDN_INTEGER, "qinq", "qinq", .min = 1, .max = SDN_VLAN_MAX,
      .doc = "Outer VLAN of a qinq zone." },
    { "vlan-protocol", SDN_TEXT, "qinq", .words = "802.1q 802.1ad", .fallback = "802.1q",
      .doc = "Protocol of the outer VLAN." },
    { "peers", SDN_LIST, "vxlan", "vxlan", ADDRESS,
      .doc = "Tunnel addresses of all members of a vxlan zone." },
    { "vxlan-port", SDN_INTEGER, "vxlan evpn", .min = 1, .max = 65535, .fallback = "4789",
      .doc = "UDP port of the tunnels." },
    { "controller", SDN_TEXT, "evpn", "evpn", .is_valid = is_controller, .expected = CONTROLLER_RULE,
      .doc = "Controller of an evpn zone." },
    { "vrf-vxlan", SDN_INTEGER, "evpn", "evpn", .min = 1, .max = SDN_VNI_MAX,
      .doc = "VNI for routing between the vnets of an evpn zone." },
    { "mac", SDN_TEXT, "evpn", .is_valid = is_mac, .expected = "a unicast MAC address",
      .doc = "MAC address of the gateways of an evpn zone. Default: generated." },
    { "exitnodes", SDN_NODE_SET, "evpn", NODE,
      .doc = "Nodes that route between an evpn zone and other networks." },
    { "exitnodes-primary", SDN_TEXT, "evpn", NODE, .doc = "The preferred exit node." },
    { "advertise-subnets", SDN_BOOLEAN, "evpn", .doc = "Announce the zone's subnets as routes." },
    { "disable-arp-nd-suppression", SDN_BOOLEAN, "evpn",
      .doc = "Send ARP and neighbour discovery through the tunnels." },
    { "rt-import", SDN_LIST, "evpn", .is_valid = is_route_target, .expected = "ASN:NUMBER",
      .doc = "More route targets to import." },
    { "exitnodes-local-routing", SDN_BOOLEAN, .unsupported = "local routes on exit nodes" },
    { "fabric", .unsupported = "fabrics" },
    { "dp-id", SDN_INTEGER, .unsupported = "faucet zones" },
    { "dns", DNS },
    { "dnszone", DNS },
    { "reversedns", DNS },
    { 0 },
};

static const SdnKey vnet_keys[] = {
    { "zone", .required = "vnet", NAME, .doc = "Zone of the vnet." },
    { "tag", SDN_INTEGER, .min = 1, .max = SDN_VNI_MAX, .doc = "VLAN or VNI." },
    { "alias", .is_valid = is_alias, .expected = "one line of at most 256 characters",
      .doc = "Free-form description." },
    { "vlanaware", SDN_BOOLEAN, .doc = "VMs may use VLAN tags inside the vnet." },
    { "isolate-ports", SDN_BOOLEAN, .doc = "VMs on the same node cannot reach each other." },
    { 0 },
};

static const SdnKey subnet_keys[] = {
    { "vnet", .required = "subnet", NAME, .doc = "Vnet of the subnet." },
    { "gateway", ADDRESS, .doc = "Gateway address. In simple and evpn zones each node has it." },
    { "snat", SDN_BOOLEAN, .doc = "Masquerade traffic that leaves the zone." },
    { "dhcp-range", SDN_LINES, .is_valid = is_range,
      .expected = "start-address=FIRST,end-address=LAST in ascending order",
      .doc = "Addresses for NICs: start-address=FIRST,end-address=LAST." },
    { "dhcp-dns-server", ADDRESS, .doc = "DNS server that DHCP offers. Default: the gateway." },
    { "dnszoneprefix", DNS },
    { 0 },
};

static const SdnKey controller_keys[] = {
    { "asn", SDN_INTEGER, NULL, "evpn bgp", .min = 1, .max = G_MAXUINT32,
      .doc = "Autonomous system number." },
    { "peers", SDN_LIST, NULL, "evpn bgp", ADDRESS, .doc = "Addresses of the BGP peers." },
    { "node", SDN_TEXT, "bgp", "bgp", NODE, .doc = "Node of a bgp controller." },
    { "ebgp", SDN_BOOLEAN, "bgp", .doc = "The peers are in other autonomous systems." },
    { "ebgp-multihop", SDN_INTEGER, "bgp", .min = 1, .max = 255, .doc = "Most hops to a peer." },
    { "loopback", SDN_TEXT, "bgp", INTERFACE,
      .doc = "Interface whose address is the router ID and the tunnel address." },
    { "bgp-multipath-as-path-relax", SDN_BOOLEAN, "bgp",
      .doc = "Share traffic between paths through different autonomous systems." },
    { "fabric", .unsupported = "fabrics" },
    { "route-map-in", .unsupported = "route maps" },
    { "route-map-out", .unsupported = "route maps" },
    { "isis-domain", .unsupported = "isis controllers" },
    { "isis-ifaces", .unsupported = "isis controllers" },
    { "isis-net", .unsupported = "isis controllers" },
    { 0 },
};

static const SdnSchema schemas[SDN_KINDS] = {
    [SDN_ZONE] = { "zone", "zones", "sdn/zones.cfg", "simple vlan qinq vxlan evpn", "faucet", zone_keys },
    [SDN_VNET] = { "vnet", "vnets", "sdn/vnets.cfg", "vnet", "", vnet_keys },
    [SDN_SUBNET] = { "subnet", "subnets", "sdn/subnets.cfg", "subnet", "", subnet_keys },
    [SDN_CONTROLLER] = { "controller", "controllers", "sdn/controllers.cfg", "evpn bgp", "isis faucet", controller_keys },
};
/* clang-format on */

const SdnSchema *
sdn_schema(SdnKind kind)
{
    return &schemas[kind];
}

const SdnKey *
sdn_key(SdnKind kind, const char *name)
{
    for (const SdnKey *key = schemas[kind].keys; key->name != NULL; key++) {
        if (strcmp(key->name, name) == 0) {
            return key;
        }
    }
    return NULL;
}

/* ------------------------------------------------------------------ checks */

static char *
complaint(const char *value, const char *expected)
{
    g_autofree char *excerpt = q_text_excerpt(value);

    return g_strdup_printf("expected %s, got '%s'", expected, excerpt);
}

static char *
elements_complaint(const SdnKey *key, const char *value)
{
    g_auto(GStrv) parts =
        key->type == SDN_LINES ? g_strsplit(value, "\n", -1) : q_split_list(value);

    for (char **part = parts; *part != NULL; part++) {
        if (!key->is_valid(*part)) {
            return complaint(*part, key->expected);
        }
    }
    return parts[0] == NULL ? complaint(value, key->expected) : NULL;
}

char *
sdn_key_complaint(const SdnKey *key, const char *value)
{
    bool on;

    if (key->type == SDN_BOOLEAN) {
        return q_parse_bool(value, &on) ? NULL : complaint(value, "0 or 1");
    }
    if (key->type == SDN_INTEGER) {
        g_autofree char *expected = g_strdup_printf(
            "a number from %" G_GINT64_FORMAT " to %" G_GINT64_FORMAT, key->min, key->max);
        return g_ascii_string_to_signed(value, 10, key->min, key->max, NULL, NULL)
                   ? NULL
                   : complaint(value, expected);
    }
    if (key->type != SDN_TEXT) {
        return elements_complaint(key, value);
    }
    if (key->words != NULL && !q_is_word_of(key->words, value)) {
        g_autofree char *expected = g_strdup_printf("one of: %s", key->words);
        return complaint(value, expected);
    }
    return key->is_valid == NULL || key->is_valid(value) ? NULL : complaint(value, key->expected);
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
