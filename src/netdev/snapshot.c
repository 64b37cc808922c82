#include "netdev/snapshot.h"
#include <netinet/in.h>
#include <linux/if_bridge.h>
#include <linux/netfilter.h>
#include <linux/netfilter/nf_tables.h>
#include <linux/netfilter/nfnetlink.h>
#include <linux/rtnetlink.h>
#include "netdev/netlink.h"

NetdevSnapshot *
netdev_snapshot_new(GArray *links)
{
    NetdevSnapshot *snapshot = g_new0(NetdevSnapshot, 1);

    snapshot->links = links;
    snapshot->by_name = g_hash_table_new(g_str_hash, g_str_equal);
    snapshot->vlans = g_hash_table_new_full(NULL, NULL, NULL, g_free);
    snapshot->tables = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    for (guint i = 0; i < links->len; i++) {
        NetdevLink *link = &g_array_index(links, NetdevLink, i);

        g_hash_table_insert(snapshot->by_name, link->name, link);
    }
    return snapshot;
}

void
netdev_snapshot_free(NetdevSnapshot *snapshot)
{
    if (snapshot != NULL) {
        g_hash_table_unref(snapshot->tables);
        g_hash_table_unref(snapshot->vlans);
        g_hash_table_unref(snapshot->by_name);
        g_array_unref(snapshot->links);
        g_free(snapshot);
    }
}

const NetdevLink *
netdev_snapshot_link(const NetdevSnapshot *snapshot, const char *name)
{
    return g_hash_table_lookup(snapshot->by_name, name);
}

void
netdev_snapshot_add_vlans(NetdevSnapshot *snapshot, int index, NetdevVlans vlans)
{
    NetdevPortVlans *port = g_hash_table_lookup(snapshot->vlans, GINT_TO_POINTER(index));

    if (port == NULL) {
        port = g_new0(NetdevPortVlans, 1);
        g_hash_table_insert(snapshot->vlans, GINT_TO_POINTER(index), port);
    }
    for (unsigned id = vlans.first; id <= vlans.last && id < NETDEV_VLAN_IDS; id++) {
        port->members[id / 8] |= (uint8_t)(1U << id % 8);
    }
    if (vlans.untagged) {
        port->untagged = vlans.first;
    }
}

bool
netdev_snapshot_has_vlans(const NetdevSnapshot *snapshot, int index, NetdevVlans vlans)
{
    const NetdevPortVlans *port = g_hash_table_lookup(snapshot->vlans, GINT_TO_POINTER(index));

    if (port == NULL || (vlans.untagged && port->untagged != vlans.first)) {
        return false;
    }
    for (unsigned id = vlans.first; id <= vlans.last && id < NETDEV_VLAN_IDS; id++) {
        if ((port->members[id / 8] & 1U << id % 8) == 0) {
            return false;
        }
    }
    return true;
}

/* A range comes as two entries. */
static void
on_vlans(const struct nlmsghdr *message, gpointer snapshot)
{
    const struct ifinfomsg *header = mnl_nlmsg_get_payload(message);
    const struct nlattr *nest = netlink_attributes(message, sizeof *header).at[IFLA_AF_SPEC];
    const struct nlattr *each;
    uint16_t first = 0;

    if (nest == NULL) {
        return;
    }
    mnl_attr_for_each_nested(each, nest)
    {
        const struct bridge_vlan_info *info = mnl_attr_get_payload(each);

        if (mnl_attr_get_type(each) == IFLA_BRIDGE_VLAN_INFO) {
            first = (info->flags & BRIDGE_VLAN_INFO_RANGE_END) != 0 ? first : info->vid;
            netdev_snapshot_add_vlans(
                snapshot, header->ifi_index,
                (NetdevVlans){ first, info->vid,
                               .untagged = (info->flags & BRIDGE_VLAN_INFO_PVID) != 0 });
        }
    }
}

static bool
read_vlans(NetdevSnapshot *snapshot, GError **error)
{
    g_autoptr(Netlink) netlink = netlink_new();
    struct ifinfomsg *header;
    struct nlmsghdr *message =
        netlink_begin(netlink, RTM_GETLINK, NLM_F_DUMP, sizeof *header, &header);

    header->ifi_family = AF_BRIDGE;
    mnl_attr_put_u32(message, IFLA_EXT_MASK, RTEXT_FILTER_BRVLAN_COMPRESSED);
    return netlink_run(netlink, on_vlans, snapshot, error) == 0
           || q_prefix_error(error, "cannot list the VLANs: ");
}

static void
on_rule(const struct nlmsghdr *message, gpointer tables)
{
    NetlinkAttributes all = netlink_attributes(message, sizeof(struct nfgenmsg));

    g_hash_table_add(tables, g_strdup(netlink_string(all.at[NFTA_RULE_TABLE])));
}

static bool
read_tables(NetdevSnapshot *snapshot, GError **error)
{
    g_autoptr(Netlink) netlink = netlink_new_netfilter();
    struct nfgenmsg *header;

    netlink_begin(netlink, NFNL_SUBSYS_NFTABLES << 8 | NFT_MSG_GETRULE, NLM_F_DUMP, sizeof *header,
                  &header);
    header->nfgen_family = NFPROTO_NETDEV;
    return netlink_run(netlink, on_rule, snapshot->tables, error) == 0
           || q_prefix_error(error, "cannot list the rules of nftables: ");
}

NetdevSnapshot *
netdev_snapshot_read(bool with_tables, GError **error)
{
    GArray *links = netdev_links_read(error);
    bool with_vlans = false;

    if (links == NULL) {
        return NULL;
    }
    for (guint i = 0; i < links->len; i++) {
        with_vlans |= g_array_index(links, NetdevLink, i).filters_vlans;
    }
    g_autoptr(NetdevSnapshot) snapshot = netdev_snapshot_new(links);
    return (!with_vlans || read_vlans(snapshot, error))
                   && (!with_tables || read_tables(snapshot, error))
               ? g_steal_pointer(&snapshot)
               : NULL;
}
