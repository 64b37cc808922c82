#include "guest/device/ports.h"
#include <net/if.h>
#include <string.h>
#include <stdio.h>
#include <unistd.h>
#include "guest/config/host.h"
#include "guest/device/port_filter.h"
#include "guest/device/port_record.h"
#include "guest/device/ports_priv.h"
#include "netdev/link.h"
#include "netdev/mark_filter.h"
#include "netdev/tap.h"
#include "sdn/lookup.h"
#include "sys/log.h"

#define NETS 32

enum { UPLINK_FIRST_BYTE = 0xfe, FILTERED_TAP_FIRST_BYTE = 0xfa };

void
guest_port_disable_ipv6(const char *ifname)
{
    g_autofree char *name = g_strdup_printf("net/ipv6/conf/%s/disable_ipv6", ifname);

    netdev_sysctl_set(name, 1, NULL); /* fails if the kernel has no IPv6 */
}

/* A bridge takes the lowest address of its ports for its own. One that a guest brought would change
 * it, and the node's own traffic would be lost until its neighbours have noticed: the port gets
 * the guest's address with a first byte higher than any card's. */
static void
make_high_address(const GuestPort *port, uint8_t first, uint8_t mac[6])
{
    g_auto(GStrv) bytes = g_strsplit(port->mac, ":", 6);

    for (int i = 0; i < 6 && bytes[i] != NULL; i++) {
        mac[i] = (uint8_t)g_ascii_strtoull(bytes[i], NULL, 16);
    }
    /* Never the guest's own: the bridge would keep its frames for itself. */
    if (mac[0] == first) {
        mac[1] ^= 0x80;
    }
    mac[0] = first;
}

char *
guest_port_uplink(const char *tap)
{
    FwDevices devices = guest_port_devices(tap);

    return g_strdup(guest_filter_exists(tap) ? devices.port : tap);
}

/* A new port of a bridge is in VLAN 1 and not isolated, so it must pass no frame before it has its
 * settings. It is dormant rather than down, because HA may take the tap down meanwhile. */
static bool
join_bridge(const GuestPort *port, const char *uplink, const char *bridge, int mtu, GError **error)
{
    static const uint32_t no_group = 0;
    uint8_t mac[6] = { 0 };

    make_high_address(port, UPLINK_FIRST_BYTE, mac);
    NetdevLinkChange join = { .mac = mac, .mtu = mtu, .group = &no_group, .master = bridge };
    NetdevLinkChange leave = { .master = "" }; /* drops its VLANs */
    NetdevLink link;
    bool is_up = netdev_link_get(uplink, &link) && link.is_up;

    if (!netdev_link_set(uplink, &leave, error)
        || (is_up && !netdev_link_set_dormant(uplink, true, error))
        || !netdev_link_set(uplink, &join, error)) {
        return false;
    }
    if (strcmp(bridge, port->bridge) == 0 && !guest_port_set_vlan(port, error)) {
        netdev_link_set(uplink, &leave, NULL);
        return false;
    }
    return !is_up || netdev_link_set_dormant(uplink, false, error);
}

/* The tap moves last and in one step, so a running VM keeps its network. */
static bool
join_through_filter(const GuestPort *port, const char *bridge, int mtu, GError **error)
{
    static const uint32_t tap_group = FW_GROUP_TAP;
    FwDevices devices = guest_port_devices(port->ifname);
    uint8_t mac[6] = { 0 };

    /* Not the uplink's address: the NIC's bridge may take that one, and be the VM's gateway. */
    make_high_address(port, FILTERED_TAP_FIRST_BYTE, mac);
    NetdevLinkChange tap = {
        .mac = mac, .mtu = mtu, .group = &tap_group, .master = devices.bridge
    };
    return netdev_link_set(devices.port, &(NetdevLinkChange){ .state = NETDEV_LINK_DOWN }, error)
           && netdev_link_set(devices.link, &(NetdevLinkChange){ .mtu = mtu }, error)
           && join_bridge(port, devices.port, bridge, mtu, error)
           && netdev_link_set(devices.port, &(NetdevLinkChange){ .state = NETDEV_LINK_UP }, error)
           && netdev_link_set(devices.tap, &tap, error)
           && netdev_link_set_dormant(devices.tap, false, error)
           && netdev_link_stop_learning(devices.tap, error);
}

static bool
connect_to(const GuestPort *port, const char *bridge, GError **error)
{
    int mtu = guest_host_interface_mtu(bridge);

    return guest_filter_exists(port->ifname) ? join_through_filter(port, bridge, mtu, error)
                                             : join_bridge(port, port->ifname, bridge, mtu, error);
}

bool
guest_port_join(const GuestPort *port, GError **error)
{
    g_autofree char *bridge = guest_port_bridge(port, error);

    if (bridge == NULL || !connect_to(port, bridge, error)) {
        return false;
    }
    if (port->tag != 0 && strcmp(bridge, port->bridge) == 0) {
        guest_port_retire_bridge(port);
    }
    return true;
}

bool
guest_port_connect(const GuestPort *port, GError **error)
{
    g_autoptr(QFileLock) lock = guest_port_lock(port->ifname);

    if (!guest_port_join(port, error)) {
        return false;
    }
    guest_port_record_write(port);
    return true;
}

/* Nothing is connected before quorate-netd has confirmed the rules. */
static bool
add_filter(const GuestCall *call, const GuestPort *port, bool warn, GError **error)
{
    if (guest_filter_create(port, error) && guest_filter_confirm(call, port, warn, error)) {
        return true;
    }
    guest_filter_remove(port->ifname);
    return false;
}

