#include "sdn/core/validate.h"
#include <string.h>
#include "base/property_string.h"
#include "base/sorted.h"
#include "base/text_lines.h"

typedef struct {
    const SdnConfig *config;
    GPtrArray *faults;
    GHashTable *claims; /* "VNI 10" -> GPtrArray of the items that use it */
} Check;

static void
fault_free(gpointer data)
{
    SdnFault *fault = data;

    g_free(fault->key);
    g_free(fault->text);
    g_free(fault);
}

G_GNUC_PRINTF(5, 6)
static void
add_fault(const Check *check, SdnFaultLevel level, const SdnItem *item, const char *key,
          const char *format, ...)
{
    SdnFault *fault = g_new0(SdnFault, 1);
    va_list args;

    va_start(args, format);
    g_autofree char *why = g_strdup_vprintf(format, args);
    va_end(args);
    g_autofree char *id = item != NULL ? q_text_excerpt(item->id) : NULL;
    *fault = (SdnFault){ level, item, g_strdup(key),
                         item != NULL
                             ? g_strdup_printf("%s '%s': %s", sdn_schema(item->kind)->noun, id, why)
                             : g_steal_pointer(&why) };
    g_ptr_array_add(check->faults, fault);
}
#define INVALID(check, ...) add_fault(check, SDN_FAULT_INVALID, __VA_ARGS__)
/* The API refuses it. A file that has it already still applies, with a warning. */
#define USELESS(check, ...) add_fault(check, SDN_FAULT_IGNORED, __VA_ARGS__)

/* ------------------------------------------------------------------ single objects */

static void
check_key(const Check *check, const SdnItem *item, const char *name)
{
    const QKey *key = sdn_key(item->kind, name);

    if (key == NULL) {
        g_autofree char *excerpt = q_text_excerpt(name);
        add_fault(check, SDN_FAULT_UNKNOWN, item, name, "unknown option '%s'", excerpt);
    } else if (key->unsupported != NULL) {
        if (key->kind != Q_KEY_BOOL || sdn_get_bool(item, name)) {
            add_fault(check, key->is_tolerated ? SDN_FAULT_IGNORED : SDN_FAULT_UNSUPPORTED, item,
                      name, "%s: %s are not supported", name, key->unsupported);
        }
    } else if (!q_key_is_of(key, item->type)) {
        add_fault(check, SDN_FAULT_UNKNOWN, item, name, "'%s' is not an option of type %s", name,
                  item->type);
    } else {
        g_autoptr(GError) cause = NULL;
        if (!q_key_check(key, sdn_get(item, name), &cause)) {
            INVALID(check, item, name, "%s: %s", name, cause->message);
        }
    }
}

/* Returns: false if the object is too broken for the checks against other objects */
static bool
check_item(const Check *check, const SdnItem *item)
{
    const SdnSchema *schema = sdn_schema(item->kind);
    g_autofree char *why = sdn_id_complaint(item->kind, item->id);
    g_autoptr(GPtrArray) names = q_sorted_keys(item->values);
    guint first = check->faults->len;

    if (why != NULL) {
        INVALID(check, item, schema->noun, "%s", why);
        return false;
    }
    if (!sdn_is(item, schema->types)) {
        g_autofree char *type = q_text_excerpt(item->type);
        add_fault(check,
                  sdn_is(item, schema->unsupported_types) ? SDN_FAULT_UNSUPPORTED
                                                          : SDN_FAULT_INVALID,
                  item, "type", "%s of type '%s' are not supported", schema->plural, type);
        return false;
    }
    for (guint i = 0; i < names->len; i++) {
        check_key(check, item, names->pdata[i]);
    }
    for (const QKey *key = schema->keys; key->name != NULL; key++) {
        bool is_from_fabric = strcmp(key->name, "peers") == 0 && sdn_get(item, "fabric") != NULL;

        if (q_key_is_required(key, item->type) && !is_from_fabric
            && sdn_get(item, key->name) == NULL) {
            INVALID(check, item, key->name, "'%s' is required for type %s", key->name, item->type);
        }
    }
    for (guint i = first; i < check->faults->len; i++) {
        if (((SdnFault *)check->faults->pdata[i])->level <= SDN_FAULT_UNSUPPORTED) {
            return false;
        }
    }
    return true;
}

