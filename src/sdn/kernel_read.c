#include <arpa/inet.h>
#include <errno.h>
#include <net/if.h>
#include <linux/if_bridge.h>
#include <linux/if_ether.h>
#include <linux/ip.h>
#include <linux/ipv6.h>
#include <linux/rtnetlink.h>
#include <string.h>
#include <unistd.h>
#include "sdn/kernel.h"
#include "netdev/netlink.h"

enum { DUMP_TRIES = 20 };

typedef struct {
    SdnLink *link;
    uint32_t master, parent; /* indexes */
} Relation;

typedef struct {
    SdnHost *host;
    GHashTable *by_index; /* -> SdnLink */
    GArray *relations;
    bool any_filtering, any_flooding;
} Reading;

static SdnLink *
link_at(const Reading *reading, uint32_t index)
{
    return g_hash_table_lookup(reading->by_index, GUINT_TO_POINTER(index));
}

/* ------------------------------------------------------------------ links */

static SdnLinkKind
kind_named(const char *name)
{
    for (SdnLinkKind kind = SDN_LINK_BRIDGE; kind <= SDN_LINK_VRF; kind++) {
        if (strcmp(name, sdn_link_kind_name(kind)) == 0) {
            return kind;
        }
    }
    return SDN_LINK_OTHER;
}

static bool
is_8021ad(const struct nlattr *protocol)
{
    return netlink_number(protocol) == htons(ETH_P_8021AD);
}

static void
read_kind_data(SdnLink *link, const struct nlattr *nest)
{
    NetlinkAttributes data = netlink_nested(nest);

    if (link->kind == SDN_LINK_BRIDGE) {
        link->vlan_filtering = netlink_number(data.at[IFLA_BR_VLAN_FILTERING]) != 0;
        link->is_8021ad = is_8021ad(data.at[IFLA_BR_VLAN_PROTOCOL]);
    } else if (link->kind == SDN_LINK_VLAN) {
        link->id = netlink_number(data.at[IFLA_VLAN_ID]);
        link->is_8021ad = is_8021ad(data.at[IFLA_VLAN_PROTOCOL]);
    } else if (link->kind == SDN_LINK_VRF) {
        link->id = netlink_number(data.at[IFLA_VRF_TABLE]);
    } else if (link->kind == SDN_LINK_VXLAN) {
        link->id = netlink_number(data.at[IFLA_VXLAN_ID]);
        link->udp_port = ntohs((uint16_t)netlink_number(data.at[IFLA_VXLAN_PORT]));
        link->learning = netlink_number(data.at[IFLA_VXLAN_LEARNING]) != 0;
        link->local = netlink_ip(data.at[IFLA_VXLAN_LOCAL] != NULL ? data.at[IFLA_VXLAN_LOCAL]
                                                                   : data.at[IFLA_VXLAN_LOCAL6]);
    }
}

static void
read_port(SdnLink *link, const struct nlattr *nest)
{
    NetlinkAttributes data = netlink_nested(nest);

    link->port.isolated = netlink_number(data.at[IFLA_BRPORT_ISOLATED]) != 0;
    link->port.no_learning = netlink_number(data.at[IFLA_BRPORT_LEARNING]) == 0;
    link->port.neigh_suppress = netlink_number(data.at[IFLA_BRPORT_NEIGH_SUPPRESS]) != 0;
}

/* @settings: (nullable): an array of 32-bit values */
static int32_t
setting(const struct nlattr *settings, size_t index)
{
    int32_t value = 0;

    if (settings != NULL && mnl_attr_get_payload_len(settings) >= (index + 1) * sizeof value) {
        memcpy(&value, (const char *)mnl_attr_get_payload(settings) + index * sizeof value,
               sizeof value);
    }
    return value;
}

static void
read_settings(SdnLink *link, const struct nlattr *nest)
{
    NetlinkAttributes families = netlink_nested(nest);
    const struct nlattr *ipv4 = netlink_nested(families.at[AF_INET]).at[IFLA_INET_CONF];
    const struct nlattr *ipv6 = netlink_nested(families.at[AF_INET6]).at[IFLA_INET6_CONF];

    link->checks_source = setting(ipv4, IPV4_DEVCONF_RP_FILTER - 1) != 0;
    link->accepts_arp = setting(ipv4, IPV4_DEVCONF_ARP_ACCEPT - 1) != 0;
    link->accepts_na = setting(ipv6, DEVCONF_ACCEPT_UNTRACKED_NA) != 0;
    link->has_ipv6 = ipv6 != NULL;
    link->ipv6 = ipv6 != NULL && setting(ipv6, DEVCONF_DISABLE_IPV6) == 0;
    link->accepts_ra = setting(ipv6, DEVCONF_ACCEPT_RA) != 0;
}

