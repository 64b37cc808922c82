#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <net/if.h>
#include <linux/if_ether.h>
#include <linux/rtnetlink.h>
#include <linux/veth.h>
#include <string.h>
#include <unistd.h>
#include "netdev/link.h"
#include "netdev/netlink.h"
#include "sdn/kernel.h"
#include "sys/file.h"
#include "sys/kernel_files.h"
#include "sys/log.h"

enum { SYSCTL_MAX_BYTES = 32 };

static bool
run(Netlink *netlink, GError **error)
{
    return netlink_run(netlink, NULL, NULL, error) == 0;
}

/* @tolerated: the errno that means that the work is done already */
static bool
run_or(Netlink *netlink, int tolerated, GError **error)
{
    g_autoptr(GError) cause = NULL;
    int code = netlink_run(netlink, NULL, NULL, &cause);

    if (code != 0 && code != tolerated) {
        g_propagate_error(error, g_steal_pointer(&cause));
        return false;
    }
    return true;
}

static uint32_t
index_of(const char *name, GError **error)
{
    uint32_t index = if_nametoindex(name);

    if (index == 0) {
        q_set_error(error, Q_ERROR_NOT_FOUND, "device '%s' does not exist", name);
    }
    return index;
}

/* ------------------------------------------------------------------ sysctls */

bool
sdn_kernel_write_sysctl(const char *path, int value, GError **error)
{
    g_autofree char *text = g_strdup_printf("%d\n", value);

    return q_sysfs_write(path, text, error);
}

int
sdn_kernel_read_sysctl(const char *path)
{
    g_autofree char *text = q_file_read(path, SYSCTL_MAX_BYTES, NULL, NULL);

    return text != NULL ? (int)g_ascii_strtoll(text, NULL, 10) : -1;
}

static bool
set_sysctl(const SdnStep *step, GError **error)
{
    int family = (int)strcspn(step->setting, "/");
    g_autofree char *path = g_strdup_printf("/proc/sys/net/%.*s/conf/%s%s", family, step->setting,
                                            step->device, step->setting + family);

    return sdn_kernel_write_sysctl(path, step->value, error);
}

/* ------------------------------------------------------------------ links */

/* @header: (out) (optional) */
static struct nlmsghdr *
begin_link(Netlink *netlink, uint16_t flags, const char *name, struct ifinfomsg **header)
{
    struct ifinfomsg *own;
    struct nlmsghdr *message = netlink_begin(netlink, RTM_NEWLINK, flags, sizeof *own, &own);

    mnl_attr_put_strz(message, IFLA_IFNAME, name);
    if (header != NULL) {
        *header = own;
    }
    return message;
}

static void
put_kind_data(struct nlmsghdr *message, const SdnLink *link)
{
    if (link->kind == SDN_LINK_VLAN) {
        mnl_attr_put_u16(message, IFLA_VLAN_ID, (uint16_t)link->id);
        mnl_attr_put_u16(message, IFLA_VLAN_PROTOCOL,
                         htons(link->is_8021ad ? ETH_P_8021AD : ETH_P_8021Q));
    } else if (link->kind == SDN_LINK_VXLAN) {
        mnl_attr_put_u32(message, IFLA_VXLAN_ID, link->id);
        mnl_attr_put_u16(message, IFLA_VXLAN_PORT, htons(link->udp_port));
        mnl_attr_put_u8(message, IFLA_VXLAN_LEARNING, link->learning);
        netlink_put_ip(message, link->local.family == 6 ? IFLA_VXLAN_LOCAL6 : IFLA_VXLAN_LOCAL,
                       &link->local);
    } else if (link->kind == SDN_LINK_VRF) {
        mnl_attr_put_u32(message, IFLA_VRF_TABLE, link->id);
    } else if (link->kind == SDN_LINK_VETH) {
        struct nlattr *peer = mnl_attr_nest_start(message, VETH_INFO_PEER);

        mnl_nlmsg_put_extra_header(message, sizeof(struct ifinfomsg));
        mnl_attr_put_strz(message, IFLA_IFNAME, link->parent);
        mnl_attr_put_u32(message, IFLA_GROUP, SDN_GROUP_CREATING);
        mnl_attr_nest_end(message, peer);
    }
}

/* The kernel takes no alias at creation, so the link group marks the device until it has one. The
 * MTU comes later too: only then does a bridge stop following the MTUs of its ports. */
