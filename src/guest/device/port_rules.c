#include <errno.h>
#include <net/if.h>
#include <string.h>
#include <unistd.h>
#include "guest/device/ports_priv.h"
#include "netdev/name.h"
#include "netdev/tc.h"
#include "sdn/node.h"
#include "sys/process.h"

#define TOOL_MS 5000
#define BURST_BYTES (1 << 20)
#define LIMITED "limited" /* alias of a port with a rate; it goes with the port */
#define QUEUE_MS 100

/* ------------------------------------------------------------------ VLANs */

static bool
filters_vlans(const char *bridge)
{
    NetdevLink link;

    return netdev_link_get(bridge, &link) && link.filters_vlans;
}

/* A card of the bridge, seen through the VLAN: "eth0.5". */
static bool
add_vlan_card(const char *card, int tag, const char *bridge, GError **error)
{
    g_autofree char *name = g_strdup_printf("%s.%d", card, tag);
    g_autoptr(GError) cause = NULL;

    /* Another process may be creating it too. */
    if (if_nametoindex(name) == 0 && !netdev_link_add_vlan(name, card, tag, &cause)
        && if_nametoindex(name) == 0) {
        q_propagate_error(error, &cause);
        /* Asking for one has loaded the module, if there is any. */
        return access("/proc/net/vlan", F_OK) < 0
               && q_prefix_error(error, "this node's kernel has no VLANs (module 8021q): ");
    }
    return netdev_link_set(name, &(NetdevLinkChange){ .state = NETDEV_LINK_UP, .master = bridge },
                           error);
}

bool
guest_port_check_trunks(const GuestPort *port, GError **error)
{
    return port->tag != 0 || port->trunks == NULL || filters_vlans(port->bridge)
           || q_set_error(error, Q_ERROR_UNSUPPORTED,
                          "%s: trunks need a bridge that is VLAN aware: set vlan_filtering on '%s'",
                          port->id, port->bridge);
}

char *
guest_port_bridge(const GuestPort *port, GError **error)
{
    if (!guest_port_check_trunks(port, error)) {
        return NULL;
    }
    if (port->tag == 0 || filters_vlans(port->bridge)) {
        return g_strdup(port->bridge);
    }
    g_autofree char *name = g_strdup_printf("%sv%d", port->bridge, port->tag);
    g_autoptr(GArray) ports = netdev_link_ports(port->bridge, error);

    if (ports == NULL) {
        return NULL;
    }
    if (strlen(name) >= IF_NAMESIZE) {
        q_set_error(error, Q_ERROR_UNSUPPORTED,
                    "%s: tag %d: '%s' is too long for an interface: set vlan_filtering on '%s'",
                    port->id, port->tag, name, port->bridge);
        return NULL;
    }
    g_autoptr(GError) cause = NULL;
    bool was_there = if_nametoindex(name) != 0
                     || !netdev_link_add_plain_bridge(name, SDN_VLAN_BRIDGE_ALIAS, &cause);
    if (cause != NULL && if_nametoindex(name) == 0) {
        q_propagate_error(error, &cause);
        return NULL;
    }
    for (guint i = 0; i < ports->len; i++) {
        const char *card = g_array_index(ports, NetdevLink, i).name;

        if (!g_str_has_prefix(card, "tap") && fw_device_parse(card, NULL, NULL) != FW_DEVICE_PORT
            && !add_vlan_card(card, port->tag, name, error)) {
            q_prefix_error(error, "%s: tag %d: ", port->id, port->tag);
            if (!was_there) {
                netdev_link_delete(name, NULL);
            }
            return NULL;
        }
    }
    return netdev_link_set(name, &(NetdevLinkChange){ .state = NETDEV_LINK_UP }, error)
               ? g_steal_pointer(&name)
               : NULL;
}

void
guest_port_retire_bridge(const GuestPort *port)
{
    g_autofree char *bridge = g_strdup_printf("%sv%d", port->bridge, port->tag);
    g_autofree char *suffix = g_strdup_printf(".%d", port->tag);
    g_autoptr(GArray) ports = netdev_link_ports(bridge, NULL);

    if (ports == NULL) {
        return;
    }
    for (guint i = 0; i < ports->len; i++) {
        if (!g_str_has_suffix(g_array_index(ports, NetdevLink, i).name, suffix)) {
            return;
        }
    }
    for (guint i = 0; i < ports->len; i++) {
        netdev_link_delete(g_array_index(ports, NetdevLink, i).name, NULL);
    }
    netdev_link_delete(bridge, NULL);
}