static bool
check_bridge_name(const GuestCall *call, const GuestPort *port, GError **error)
{
    g_autoptr(SdnLookup) sdn = sdn_lookup_new(call->cfs);

    return sdn_lookup_check_name(sdn, port->bridge, error)
           || q_prefix_error(error, "%s: ", port->id);
}

static bool
make_port(const GuestCall *call, const GuestPort *port, bool warn, GError **error)
{
    NetdevLinkChange up = { .state = NETDEV_LINK_UP, .add_flags = IFF_PROMISC };
    g_autoptr(QFileLock) lock = guest_port_lock(port->ifname);

    if ((port->firewall && !add_filter(call, port, warn, error))
        || !netdev_tap_add(port->ifname, port->vnet_hdr, port->queues > 1, error)) {
        return false;
    }
    guest_port_disable_ipv6(port->ifname);

    g_autofree char *bridge = guest_port_bridge(port, error);
    if (bridge == NULL || !connect_to(port, bridge, error)
        || !netdev_link_set(port->ifname, &up, error) || !guest_port_set_rate(port, error)) {
        return false;
    }
    guest_port_record_write(port);
    return true;
}

static void
remove_port(const char *ifname)
{
    g_autoptr(GError) error = NULL;
    bool has_record = guest_port_record_exists(ifname);
    g_autoptr(QFileLock) lock = has_record ? guest_port_lock(ifname) : NULL;

    guest_filter_remove(ifname);
    /* Asking the tools in vain would take longer than all the rest. */
    if (if_nametoindex(ifname) != 0 && guest_port_has_rate(ifname)) {
        guest_port_forget_rate(ifname);
    }
    if (if_nametoindex(ifname) != 0 && !netdev_tap_release(ifname, &error)) {
        q_warn("%s", error->message); /* the next start takes it over */
    }
    if (has_record) {
        guest_port_record_remove(ifname);
    }
}

bool
guest_ports_make(const GuestCall *call, GPtrArray *ports, GError **error)
{
    bool warned = false;

    for (guint i = 0; i < ports->len; i++) {
        const GuestPort *port = ports->pdata[i];

        remove_port(port->ifname);
        if (!make_port(call, port, !warned, error)) {
            for (guint done = 0; done <= i; done++) {
                remove_port(((GuestPort *)ports->pdata[done])->ifname);
            }
            return false;
        }
        warned = warned || port->firewall;
    }
    return true;
}

void
guest_ports_remove(uint32_t vmid)
{
    for (int n = 0; n < NETS; n++) {
        g_autofree char *ifname = g_strdup_printf("tap%ui%d", vmid, n);
        remove_port(ifname);
    }
}

bool
guest_ports_set_up(uint32_t vmid, bool up)
{
    NetdevLinkChange change = { .state = up ? NETDEV_LINK_RELEASE : NETDEV_LINK_HOLD };
    bool done = true;

    for (int n = 0; n < NETS; n++) {
        g_autofree char *ifname = g_strdup_printf("tap%ui%d", vmid, n);
        g_autofree char *path = g_build_filename("/sys/class/net", ifname, NULL);

        if (access(path, F_OK) == 0 && !netdev_link_set(ifname, &change, NULL)) {
            done = done && access(path, F_OK) != 0;
        }
    }
    return done;
}

void
guest_ports_pull(uint32_t vmid)
{
    for (int n = 0; n < NETS; n++) {
        g_autofree char *ifname = g_strdup_printf("tap%ui%d", vmid, n);

        /* The rules of a rate outlive their port, and only the port tells that there are some. */
        if (!guest_port_has_rate(ifname)) {
            netdev_link_delete(ifname, NULL);
        }
    }
}

bool
guest_port_make(const GuestCall *call, const GuestPort *port, GError **error)
{
    remove_port(port->ifname);
    if (!check_bridge_name(call, port, error) || !make_port(call, port, true, error)) {
        remove_port(port->ifname);
        return false;
    }
    return true;
}

char *
guest_port_master(const char *tap)
{
    g_autofree char *uplink = guest_port_uplink(tap);

    return netdev_link_master(uplink);
}

static bool
change_connection(const GuestCall *call, const GuestPort *port, GError **error)
{
    g_autofree char *bridge =
        check_bridge_name(call, port, error) ? guest_port_bridge(port, error) : NULL;

    /* What is likely to fail comes first, and leaves the port as it is. */
    if (bridge == NULL
        || (port->firewall
            && !(guest_filter_exists(port->ifname) ? guest_filter_complete(port, error)
                                                   : add_filter(call, port, true, error)))) {
        return false;
    }
    if (!port->firewall) {
        guest_filter_remove(port->ifname);
    }
    /* The firewall's guard would drop all frames, and quorate-netd may not be there to remove it.
     */
    return connect_to(port, bridge, error)
           && (port->firewall
               || netdev_mark_filter_detach((int)if_nametoindex(port->ifname), error));
}

/* After a failure the record still has the previous settings, which quorate-netd restores. */
bool
guest_port_change(const GuestCall *call, const GuestPort *port, bool only_rate, GError **error)
{
    g_autoptr(QFileLock) lock = guest_port_lock(port->ifname);

    if (!only_rate && !change_connection(call, port, error)) {
        return false;
    }
    guest_port_forget_rate(port->ifname);
    if (!guest_port_set_rate(port, error)) {
        return false;
    }
    guest_port_record_write(port);
    return true;
}

void
guest_port_remove(uint32_t vmid, const char *id)
{
    g_autofree char *ifname = g_strdup_printf("tap%ui%s", vmid, id + strlen("net"));

    remove_port(ifname);
}