static void
on_link(const struct nlmsghdr *message, gpointer data)
{
    Reading *reading = data;
    const struct ifinfomsg *header = mnl_nlmsg_get_payload(message);
    NetlinkAttributes all = netlink_attributes(message, sizeof *header);
    NetlinkAttributes info = netlink_nested(all.at[IFLA_LINKINFO]);
    SdnLink *link = sdn_host_add(reading->host, netlink_string(all.at[IFLA_IFNAME]),
                                 kind_named(netlink_string(info.at[IFLA_INFO_KIND])));
    const char *alias = netlink_string(all.at[IFLA_IFALIAS]);
    uint32_t group = netlink_number(all.at[IFLA_GROUP]);
    bool has_parent = (link->kind == SDN_LINK_VLAN || link->kind == SDN_LINK_VETH)
                      && all.at[IFLA_LINK_NETNSID] == NULL;
    Relation relation = { link, netlink_number(all.at[IFLA_MASTER]),
                          has_parent ? netlink_number(all.at[IFLA_LINK]) : 0 };

    link->unmarked = group == SDN_GROUP_CREATING || group == SDN_GROUP_REMOVING;
    link->ours = link->unmarked || strcmp(alias, SDN_ALIAS) == 0;
    link->up = header->ifi_flags & IFF_UP;
    link->mtu = (int)netlink_number(all.at[IFLA_MTU]);
    if (all.at[IFLA_ADDRESS] != NULL
        && mnl_attr_get_payload_len(all.at[IFLA_ADDRESS]) == sizeof link->mac) {
        memcpy(link->mac, mnl_attr_get_payload(all.at[IFLA_ADDRESS]), sizeof link->mac);
    }
    read_kind_data(link, info.at[IFLA_INFO_DATA]);
    if (strcmp(netlink_string(info.at[IFLA_INFO_SLAVE_KIND]), "bridge") == 0) {
        read_port(link, info.at[IFLA_INFO_SLAVE_DATA]);
    }
    read_settings(link, all.at[IFLA_AF_SPEC]);
    reading->any_filtering |= link->vlan_filtering;
    reading->any_flooding |= link->ours && link->learning;
    g_hash_table_insert(reading->by_index, GINT_TO_POINTER(header->ifi_index), link);
    g_array_append_val(reading->relations, relation);
}

static void
relate_links(const Reading *reading)
{
    for (guint i = 0; i < reading->relations->len; i++) {
        const Relation *relation = &g_array_index(reading->relations, Relation, i);
        const SdnLink *master = link_at(reading, relation->master);
        const SdnLink *parent = link_at(reading, relation->parent);

        g_strlcpy(relation->link->master, master != NULL ? master->name : "", SDN_NAME_SIZE);
        g_strlcpy(relation->link->parent, parent != NULL ? parent->name : "", SDN_NAME_SIZE);
    }
    sdn_host_finish(reading->host);
}

static int
on_vlan(const struct nlattr *attribute, void *data)
{
    SdnLink *link = data;
    const struct bridge_vlan_info *info = mnl_attr_get_payload(attribute);

    if (mnl_attr_get_type(attribute) != IFLA_BRIDGE_VLAN_INFO) {
        return MNL_CB_OK;
    }
    if (info->flags & BRIDGE_VLAN_INFO_RANGE_END && link->vlans->len > 0) {
        g_array_index(link->vlans, SdnVlans, link->vlans->len - 1).last = info->vid;
    } else {
        SdnVlans vlans = { info->vid, info->vid };
        g_array_append_val(link->vlans, vlans);
    }
    if (info->flags & BRIDGE_VLAN_INFO_PVID) {
        link->untagged = info->vid;
    }
    return MNL_CB_OK;
}

static void
on_vlans(const struct nlmsghdr *message, gpointer data)
{
    const struct ifinfomsg *header = mnl_nlmsg_get_payload(message);
    const struct nlattr *nest = netlink_attributes(message, sizeof *header).at[IFLA_AF_SPEC];
    SdnLink *link = link_at(data, (uint32_t)header->ifi_index);

    if (link != NULL && nest != NULL) {
        mnl_attr_parse_nested(nest, on_vlan, link);
    }
}

/* ------------------------------------------------------------------ addresses and routes */