static bool
create_link(Netlink *netlink, const SdnLink *link, GError **error)
{
    uint32_t parent = link->kind == SDN_LINK_VLAN ? index_of(link->parent, error) : 0;

    if (link->kind == SDN_LINK_VLAN && parent == 0) {
        return false;
    }
    struct nlmsghdr *message = begin_link(netlink, NLM_F_CREATE | NLM_F_EXCL, link->name, NULL);
    mnl_attr_put_u32(message, IFLA_GROUP, SDN_GROUP_CREATING);
    if (parent != 0) {
        mnl_attr_put_u32(message, IFLA_LINK, parent);
    } else {
        mnl_attr_put(message, IFLA_ADDRESS, sizeof link->mac, link->mac);
    }
    struct nlattr *info = mnl_attr_nest_start(message, IFLA_LINKINFO);
    mnl_attr_put_strz(message, IFLA_INFO_KIND, sdn_link_kind_name(link->kind));
    if (link->kind != SDN_LINK_BRIDGE) {
        struct nlattr *data = mnl_attr_nest_start(message, IFLA_INFO_DATA);
        put_kind_data(message, link);
        mnl_attr_nest_end(message, data);
    }
    mnl_attr_nest_end(message, info);
    return run(netlink, error);
}

static bool
configure_link(Netlink *netlink, const SdnLink *link, bool is_ours, GError **error)
{
    uint32_t master = link->master[0] != '\0' ? index_of(link->master, error) : 0;
    struct ifinfomsg *header;

    if (link->master[0] != '\0' && master == 0) {
        return false;
    }
    struct nlmsghdr *message = begin_link(netlink, 0, link->name, &header);
    header->ifi_flags = header->ifi_change = IFF_UP;
    if (is_ours || master != 0) {
        mnl_attr_put_u32(message, IFLA_MASTER, master);
    }
    if (is_ours) {
        mnl_attr_put_u32(message, IFLA_GROUP, 0);
        mnl_attr_put_str(message, IFLA_IFALIAS, SDN_ALIAS);
    }
    if (is_ours && link->mtu != 0) {
        mnl_attr_put_u32(message, IFLA_MTU, (uint32_t)link->mtu);
    }
    if (is_ours && link->kind == SDN_LINK_BRIDGE) {
        mnl_attr_put(message, IFLA_ADDRESS, sizeof link->mac, link->mac);
    }
    return run(netlink, error);
}

static bool
set_filtering(Netlink *netlink, const SdnLink *bridge, GError **error)
{
    struct nlmsghdr *message = begin_link(netlink, 0, bridge->name, NULL);
    struct nlattr *info = mnl_attr_nest_start(message, IFLA_LINKINFO);

    mnl_attr_put_strz(message, IFLA_INFO_KIND, "bridge");
    struct nlattr *data = mnl_attr_nest_start(message, IFLA_INFO_DATA);
    mnl_attr_put_u8(message, IFLA_BR_VLAN_FILTERING, bridge->vlan_filtering);
    mnl_attr_nest_end(message, data);
    mnl_attr_nest_end(message, info);
    return run(netlink, error);
}

static bool
set_port(Netlink *netlink, const char *port, SdnPortFlags flags, GError **error)
{
    struct nlmsghdr *message = begin_link(netlink, 0, port, NULL);
    struct nlattr *info = mnl_attr_nest_start(message, IFLA_LINKINFO);

    mnl_attr_put_strz(message, IFLA_INFO_SLAVE_KIND, "bridge");
    struct nlattr *data = mnl_attr_nest_start(message, IFLA_INFO_SLAVE_DATA);
    mnl_attr_put_u8(message, IFLA_BRPORT_ISOLATED, flags.isolated);
    mnl_attr_put_u8(message, IFLA_BRPORT_LEARNING, !flags.no_learning);
    mnl_attr_put_u8(message, IFLA_BRPORT_NEIGH_SUPPRESS, flags.neigh_suppress);
    mnl_attr_nest_end(message, data);
    mnl_attr_nest_end(message, info);
    return run(netlink, error);
}

/* ------------------------------------------------------------------ entries of a device */

static uint8_t
socket_family(const QIp *address)
{
    return address->family == 6 ? AF_INET6 : AF_INET;
}