/* ------------------------------------------------------------------ unique numbers */

static const SdnItem *
zone_of(const SdnItem *item)
{
    while (item != NULL && item->kind != SDN_ZONE) {
        item = item->parent;
    }
    return item;
}

static bool
share_node(const SdnItem *zone, const SdnItem *other)
{
    if (zone == other || sdn_get(zone, "nodes") == NULL) {
        return true;
    }
    g_auto(GStrv) nodes = q_split_list(sdn_get(zone, "nodes"));
    for (char **node = nodes; *node != NULL; node++) {
        if (sdn_zone_is_on(other, *node)) {
            return true;
        }
    }
    return false;
}

/* @what: (transfer full). @per_node: zones without a common node may both use it */
static void
claim(const Check *check, const SdnItem *item, const char *key, bool per_node, char *what)
{
    g_autofree char *name = what;
    GPtrArray *users = g_hash_table_lookup(check->claims, name);

    if (users == NULL) {
        users = g_ptr_array_new();
        g_hash_table_insert(check->claims, g_strdup(name), users);
    }
    for (guint i = 0; i < users->len; i++) {
        const SdnItem *user = users->pdata[i];

        if (!per_node || share_node(zone_of(item), zone_of(user))) {
            INVALID(check, item, key, "%s is already used by %s '%s'", name,
                    sdn_schema(user->kind)->noun, user->id);
            return;
        }
    }
    g_ptr_array_add(users, (gpointer)item);
}

static void
claim_vni(const Check *check, const SdnItem *item, const char *key)
{
    claim(check, item, key, false, g_strdup_printf("VNI %d", (int)sdn_get_int(item, key, 0)));
}

static void
claim_vlan(const Check *check, const SdnItem *item)
{
    const char *bridge = sdn_get(zone_of(item), "bridge");

    claim(check, item, "tag", true,
          g_strdup_printf("VLAN %d on bridge '%s'", (int)sdn_get_int(item, "tag", 0),
                          bridge != NULL ? bridge : ""));
}

/* ------------------------------------------------------------------ zones and controllers */

static void
check_peer_family(const Check *check, const SdnItem *item)
{
    g_autoptr(GArray) peers = sdn_get_ips(item, "peers");

    for (guint i = 1; i < peers->len; i++) {
        if (g_array_index(peers, QIp, i).family != g_array_index(peers, QIp, 0).family) {
            INVALID(check, item, "peers", "peers: IPv4 and IPv6 addresses cannot be mixed");
            return;
        }
    }
}

/* FRR runs one BGP instance on a node. */
static void
check_one_asn(const Check *check, const SdnItem *zone, const SdnItem *controller)
{
    const GPtrArray *zones = check->config->items[SDN_ZONE];

    for (guint i = 0; zones->pdata[i] != zone; i++) {
        const SdnItem *other = zones->pdata[i];
        const SdnItem *its =
            sdn_config_find(check->config, SDN_CONTROLLER, sdn_get(other, "controller"));

        if (its != NULL && sdn_is(other, "evpn") && sdn_is(its, "evpn")
            && sdn_get_int(its, "asn", 0) != sdn_get_int(controller, "asn", 0)
            && share_node(zone, other)) {
            INVALID(check, zone, "controller",
                    "it shares a node with zone '%s', whose controller has another ASN", other->id);
            return;
        }
    }
}

/* A node sends an imported route's packets with the VNI of the zone that imports it. */
static void
check_route_targets(const Check *check, const SdnItem *zone)
{
    const GPtrArray *zones = check->config->items[SDN_ZONE];

    for (guint i = 0; sdn_get(zone, "rt-import") != NULL && i < zones->len; i++) {
        const SdnItem *other = zones->pdata[i];
        const SdnItem *its =
            sdn_config_find(check->config, SDN_CONTROLLER, sdn_get(other, "controller"));

        if (other == zone || its == NULL) {
            continue;
        }
        g_autofree char *target =
            g_strdup_printf("%d:%d", (int)(sdn_get_int(its, "asn", 0) & G_MAXUINT16),
                            (int)sdn_get_int(other, "vrf-vxlan", 0));
        if (sdn_lists(zone, "rt-import", target)) {
            USELESS(check, zone, "rt-import",
                    "rt-import: %s belongs to zone '%s', and no packet can pass between zones: put "
                    "the vnets into one zone",
                    target, other->id);
        }
    }
}