static void
on_address(const struct nlmsghdr *message, gpointer data)
{
    const struct ifaddrmsg *header = mnl_nlmsg_get_payload(message);
    NetlinkAttributes all = netlink_attributes(message, sizeof *header);
    SdnLink *link = link_at(data, header->ifa_index);
    SdnLinkAddress address = {
        { netlink_ip(all.at[IFA_LOCAL] != NULL ? all.at[IFA_LOCAL] : all.at[IFA_ADDRESS]),
          header->ifa_prefixlen },
        netlink_number(all.at[IFA_PROTO]) == SDN_PROTOCOL,
    };
    bool is_link_local = address.cidr.address.family == 6 && header->ifa_scope == RT_SCOPE_LINK;

    if (link != NULL && address.cidr.address.family != 0 && (address.ours || !is_link_local)) {
        g_array_append_val(link->addresses, address);
    }
}

static void
on_neighbour(const struct nlmsghdr *message, gpointer data)
{
    static const uint8_t all_zero[ETH_ALEN];
    const struct ndmsg *header = mnl_nlmsg_get_payload(message);
    NetlinkAttributes all = netlink_attributes(message, sizeof *header);
    SdnLink *link = link_at(data, (uint32_t)header->ndm_ifindex);
    QIp peer = netlink_ip(all.at[NDA_DST]);

    if (link != NULL && peer.family != 0 && all.at[NDA_LLADDR] != NULL
        && mnl_attr_get_payload_len(all.at[NDA_LLADDR]) == ETH_ALEN
        && memcmp(mnl_attr_get_payload(all.at[NDA_LLADDR]), all_zero, ETH_ALEN) == 0) {
        g_array_append_val(link->flood, peer);
    }
}

/* Returns: false: it is not an IP route */
static bool
read_route(const struct rtmsg *header, const NetlinkAttributes *all, SdnRoute *route)
{
    *route = (SdnRoute){
        .destination = { netlink_ip(all->at[RTA_DST]), header->rtm_dst_len },
        .table = netlink_number(all->at[RTA_TABLE]),
        .metric = netlink_number(all->at[RTA_PRIORITY]),
        .source = netlink_ip(all->at[RTA_PREFSRC]),
        .ours = header->rtm_protocol == SDN_PROTOCOL,
    };
    route->destination.address.family = header->rtm_family == AF_INET6 ? 6 : 4;
    return (header->rtm_family == AF_INET || header->rtm_family == AF_INET6)
           && !(header->rtm_flags & RTM_F_CLONED);
}

static void
on_route(const struct nlmsghdr *message, gpointer data)
{
    const Reading *reading = data;
    const struct rtmsg *header = mnl_nlmsg_get_payload(message);
    NetlinkAttributes all = netlink_attributes(message, sizeof *header);
    uint32_t index = netlink_number(all.at[RTA_OIF]);
    SdnRoute route;

    if (!read_route(header, &all, &route) || (!route.ours && route.table != SDN_MAIN_TABLE)) {
        return;
    }
    if (all.at[RTA_MULTIPATH] != NULL) {
        index = (uint32_t)((struct rtnexthop *)mnl_attr_get_payload(all.at[RTA_MULTIPATH]))
                    ->rtnh_ifindex;
    }
    const SdnLink *link = header->rtm_type == RTN_UNICAST ? link_at(reading, index) : NULL;
    g_strlcpy(route.device, link != NULL ? link->name : "", sizeof route.device);
    g_array_append_val(reading->host->routes, route);
}

/* ------------------------------------------------------------------ dumps */

/* Each of these headers begins with the address family. @filter: RTEXT_FILTER_*, or 0 */
static int
dump(Netlink *netlink, uint16_t type, uint8_t family, uint32_t filter,
     void (*each)(const struct nlmsghdr *message, gpointer data), gpointer data, GError **error)
{
    size_t size = type == RTM_GETLINK    ? sizeof(struct ifinfomsg)
                  : type == RTM_GETADDR  ? sizeof(struct ifaddrmsg)
                  : type == RTM_GETROUTE ? sizeof(struct rtmsg)
                                         : sizeof(struct ndmsg);
    uint8_t *header;
    struct nlmsghdr *message = netlink_begin(netlink, type, NLM_F_DUMP, size, &header);

    *header = family;
    if (filter != 0) {
        mnl_attr_put_u32(message, IFLA_EXT_MASK, filter);
    }
    return netlink_run(netlink, each, data, error);
}