static bool
set_flood(Netlink *netlink, uint32_t index, const SdnStep *step, GError **error)
{
    static const uint8_t all_zero[ETH_ALEN];
    struct ndmsg *header;
    struct nlmsghdr *message =
        netlink_begin(netlink, step->add ? RTM_NEWNEIGH : RTM_DELNEIGH,
                      step->add ? NLM_F_CREATE | NLM_F_APPEND : 0, sizeof *header, &header);

    *header = (struct ndmsg){ .ndm_family = AF_BRIDGE,
                              .ndm_ifindex = (int)index,
                              .ndm_state = NUD_NOARP | NUD_PERMANENT,
                              .ndm_flags = NTF_SELF };
    mnl_attr_put(message, NDA_LLADDR, sizeof all_zero, all_zero);
    netlink_put_ip(message, NDA_DST, &step->cidr.address);
    return run_or(netlink, step->add ? EEXIST : ENOENT, error);
}

static bool
set_address(Netlink *netlink, uint32_t index, const SdnStep *step, GError **error)
{
    struct ifaddrmsg *header;
    struct nlmsghdr *message =
        netlink_begin(netlink, step->add ? RTM_NEWADDR : RTM_DELADDR,
                      step->add ? NLM_F_CREATE | NLM_F_EXCL : 0, sizeof *header, &header);

    /* Every node has the gateway's address, so duplicate address detection would disable it. */
    *header = (struct ifaddrmsg){ .ifa_family = socket_family(&step->cidr.address),
                                  .ifa_prefixlen = step->cidr.length,
                                  .ifa_flags = step->cidr.address.family == 6 ? IFA_F_NODAD : 0,
                                  .ifa_index = index };
    netlink_put_ip(message, IFA_LOCAL, &step->cidr.address);
    netlink_put_ip(message, IFA_ADDRESS, &step->cidr.address);
    mnl_attr_put_u8(message, IFA_PROTO, SDN_PROTOCOL);
    return run_or(netlink, step->add ? EEXIST : EADDRNOTAVAIL, error);
}

/* @index: 0: unreachable */
static bool
set_route(Netlink *netlink, uint32_t index, const SdnStep *step, GError **error)
{
    const SdnRoute *route = step->route;
    struct rtmsg *header;
    struct nlmsghdr *message =
        netlink_begin(netlink, step->add ? RTM_NEWROUTE : RTM_DELROUTE,
                      step->add ? NLM_F_CREATE | NLM_F_EXCL : 0, sizeof *header, &header);

    *header = (struct rtmsg){ .rtm_family = socket_family(&route->destination.address),
                              .rtm_dst_len = route->destination.length,
                              .rtm_protocol = SDN_PROTOCOL,
                              .rtm_scope = index != 0 ? RT_SCOPE_LINK : RT_SCOPE_UNIVERSE,
                              .rtm_type = index != 0 ? RTN_UNICAST : RTN_UNREACHABLE };
    mnl_attr_put_u32(message, RTA_TABLE, route->table);
    mnl_attr_put_u32(message, RTA_PRIORITY, route->metric);
    netlink_put_ip(message, RTA_DST, &route->destination.address);
    if (index != 0) {
        mnl_attr_put_u32(message, RTA_OIF, index);
    }
    return run_or(netlink, step->add ? 0 : ESRCH, error);
}

/* ------------------------------------------------------------------ steps */

static bool
take_entry_step(Netlink *netlink, const SdnStep *step, GError **error)
{
    uint32_t index = step->device[0] != '\0' ? index_of(step->device, error) : 0;

    if (step->device[0] != '\0' && index == 0) {
        return false;
    }
    return step->kind == SDN_STEP_FLOOD     ? set_flood(netlink, index, step, error)
           : step->kind == SDN_STEP_ADDRESS ? set_address(netlink, index, step, error)
           : step->kind == SDN_STEP_VLANS   ? netdev_link_set_vlans(
                   step->device,
                   (NetdevVlans){ step->vlans->vlans.first, step->vlans->vlans.last,
                                  .self = step->vlans->self },
                   error)
                                          : set_route(netlink, index, step, error);
}

static bool
take_step(Netlink *netlink, const SdnStep *step, GError **error)
{
    switch (step->kind) {
    case SDN_STEP_REMOVE:
        mnl_attr_put_u32(begin_link(netlink, 0, step->device, NULL), IFLA_GROUP,
                         SDN_GROUP_REMOVING);
        return run_or(netlink, ENODEV, error);
    case SDN_STEP_CREATE:
        return create_link(netlink, step->link, error);
    case SDN_STEP_SYSCTL:
        return set_sysctl(step, error);
    case SDN_STEP_CONFIGURE:
    case SDN_STEP_JOIN:
        return configure_link(netlink, step->link, step->kind == SDN_STEP_CONFIGURE, error);
    case SDN_STEP_FILTERING:
        return set_filtering(netlink, step->link, error);
    case SDN_STEP_PORT:
        return set_port(netlink, step->device, step->port, error);
    default:
        return take_entry_step(netlink, step, error);
    }
}