static void
check_evpn(const Check *check, const SdnItem *zone)
{
    const char *name = sdn_get(zone, "controller"), *primary = sdn_get(zone, "exitnodes-primary");
    const SdnItem *controller = sdn_config_find(check->config, SDN_CONTROLLER, name);
    const char *list = sdn_get(zone, "exitnodes");
    g_auto(GStrv) exits = q_split_list(list != NULL ? list : "");

    if (controller == NULL) {
        INVALID(check, zone, "controller", "controller '%s' does not exist", name);
    } else if (!sdn_is(controller, "evpn")) {
        INVALID(check, zone, "controller", "controller '%s' is not of type evpn", name);
    } else {
        check_one_asn(check, zone, controller);
    }
    if (primary != NULL && !sdn_lists(zone, "exitnodes", primary)) {
        INVALID(check, zone, "exitnodes-primary", "primary exit node '%s' is not in exitnodes",
                primary);
    }
    for (char **node = exits; *node != NULL; node++) {
        if (!sdn_zone_is_on(zone, *node)) {
            INVALID(check, zone, "exitnodes", "exit node '%s' is not one of the zone's nodes",
                    *node);
        }
    }
    check_route_targets(check, zone);
    claim_vni(check, zone, "vrf-vxlan");
}

static void
check_zone(const Check *check, const SdnItem *zone)
{
    if (sdn_get(zone, "ipam") != NULL && !sdn_zone_has_ipam(zone)) {
        g_autofree char *ipam = q_text_excerpt(sdn_get(zone, "ipam"));
        add_fault(check, SDN_FAULT_UNSUPPORTED, zone, "ipam",
                  "IPAM '%s': external IPAMs are not supported; use 'pve'", ipam);
    }
    if (sdn_is(zone, "qinq")) {
        claim_vlan(check, zone);
    } else if (sdn_is(zone, "vxlan")) {
        check_peer_family(check, zone);
    } else if (sdn_is(zone, "evpn")) {
        check_evpn(check, zone);
    }
}

static void
check_controller(const Check *check, const SdnItem *controller)
{
    if (sdn_is(controller, "bgp")) {
        claim(check, controller, "node", false,
              g_strdup_printf("node '%s'", sdn_get(controller, "node")));
        return;
    }
    g_autoptr(GArray) peers = sdn_get_ips(controller, "peers");
    guint before = check->faults->len;

    check_peer_family(check, controller);
    if (check->faults->len == before && peers->len > 0
        && g_array_index(peers, QIp, 0).family == 6) {
        USELESS(check, controller, "peers", "peers: FRR supports EVPN tunnels only over IPv4");
    }
}

/* ------------------------------------------------------------------ vnets */

static void
check_tag(const Check *check, const SdnItem *vnet, const SdnItem *zone)
{
    int tag = (int)sdn_get_int(vnet, "tag", 0);

    if (sdn_is(zone, "simple") && tag != 0) {
        INVALID(check, vnet, "tag", "a tag is not allowed in simple zone '%s'", zone->id);
    } else if (sdn_is(zone, "vlan vxlan evpn") && tag == 0) {
        INVALID(check, vnet, "tag", "a tag is required in %s zone '%s'", zone->type, zone->id);
    } else if (sdn_is(zone, "vlan qinq") && tag > SDN_VLAN_MAX) {
        INVALID(check, vnet, "tag", "VLAN %d is outside the range 1 to %d", tag, SDN_VLAN_MAX);
    } else if (sdn_is(zone, "vlan")) {
        claim_vlan(check, vnet);
    } else if (sdn_is(zone, "qinq")) {
        claim(check, vnet, "tag", false,
              tag != 0 ? g_strdup_printf("VLAN %d in zone '%s'", tag, zone->id)
                       : g_strdup_printf("the untagged traffic of zone '%s'", zone->id));
    } else if (sdn_is(zone, "vxlan evpn")) {
        claim_vni(check, vnet, "tag");
    }
}