GArray *
guest_port_trunks(const GuestPort *port)
{
    const char *list = port->trunks != NULL ? port->trunks : port->tag == 0 ? "2-4094" : "";
    g_auto(GStrv) words = g_strsplit(list, ";", -1);
    GArray *trunks = g_array_new(FALSE, FALSE, sizeof(NetdevVlans));

    for (char **word = words; *word != NULL; word++) {
        char *rest = NULL;
        NetdevVlans vlans = { (uint16_t)g_ascii_strtoull(*word, &rest, 10) };

        vlans.last = *rest == '-' ? (uint16_t)g_ascii_strtoull(rest + 1, NULL, 10) : vlans.first;
        if (**word != '\0') {
            g_array_append_val(trunks, vlans);
        }
    }
    return trunks;
}

/* Untagged frames are in the port's VLAN; tagged ones pass if they are in a trunk, or, without a
 * tag and trunks of its own, always. On a vnet the port also gets its isolation. */
bool
guest_port_set_vlan(const GuestPort *port, GError **error)
{
    uint16_t own = (uint16_t)MAX(port->tag, 1);
    g_autoptr(GArray) trunks = guest_port_trunks(port);
    g_autofree char *uplink = guest_port_uplink(port->ifname);

    if (!sdn_node_join(port->bridge, uplink, port->mac, error)) {
        return false;
    }
    if (!filters_vlans(port->bridge)) {
        return true;
    }
    g_autoptr(GError) cause = NULL;
    /* A port that stayed in the default VLAN would get that VLAN's frames. */
    if (port->tag > 1
        && !netdev_link_set_vlans(uplink, (NetdevVlans){ 1, 1, .remove = true }, &cause)
        && q_error_errno(cause) != ENOENT) {
        return q_propagate_error(error, &cause);
    }
    for (guint i = 0; i < trunks->len; i++) {
        if (!netdev_link_set_vlans(uplink, g_array_index(trunks, NetdevVlans, i), error)) {
            return false;
        }
    }
    /* Last, because a trunk that holds this VLAN makes it a tagged one. */
    return netdev_link_set_vlans(uplink, (NetdevVlans){ own, own, .untagged = true }, error);
}

/* ------------------------------------------------------------------ rate */

char *
guest_port_rate_table(const char *ifname)
{
    return g_strdup_printf("quorate_%s", ifname);
}

int64_t
guest_port_rate_bytes(const GuestPort *port)
{
    return (int64_t)(port->rate_mbps * 1024 * 1024);
}

/* To the guest by a queue of the port; from the guest, which the host only receives, what is too
 * much is dropped: its sender slows down. */
bool
guest_port_set_rate(const GuestPort *port, GError **error)
{
    int64_t bytes = guest_port_rate_bytes(port);
    g_autofree char *table = guest_port_rate_table(port->ifname);

    if (bytes <= 0) {
        return true;
    }
    g_autofree char *rules = g_strdup_printf(
        "table netdev %s { chain in { type filter hook ingress device \"%s\" priority 0; "
        "limit rate over %" G_GINT64_FORMAT " bytes/second burst %d bytes drop; }; }",
        table, port->ifname, bytes, BURST_BYTES);
    const char *const load[] = { "nft", rules, NULL };
    return (netdev_link_set(port->ifname, &(NetdevLinkChange){ .alias = LIMITED }, error)
            && netdev_rate_set((int)if_nametoindex(port->ifname), (uint64_t)bytes, BURST_BYTES,
                               QUEUE_MS, error)
            && q_run_ok(load, &(QRunOptions){ .timeout_ms = TOOL_MS }, NULL, error))
           || q_prefix_error(error, "%s: rate: ", port->id);
}

bool
guest_port_has_rate(const char *ifname)
{
    NetdevLink link;

    return !netdev_link_get(ifname, &link) || g_str_has_prefix(link.alias, LIMITED);
}

void
guest_port_forget_rate(const char *ifname)
{
    g_autofree char *table = guest_port_rate_table(ifname);
    const char *const drop[] = { "nft", "delete", "table", "netdev", table, NULL };
    QRunOptions options = { .timeout_ms = TOOL_MS };
    g_autofree char *ignored = NULL;

    q_run(drop, &options, NULL, &ignored, NULL); /* most have none */
    netdev_rate_remove((int)if_nametoindex(ifname));
    netdev_link_set(ifname, &(NetdevLinkChange){ .alias = "" }, NULL);
}