/* Removing one device waits for the kernel's grace period; a group waits once. */
static void
remove_marked(Netlink *netlink)
{
    g_autoptr(GError) error = NULL;
    struct ifinfomsg *header;

    mnl_attr_put_u32(netlink_begin(netlink, RTM_DELLINK, 0, sizeof *header, &header), IFLA_GROUP,
                     SDN_GROUP_REMOVING);
    if (!run_or(netlink, ENODEV, &error)) {
        q_warn("cannot remove SDN devices, continuing: %s", error->message);
    }
}

guint
sdn_kernel_apply(SdnPlan *plan, const GArray *steps)
{
    g_autoptr(GError) unopened = NULL;
    g_autoptr(Netlink) netlink = netlink_open(&unopened);
    guint taken = 0;

    for (guint i = 0; i < steps->len; i++) {
        const SdnStep *step = &g_array_index(steps, SdnStep, i);
        g_autoptr(GError) error = netlink == NULL ? g_error_copy(unopened) : NULL;

        if (step->owner != NULL && g_hash_table_contains(plan->faults, step->owner)) {
            continue;
        }
        if (netlink != NULL && take_step(netlink, step, &error)) {
            taken++;
        } else {
            g_autofree char *what = sdn_step_text(step);

            if (step->owner != NULL) {
                sdn_plan_fail(plan, step->owner, "cannot %s: %s", what, error->message);
            } else {
                q_info("cannot %s, continuing: %s", what, error->message);
            }
        }
        if (netlink != NULL && step->kind == SDN_STEP_REMOVE
            && (i + 1 == steps->len || step[1].kind != SDN_STEP_REMOVE)) {
            remove_marked(netlink);
        }
    }
    return taken;
}

bool
sdn_kernel_set_port(const char *port, SdnPortFlags flags, const uint8_t *mac, GError **error)
{
    g_autoptr(Netlink) netlink = netlink_open(error);
    struct ndmsg *header;

    if (netlink == NULL || !set_port(netlink, port, flags, error)) {
        return false;
    }
    if (mac == NULL) {
        return true;
    }
    /* Sticky: during a migration the VM's frames arrive from the uplink, and would move it there.
     */
    struct nlmsghdr *message =
        netlink_begin(netlink, RTM_NEWNEIGH, NLM_F_CREATE | NLM_F_REPLACE, sizeof *header, &header);
    *header = (struct ndmsg){ .ndm_family = AF_BRIDGE,
                              .ndm_ifindex = (int)if_nametoindex(port),
                              .ndm_state = NUD_NOARP,
                              .ndm_flags = NTF_MASTER | NTF_STICKY };
    mnl_attr_put(message, NDA_LLADDR, ETH_ALEN, mac);
    return run(netlink, error);
}

/* Each of these kinds needs attributes. Without them, a kernel that knows the kind says EINVAL. */
unsigned
sdn_kernel_lacks(unsigned kinds)
{
    static const SdnLinkKind optional[] = { SDN_LINK_VLAN, SDN_LINK_VXLAN, SDN_LINK_VRF };
    g_autoptr(Netlink) netlink = kinds != 0 ? netlink_open(NULL) : NULL;
    unsigned lacks = 0;

    for (size_t i = 0; netlink != NULL && i < G_N_ELEMENTS(optional); i++) {
        if (!(kinds & 1U << optional[i])) {
            continue;
        }
        struct nlmsghdr *message =
            begin_link(netlink, NLM_F_CREATE | NLM_F_EXCL, "quorate_probe", NULL);
        struct nlattr *info = mnl_attr_nest_start(message, IFLA_LINKINFO);
        mnl_attr_put_strz(message, IFLA_INFO_KIND, sdn_link_kind_name(optional[i]));
        mnl_attr_nest_end(message, info);
        lacks |= netlink_run(netlink, NULL, NULL, NULL) == EOPNOTSUPP ? 1U << optional[i] : 0;
    }
    return lacks;
}