static void
check_vnet(const Check *check, const SdnItem *vnet)
{
    const SdnItem *zone = vnet->parent;

    if (zone == NULL) {
        INVALID(check, vnet, "zone", "zone '%s' does not exist", sdn_get(vnet, "zone"));
        return;
    }
    check_tag(check, vnet, zone);
    if (sdn_get_bool(vnet, "vlanaware") && sdn_is(zone, "evpn")) {
        INVALID(check, vnet, "vlanaware", "vlanaware is not allowed in evpn zone '%s'", zone->id);
    } else if (sdn_get_bool(vnet, "vlanaware") && vnet->children->len > 0) {
        INVALID(check, vnet, "vlanaware", "a vnet cannot be vlanaware and have subnets");
    }
}

/* ------------------------------------------------------------------ subnets */

static void
check_ranges(const Check *check, const SdnItem *subnet)
{
    g_autoptr(GArray) ranges = sdn_get_ranges(subnet);

    for (guint i = 0; i < ranges->len; i++) {
        const SdnRange *range = &g_array_index(ranges, SdnRange, i);
        const char *why = !q_cidr_contains(&subnet->network, &range->first)
                                  || !q_cidr_contains(&subnet->network, &range->last)
                              ? "is not inside the subnet"
                          : i > 0 && q_ip_compare(&range->first, &range[-1].last) <= 0
                              ? "overlaps another range"
                              : NULL;

        if (why != NULL) {
            INVALID(check, subnet, "dhcp-range", "DHCP range %s to %s %s", Q_IP_TEXT(&range->first),
                    Q_IP_TEXT(&range->last), why);
            return;
        }
    }
}

static void
check_services(const Check *check, const SdnItem *subnet, const SdnItem *zone)
{
    if (sdn_get_bool(subnet, "snat") && !sdn_is(zone, "simple evpn")) {
        USELESS(check, subnet, "snat",
                "snat: the nodes route no packets of %s zone '%s': use a simple or evpn zone",
                zone->type, zone->id);
    }
    if (sdn_get(subnet, "dhcp-dns-server") != NULL && !sdn_is(zone, "simple")) {
        USELESS(check, subnet, "dhcp-dns-server",
                "dhcp-dns-server: %s zone '%s' has no DHCP server: only simple zones do",
                zone->type, zone->id);
    }
}

static void
check_subnet(const Check *check, const SdnItem *subnet)
{
    const QCidr *cidr = &subnet->network;
    QCidr network = q_cidr_network(cidr);
    const SdnItem *zone = zone_of(subnet);
    size_t zone_length = strcspn(subnet->id, "-");
    QIp address;

    if (subnet->parent == NULL) {
        INVALID(check, subnet, "vnet", "vnet '%s' does not exist", sdn_get(subnet, "vnet"));
    } else if (zone != NULL
               && (strlen(zone->id) != zone_length
                   || strncmp(zone->id, subnet->id, zone_length) != 0)) {
        INVALID(check, subnet, "vnet", "its vnet '%s' is in another zone, '%s'", subnet->parent->id,
                zone->id);
    }
    if (q_cidr_compare(cidr, &network) != 0) {
        INVALID(check, subnet, "subnet", "%s is not a network address; use %s", Q_CIDR_TEXT(cidr),
                Q_CIDR_TEXT(&network));
    }
    if (sdn_get_ip(subnet, "gateway", &address) && !q_cidr_contains(cidr, &address)
        && (cidr->length != q_ip_bits(&address) || address.family != cidr->address.family)) {
        INVALID(check, subnet, "gateway", "gateway %s is not inside the subnet",
                Q_IP_TEXT(&address));
    }
    if (sdn_get_ip(subnet, "dhcp-dns-server", &address) && address.family != cidr->address.family) {
        INVALID(check, subnet, "dhcp-dns-server", "DNS server %s is not an IPv%d address",
                Q_IP_TEXT(&address), cidr->address.family);
    }
    check_ranges(check, subnet);
    if (zone != NULL) {
        check_services(check, subnet, zone);
    }
}

static int
compare_networks(gconstpointer a, gconstpointer b)
{
    const SdnItem *left = *(SdnItem *const *)a, *right = *(SdnItem *const *)b;
    int order = q_cidr_compare(&left->network, &right->network);

    return order != 0 ? order : strcmp(left->id, right->id);
}

/* The gateways of all simple zones are in a node's main routing table. */
static bool
must_not_overlap(const SdnItem *a, const SdnItem *b)
{
    const SdnItem *one = zone_of(a), *other = zone_of(b);

    return one == other
           || (sdn_is(one, "simple") && sdn_is(other, "simple") && sdn_get(a, "gateway") != NULL
               && sdn_get(b, "gateway") != NULL && share_node(one, other));
}

