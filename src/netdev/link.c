#include "netdev/link.h"
#include <errno.h>
#include <fcntl.h>
#include <net/if.h>
#include <linux/if.h>
#include <linux/if_bridge.h>
#include <linux/if_link.h>
#include <linux/rtnetlink.h>
#include <linux/veth.h>
#include <string.h>
#include "netdev/netlink.h"
#include "sys/file.h"

enum { DUMP_TRIES = 10, VALUE_BYTES = 64 };
enum { HELD_FLAG = IFF_DYNAMIC }; /* the kernel only stores it */

/* ------------------------------------------------------------------ requests */

typedef struct {
    Netlink *netlink;
    struct nlmsghdr *header;
    struct ifinfomsg *link;
} Request;

static void
request_clear(Request *request)
{
    netlink_close(request->netlink);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Request, request_clear)

/* @name: (nullable) */
static Request
begin_request(uint16_t type, uint16_t flags, const char *name)
{
    Request request = { netlink_new() };

    request.header =
        netlink_begin(request.netlink, type, flags, sizeof *request.link, &request.link);
    if (name != NULL) {
        g_autofree char *bounded = g_strndup(name, NETDEV_LINK_ALIAS_MAX);
        mnl_attr_put_strz(request.header, IFLA_IFNAME, bounded);
    }
    return request;
}

/* Returns: 0, or an errno value */
static int
send_request(const Request *request)
{
    return netlink_run(request->netlink, NULL, NULL, NULL);
}

static bool
run_request(const Request *request, const char *verb, const char *name, GError **error)
{
    int reason = send_request(request);

    return reason == 0
           || q_set_error_errno(error, reason, "cannot %s network device '%s'", verb, name);
}

/* IFLA_LINKINFO with the options of one kind of device or port. */
typedef struct {
    struct nlattr *info, *data;
} Options;

static Options
begin_options(Request *request, const char *kind, uint16_t data_type)
{
    Options options = { .info = mnl_attr_nest_start(request->header, IFLA_LINKINFO) };

    if (kind != NULL) {
        mnl_attr_put_strz(request->header, IFLA_INFO_KIND, kind);
    }
    options.data = mnl_attr_nest_start(request->header, data_type);
    return options;
}

static void
end_options(Request *request, Options options)
{
    mnl_attr_nest_end(request->header, options.data);
    mnl_attr_nest_end(request->header, options.info);
}

/* ------------------------------------------------------------------ changes */

bool
netdev_link_add_plain_bridge(const char *name, const char *alias, GError **error)
{
    g_auto(Request) request = begin_request(RTM_NEWLINK, NLM_F_CREATE | NLM_F_EXCL, name);

    end_options(&request, begin_options(&request, "bridge", IFLA_INFO_DATA));
    return run_request(&request, "create", name, error)
           && netdev_link_set(name, &(NetdevLinkChange){ .alias = alias }, error);
}

bool
netdev_link_add_bridge(const char *name, uint32_t group, GError **error)
{
    g_auto(Request) request = begin_request(RTM_NEWLINK, NLM_F_CREATE | NLM_F_EXCL, name);

    mnl_attr_put_u32(request.header, IFLA_GROUP, group);
    Options options = begin_options(&request, "bridge", IFLA_INFO_DATA);
    mnl_attr_put_u8(request.header, IFLA_BR_MCAST_SNOOPING, 0);
    end_options(&request, options);
    return run_request(&request, "create", name, error);
}

bool
netdev_link_add_veth(const char *name, const char *peer, GError **error)
{
    g_auto(Request) request = begin_request(RTM_NEWLINK, NLM_F_CREATE | NLM_F_EXCL, name);

    Options options = begin_options(&request, "veth", IFLA_INFO_DATA);
    struct nlattr *other = mnl_attr_nest_start(request.header, VETH_INFO_PEER);
    mnl_nlmsg_put_extra_header(request.header, sizeof(struct ifinfomsg));
    mnl_attr_put_strz(request.header, IFLA_IFNAME, peer);
    mnl_attr_nest_end(request.header, other);
    end_options(&request, options);
    return run_request(&request, "create", name, error);
}

bool
netdev_link_add_vlan(const char *name, const char *parent, int id, GError **error)
{
    g_auto(Request) request = begin_request(RTM_NEWLINK, NLM_F_CREATE | NLM_F_EXCL, name);

    mnl_attr_put_u32(request.header, IFLA_LINK, if_nametoindex(parent));
    Options options = begin_options(&request, "vlan", IFLA_INFO_DATA);
    mnl_attr_put_u16(request.header, IFLA_VLAN_ID, (uint16_t)id);
    end_options(&request, options);
    return run_request(&request, "create", name, error);
}