static int
read_once(Netlink *netlink, SdnHost *host, GError **error)
{
    g_autoptr(GHashTable) by_index = g_hash_table_new(NULL, NULL);
    g_autoptr(GArray) relations = g_array_new(FALSE, FALSE, sizeof(Relation));
    Reading reading = { host, by_index, relations };
    int code =
        dump(netlink, RTM_GETLINK, AF_UNSPEC, RTEXT_FILTER_SKIP_STATS, on_link, &reading, error);

    relate_links(&reading);
    if (code == 0) {
        code = dump(netlink, RTM_GETADDR, AF_UNSPEC, 0, on_address, &reading, error);
    }
    if (code == 0) {
        code = dump(netlink, RTM_GETROUTE, AF_UNSPEC, 0, on_route, &reading, error);
    }
    if (code == 0 && reading.any_filtering) {
        code = dump(netlink, RTM_GETLINK, AF_BRIDGE, RTEXT_FILTER_BRVLAN_COMPRESSED, on_vlans,
                    &reading, error);
    }
    if (code == 0 && reading.any_flooding) {
        code = dump(netlink, RTM_GETNEIGH, AF_BRIDGE, 0, on_neighbour, &reading, error);
    }
    return code;
}

SdnHost *
sdn_kernel_read(const char *node, const char *cluster, GError **error)
{
    g_autoptr(Netlink) netlink = netlink_open(error);

    for (int tries = 1; netlink != NULL; tries++) {
        g_autoptr(SdnHost) host = sdn_host_new(node, cluster);
        g_autoptr(GError) cause = NULL;
        int code = read_once(netlink, host, &cause);

        if (code == 0) {
            host->lacks_ipv6 = access("/proc/sys/net/ipv6", F_OK) != 0;
            return g_steal_pointer(&host);
        }
        if (code != EINTR || tries == DUMP_TRIES) {
            g_propagate_prefixed_error(error, g_steal_pointer(&cause),
                                       "cannot read the network devices: ");
            break;
        }
    }
    return NULL;
}

/* ------------------------------------------------------------------ the routes of a VRF */

typedef struct {
    uint32_t table;
    JsonArray *rows;
} Listing;

static void
add_hop(JsonArray *hops, const NetlinkAttributes *hop, uint32_t index)
{
    QIp gateway = netlink_ip(hop->at[RTA_GATEWAY]);
    char name[IF_NAMESIZE];

    if (gateway.family != 0) {
        json_array_add_string_element(hops, Q_IP_TEXT(&gateway));
    } else if (if_indextoname(index, name) != NULL) {
        json_array_add_string_element(hops, name);
    }
}

static JsonArray *
next_hops(const NetlinkAttributes *all)
{
    JsonArray *hops = json_array_new();

    if (all->at[RTA_MULTIPATH] == NULL) {
        add_hop(hops, all, netlink_number(all->at[RTA_OIF]));
        return hops;
    }
    int left = mnl_attr_get_payload_len(all->at[RTA_MULTIPATH]);
    for (struct rtnexthop *hop = mnl_attr_get_payload(all->at[RTA_MULTIPATH]);
         left >= (int)sizeof *hop && RTNH_OK(hop, left);
         left -= RTNH_ALIGN(hop->rtnh_len), hop = RTNH_NEXT(hop)) {
        NetlinkAttributes its = netlink_payload(RTNH_DATA(hop), hop->rtnh_len - sizeof *hop);
        add_hop(hops, &its, (uint32_t)hop->rtnh_ifindex);
    }
    return hops;
}

static void
on_listed_route(const struct nlmsghdr *message, gpointer data)
{
    const Listing *listing = data;
    const struct rtmsg *header = mnl_nlmsg_get_payload(message);
    NetlinkAttributes all = netlink_attributes(message, sizeof *header);
    SdnRoute route;

    if (!read_route(header, &all, &route) || route.table != listing->table
        || header->rtm_type != RTN_UNICAST) {
        return;
    }
    g_autofree char *destination = sdn_cidr_text(&route.destination);
    JsonObject *row = json_object_new();
    json_object_set_string_member(row, "ip", destination);
    json_object_set_int_member(row, "metric", route.metric);
    json_object_set_string_member(row, "protocol",
                                  header->rtm_protocol == RTPROT_KERNEL ? "kernel"
                                  : header->rtm_protocol == RTPROT_BGP  ? "bgp"
                                                                        : "static");
    json_object_set_array_member(row, "nexthops", next_hops(&all));
    json_array_add_object_element(listing->rows, row);
}

JsonArray *
sdn_kernel_routes(uint32_t table, GError **error)
{
    g_autoptr(Netlink) netlink = netlink_open(error);
    g_autoptr(JsonArray) rows = json_array_new();
    Listing listing = { table, rows };

    return netlink != NULL
                   && dump(netlink, RTM_GETROUTE, AF_UNSPEC, 0, on_listed_route, &listing, error)
                          == 0
               ? g_steal_pointer(&rows)
               : NULL;
}