static bool
is_in_main_table(const SdnItem *subnet, const char *node)
{
    const SdnItem *zone = zone_of(subnet);

    return sdn_get(subnet, "gateway") != NULL
           && (sdn_is(zone, "simple") ? sdn_zone_is_on(zone, node)
                                      : sdn_is(zone, "evpn") && sdn_lists(zone, "exitnodes", node));
}

/* Returns: (transfer full) (nullable): an exit node of @subnet that also routes to @other */
static char *
common_exit_node(const SdnItem *subnet, const SdnItem *other)
{
    const char *list = sdn_get(zone_of(subnet), "exitnodes");
    g_auto(GStrv) nodes = q_split_list(list != NULL ? list : "");

    for (char **node = nodes; *node != NULL; node++) {
        if (is_in_main_table(subnet, *node) && is_in_main_table(other, *node)) {
            return g_strdup(*node);
        }
    }
    return NULL;
}

/* Returns: whether @subnet is invalid because of @other */
static bool
check_overlap(const Check *check, const SdnItem *subnet, const SdnItem *other)
{
    if (must_not_overlap(subnet, other)) {
        INVALID(check, subnet, "subnet", "it overlaps subnet '%s'", other->id);
        return true;
    }
    g_autofree char *node = common_exit_node(subnet, other);
    node = node != NULL ? node : common_exit_node(other, subnet);
    if (node != NULL) {
        USELESS(check, subnet, "subnet",
                "it overlaps subnet '%s', and exit node '%s' can route replies to only one of them",
                other->id, node);
    }
    return false;
}

/* In sorted order, the networks that contain one are on a stack. */
static void
check_overlaps(const Check *check, GPtrArray *subnets)
{
    g_autoptr(GPtrArray) around = g_ptr_array_new();

    g_ptr_array_sort(subnets, compare_networks);
    for (guint i = 0; i < subnets->len; i++) {
        const SdnItem *subnet = subnets->pdata[i];

        while (around->len > 0
               && !q_cidr_overlaps(&((SdnItem *)around->pdata[around->len - 1])->network,
                                   &subnet->network)) {
            g_ptr_array_set_size(around, (int)around->len - 1);
        }
        for (guint k = 0; k < around->len; k++) {
            if (check_overlap(check, subnet, around->pdata[k])) {
                break;
            }
        }
        g_ptr_array_add(around, (gpointer)subnet);
    }
}

GPtrArray *
sdn_validate(const SdnConfig *config)
{
    static void (*const checks[SDN_KINDS])(const Check *, const SdnItem *) = {
        [SDN_ZONE] = check_zone,
        [SDN_VNET] = check_vnet,
        [SDN_SUBNET] = check_subnet,
        [SDN_CONTROLLER] = check_controller,
    };
    g_autoptr(GHashTable) claims =
        g_hash_table_new_full(g_str_hash, g_str_equal, g_free, (GDestroyNotify)g_ptr_array_unref);
    g_autoptr(GPtrArray) subnets = g_ptr_array_new();
    Check check = { config, g_ptr_array_new_with_free_func(fault_free), claims };

    for (guint i = 0; i < config->syntax->len; i++) {
        add_fault(&check, SDN_FAULT_UNKNOWN, NULL, NULL, "%s", (char *)config->syntax->pdata[i]);
    }
    for (int kind = 0; kind < SDN_KINDS; kind++) {
        for (guint i = 0; i < config->items[kind]->len; i++) {
            SdnItem *item = config->items[kind]->pdata[i];

            if (!check_item(&check, item)) {
                continue;
            }
            checks[kind](&check, item);
            if (kind == SDN_SUBNET && zone_of(item) != NULL) {
                g_ptr_array_add(subnets, item);
            }
        }
    }
    check_overlaps(&check, subnets);
    return check.faults;
}

GHashTable *
sdn_faults_texts(const GPtrArray *faults)
{
    GHashTable *texts = g_hash_table_new(g_str_hash, g_str_equal);

    for (guint i = 0; i < faults->len; i++) {
        g_hash_table_add(texts, ((SdnFault *)faults->pdata[i])->text);
    }
    return texts;
}