bool
netdev_link_delete(const char *name, GError **error)
{
    g_auto(Request) request = begin_request(RTM_DELLINK, 0, name);

    int reason = send_request(&request);
    return reason == 0 || reason == ENODEV
           || q_set_error_errno(error, reason, "cannot delete network device '%s'", name);
}

bool
netdev_link_set(const char *name, const NetdevLinkChange *change, GError **error)
{
    static const struct {
        unsigned flags, mask;
    } states[] = {
        [NETDEV_LINK_UP] = { IFF_UP, IFF_UP },
        [NETDEV_LINK_DOWN] = { 0, IFF_UP },
        [NETDEV_LINK_HOLD] = { HELD_FLAG, IFF_UP | HELD_FLAG },
        [NETDEV_LINK_RELEASE] = { IFF_UP, IFF_UP | HELD_FLAG },
    };
    g_auto(Request) request = begin_request(RTM_SETLINK, 0, name);
    struct ifinfomsg *link = request.link;
    bool joins = change->master != NULL && change->master[0] != '\0';
    unsigned master = joins ? if_nametoindex(change->master) : 0;

    link->ifi_flags = change->add_flags | states[change->state].flags;
    link->ifi_change = change->add_flags | states[change->state].mask;
    if (change->mac != NULL) {
        mnl_attr_put(request.header, IFLA_ADDRESS, 6, change->mac);
    }
    if (change->mtu != 0) {
        mnl_attr_put_u32(request.header, IFLA_MTU, (uint32_t)change->mtu);
    }
    if (change->group != NULL) {
        mnl_attr_put_u32(request.header, IFLA_GROUP, *change->group);
    }
    if (change->alias != NULL) {
        mnl_attr_put(request.header, IFLA_IFALIAS,
                     strnlen(change->alias, NETDEV_LINK_ALIAS_MAX - 1), change->alias);
    }
    if (change->master != NULL) {
        mnl_attr_put_u32(request.header, IFLA_MASTER, master);
    }
    if (!joins) {
        return run_request(&request, "configure", name, error);
    }
    int reason = master != 0 ? send_request(&request) : ENODEV;
    return reason == 0
           || q_set_error_errno(error, reason, "network port '%s' cannot join bridge '%s'", name,
                                change->master);
}

bool
netdev_link_stop_learning(const char *port, GError **error)
{
    g_auto(Request) request = begin_request(RTM_NEWLINK, 0, port);

    Options options = begin_options(&request, NULL, IFLA_INFO_SLAVE_DATA);
    mnl_attr_put_u8(request.header, IFLA_BRPORT_LEARNING, 0);
    end_options(&request, options);
    return run_request(&request, "configure", port, error);
}

bool
netdev_link_set_dormant(const char *name, bool dormant, GError **error)
{
    g_auto(Request) request = begin_request(RTM_SETLINK, 0, name);

    mnl_attr_put_u8(request.header, IFLA_OPERSTATE, dormant ? IF_OPER_DORMANT : IF_OPER_UP);
    return run_request(&request, "configure", name, error);
}

static void
put_vlan(struct nlmsghdr *message, uint16_t vid, uint16_t flags)
{
    struct bridge_vlan_info info = { flags, vid };

    mnl_attr_put(message, IFLA_BRIDGE_VLAN_INFO, sizeof info, &info);
}

bool
netdev_link_set_vlans(const char *name, NetdevVlans vlans, GError **error)
{
    g_auto(Request) request = begin_request(vlans.remove ? RTM_DELLINK : RTM_SETLINK, 0, NULL);
    struct nlattr *nest = mnl_attr_nest_start(request.header, IFLA_AF_SPEC);

    *request.link =
        (struct ifinfomsg){ .ifi_family = AF_BRIDGE, .ifi_index = (int)if_nametoindex(name) };
    mnl_attr_put_u16(request.header, IFLA_BRIDGE_FLAGS,
                     vlans.self ? BRIDGE_FLAGS_SELF : BRIDGE_FLAGS_MASTER);
    if (vlans.first == vlans.last) {
        put_vlan(request.header, vlans.first,
                 vlans.untagged ? BRIDGE_VLAN_INFO_PVID | BRIDGE_VLAN_INFO_UNTAGGED : 0);
    } else {
        put_vlan(request.header, vlans.first, BRIDGE_VLAN_INFO_RANGE_BEGIN);
        put_vlan(request.header, vlans.last, BRIDGE_VLAN_INFO_RANGE_END);
    }
    mnl_attr_nest_end(request.header, nest);
    return run_request(&request, "set the VLANs of", name, error);
}

bool
netdev_link_call_netfilter(const char *bridge, bool on, GError **error)
{
    g_auto(Request) request = begin_request(RTM_NEWLINK, 0, bridge);

    Options options = begin_options(&request, "bridge", IFLA_INFO_DATA);
    mnl_attr_put_u8(request.header, IFLA_BR_NF_CALL_IPTABLES, on);
    mnl_attr_put_u8(request.header, IFLA_BR_NF_CALL_IP6TABLES, on);
    end_options(&request, options);
    return run_request(&request, "configure", bridge, error);
}

/* ------------------------------------------------------------------ reading */

static void
read_kind(const struct nlattr *attribute, NetdevLink *link)
{
    NetlinkAttributes info = netlink_nested(attribute);

    link->is_veth = strcmp(netlink_string(info.at[IFLA_INFO_KIND]), "veth") == 0;
    link->is_bridge = strcmp(netlink_string(info.at[IFLA_INFO_KIND]), "bridge") == 0;
    if (link->is_bridge) {
        NetlinkAttributes options = netlink_nested(info.at[IFLA_INFO_DATA]);

        link->filters_vlans = netlink_number(options.at[IFLA_BR_VLAN_FILTERING]) != 0;
        link->calls_netfilter = netlink_number(options.at[IFLA_BR_NF_CALL_IPTABLES]) != 0
                                && netlink_number(options.at[IFLA_BR_NF_CALL_IP6TABLES]) != 0;
    }
}

/* Returns: (transfer container): they point into the message of @all */
static GPtrArray *
alt_names(const NetlinkAttributes *all)
{
    GPtrArray *names = g_ptr_array_new();
    const struct nlattr *each;

    if (all->at[IFLA_PROP_LIST] != NULL) {
        mnl_attr_for_each_nested(each, all->at[IFLA_PROP_LIST])
        {
            if (mnl_attr_get_type(each) == IFLA_ALT_IFNAME) {
                g_ptr_array_add(names, (char *)netlink_string(each));
            }
        }
    }
    return names;
}

bool
netdev_link_parse(const struct nlmsghdr *message, NetdevLink *link)
{
    const struct ifinfomsg *header = mnl_nlmsg_get_payload(message);

    if ((message->nlmsg_type != RTM_NEWLINK && message->nlmsg_type != RTM_DELLINK)
        || header->ifi_family != AF_UNSPEC) {
        return false;
    }
    NetlinkAttributes all = netlink_attributes(message, sizeof *header);
    const struct nlattr *mac = all.at[IFLA_ADDRESS];
    g_autoptr(GPtrArray) names = alt_names(&all);

    *link = (NetdevLink){ .index = header->ifi_index,
                          .mtu = (int)netlink_number(all.at[IFLA_MTU]),
                          .master = (int)netlink_number(all.at[IFLA_MASTER]),
                          .group = netlink_number(all.at[IFLA_GROUP]) };
    g_strlcpy(link->name, netlink_string(all.at[IFLA_IFNAME]), sizeof link->name);
    g_strlcpy(link->alias, netlink_string(all.at[IFLA_IFALIAS]), sizeof link->alias);
    if (mac != NULL) {
        memcpy(link->mac, mnl_attr_get_payload(mac),
               MIN(sizeof link->mac, mnl_attr_get_payload_len(mac)));
    }
    for (guint i = 0; i < names->len; i++) {
        link->alt_names_hash += g_str_hash(names->pdata[i]);
    }
    link->lower_index =
        all.at[IFLA_LINK_NETNSID] == NULL ? (int)netlink_number(all.at[IFLA_LINK]) : 0;
    link->has_carrier = (header->ifi_flags & IFF_RUNNING) != 0;
    link->is_up = (header->ifi_flags & IFF_UP) != 0;
    link->is_held = (header->ifi_flags & HELD_FLAG) != 0;
    link->is_dormant = netlink_number(all.at[IFLA_OPERSTATE]) == IF_OPER_DORMANT;
    link->is_shaped = strcmp(netlink_string(all.at[IFLA_QDISC]), "tbf") == 0;
    read_kind(all.at[IFLA_LINKINFO], link);
    return true;
}

static void
on_one_link(const struct nlmsghdr *message, gpointer link)
{
    netdev_link_parse(message, link);
}

bool
netdev_link_get(const char *name, NetdevLink *link)
{
    g_auto(Request) request = begin_request(RTM_GETLINK, 0, name);

    *link = (NetdevLink){ 0 };
    mnl_attr_put_u32(request.header, IFLA_EXT_MASK, RTEXT_FILTER_SKIP_STATS);
    return netlink_run(request.netlink, on_one_link, link, NULL) == 0;
}

char *
netdev_link_master(const char *port)
{
    NetdevLink link;
    char name[IF_NAMESIZE];

    return netdev_link_get(port, &link) && link.master != 0
               ? g_strdup(if_indextoname((unsigned)link.master, name))
               : NULL;
}

/* @master: only its ports, or 0 for all devices.
 * Returns: 0, or an errno value; EINTR: devices came or went meanwhile */
static int
dump_links(int master, void (*each)(const struct nlmsghdr *message, gpointer data), gpointer data)
{
    g_auto(Request) request = begin_request(RTM_GETLINK, NLM_F_DUMP, NULL);

    mnl_attr_put_u32(request.header, IFLA_EXT_MASK, RTEXT_FILTER_SKIP_STATS);
    if (master != 0) {
        mnl_attr_put_u32(request.header, IFLA_MASTER, (uint32_t)master);
    }
    return netlink_run(request.netlink, each, data, NULL);
}

static void
on_link(const struct nlmsghdr *message, gpointer links)
{
    NetdevLink link;

    if (netdev_link_parse(message, &link)) {
        g_array_append_val(links, link);
    }
}

static GArray *
read_links(int master, GError **error)
{
    g_autoptr(GArray) links = g_array_new(FALSE, FALSE, sizeof(NetdevLink));
    int reason = EINTR;

    for (int tries = 0; reason == EINTR && tries < DUMP_TRIES; tries++) {
        g_array_set_size(links, 0);
        reason = dump_links(master, on_link, links);
    }
    /* Few changes of a busy host concern one bridge, and they must not keep a VM from starting. */
    if (reason != 0 && (reason != EINTR || master == 0)) {
        q_set_error_errno(error, reason, "cannot list the network devices");
        return NULL;
    }
    return g_steal_pointer(&links);
}

GArray *
netdev_links_read(GError **error)
{
    return read_links(0, error);
}

GArray *
netdev_link_ports(const char *bridge, GError **error)
{
    NetdevLink link;

    if (!netdev_link_get(bridge, &link)) {
        q_set_error(error, Q_ERROR_NOT_FOUND, "bridge '%s' does not exist", bridge);
        return NULL;
    }
    return read_links(link.index, error);
}

static void
on_alt_names(const struct nlmsghdr *message, gpointer table)
{
    NetlinkAttributes all = netlink_attributes(message, sizeof(struct ifinfomsg));
    g_autoptr(GPtrArray) names = alt_names(&all);

    for (guint i = 0; i < names->len; i++) {
        g_hash_table_insert(table, g_strdup(names->pdata[i]),
                            g_strdup(netlink_string(all.at[IFLA_IFNAME])));
    }
}

/* The results of interrupted dumps add up, so VMs that keep starting cannot make it fail. */
GHashTable *
netdev_alt_names_read(GError **error)
{
    g_autoptr(GHashTable) table = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    int reason = EINTR;

    for (int tries = 0; reason == EINTR && tries < DUMP_TRIES; tries++) {
        reason = dump_links(0, on_alt_names, table);
    }
    if (reason != 0 && reason != EINTR) {
        q_set_error_errno(error, reason, "cannot list the network devices");
        return NULL;
    }
    return g_steal_pointer(&table);
}

/* ------------------------------------------------------------------ sysctl */

bool
netdev_sysctl_set(const char *name, int64_t value, GError **error)
{
    g_autofree char *path = g_strconcat("/proc/sys/", name, NULL);
    g_autofree char *present = q_file_read(path, VALUE_BYTES, NULL, error);
    g_autofree char *text = g_strdup_printf("%" G_GINT64_FORMAT "\n", value);

    if (present == NULL || strcmp(present, text) == 0) {
        return present != NULL;
    }
    int fd = open(path, O_WRONLY | O_CLOEXEC);
    bool written = fd >= 0 && write(fd, text, strlen(text)) >= 0;
    int reason = errno;
    if (fd >= 0) {
        close(fd);
    }
    return written
           || q_set_error_errno(error, reason, "cannot set %s to %" G_GINT64_FORMAT, path, value);
}
