#include "guest/device/port_check.h"
#include <string.h>
#include "guest/device/ports_priv.h"
#include "sdn/core/name.h"

static bool
is_port_of(const NetdevLink *link, const NetdevLink *bridge)
{
    return link != NULL && bridge != NULL && link->master == bridge->index && !link->is_dormant;
}

static unsigned
check_filter(const GuestPort *port, const FwDevices *devices, const NetdevSnapshot *snapshot)
{
    const NetdevLink *tap = netdev_snapshot_link(snapshot, devices->tap);
    const NetdevLink *bridge = netdev_snapshot_link(snapshot, devices->bridge);
    const NetdevLink *link = netdev_snapshot_link(snapshot, devices->link);
    const NetdevLink *uplink = netdev_snapshot_link(snapshot, devices->port);

    if (!is_port_of(link, bridge) || !bridge->is_up || !link->is_up || uplink == NULL
        || g_ascii_strcasecmp(bridge->alias, port->mac) != 0
        || (tap->master != 0 && tap->master != bridge->index)) {
        return GUEST_PORT_NO_FILTER;
    }
    return is_port_of(tap, bridge) && uplink->is_up ? 0 : GUEST_PORT_DETACHED;
}

static bool
has_vlans(const GuestPort *port, const NetdevLink *uplink, const NetdevSnapshot *snapshot)
{
    uint16_t own = (uint16_t)MAX(port->tag, 1);
    g_autoptr(GArray) trunks = guest_port_trunks(port);

    for (guint i = 0; i < trunks->len; i++) {
        if (!netdev_snapshot_has_vlans(snapshot, uplink->index,
                                       g_array_index(trunks, NetdevVlans, i))) {
            return false;
        }
    }
    return netdev_snapshot_has_vlans(snapshot, uplink->index,
                                     (NetdevVlans){ own, own, .untagged = true });
}

/* A VLAN device is deleted with its parent. Beside another uplink, a veth pair leads to a container
 * or a vnet, and needs none. */
static bool
has_vlan_uplinks(int tag, const NetdevLink *base, const NetdevLink *bridge,
                 const NetdevSnapshot *snapshot)
{
    bool has_any = false, veth_lacks = false;

    for (guint i = 0; i < snapshot->links->len; i++) {
        const NetdevLink *parent = &g_array_index(snapshot->links, NetdevLink, i);

        if (parent->master != base->index || !parent->is_up || sdn_name_is_port(parent->name)) {
            continue;
        }
        g_autofree char *name = g_strdup_printf("%s.%d", parent->name, tag);
        const NetdevLink *vlan = netdev_snapshot_link(snapshot, name);
        if (vlan != NULL && vlan->master == bridge->index && vlan->is_up) {
            has_any = true;
        } else if (parent->is_veth) {
            veth_lacks = true;
        } else {
            return false;
        }
    }
    return bridge->is_up && (has_any || !veth_lacks);
}

/* @uplink: (nullable) */
static unsigned
check_bridge(const GuestPort *port, const NetdevLink *uplink, const NetdevSnapshot *snapshot)
{
    const NetdevLink *base = netdev_snapshot_link(snapshot, port->bridge);

    if (base == NULL || !base->is_up) {
        return base == NULL ? GUEST_PORT_NO_BRIDGE : GUEST_PORT_BRIDGE_DOWN;
    }
    if (port->tag == 0 && port->trunks != NULL && !base->filters_vlans) {
        return GUEST_PORT_NO_TRUNKS;
    }
    g_autofree char *name = g_strdup_printf("%sv%d", port->bridge, port->tag);
    const NetdevLink *bridge =
        port->tag == 0 || base->filters_vlans ? base : netdev_snapshot_link(snapshot, name);
    if (!is_port_of(uplink, bridge)) {
        return GUEST_PORT_DETACHED;
    }
    unsigned faults = uplink->mtu < bridge->mtu ? GUEST_PORT_SMALL_MTU : 0;
    if (base->filters_vlans && !has_vlans(port, uplink, snapshot)) {
        faults |= GUEST_PORT_NO_VLANS;
    }
    if (bridge != base && !has_vlan_uplinks(port->tag, base, bridge, snapshot)) {
        faults |= GUEST_PORT_NO_VLAN_UPLINK;
    }
    return faults;
}

unsigned
guest_port_check(const GuestPort *port, const NetdevSnapshot *snapshot)
{
    FwDevices devices = guest_port_devices(port->ifname);
    const NetdevLink *tap = netdev_snapshot_link(snapshot, devices.tap);

    if (tap == NULL) {
        return 0;
    }
    bool is_filtered = port->firewall || netdev_snapshot_link(snapshot, devices.bridge) != NULL;
    const NetdevLink *uplink = is_filtered ? netdev_snapshot_link(snapshot, devices.port) : tap;
    g_autofree char *table = guest_port_rate_table(port->ifname);
    /* A hook script may have chosen another bridge, other VLANs or another MTU. */
    bool is_left_alone =
        port->has_hook && uplink != NULL && uplink->master != 0 && !uplink->is_dormant;
    unsigned faults = (is_left_alone ? 0 : check_bridge(port, uplink, snapshot))
                      | (tap->is_up ? 0 : GUEST_PORT_DOWN);

    if (is_filtered) {
        faults |= check_filter(port, &devices, snapshot);
    }
    if (guest_port_rate_bytes(port) > 0
        && (!tap->is_shaped || !g_hash_table_contains(snapshot->tables, table))) {
        faults |= GUEST_PORT_NO_RATE;
    }
    return faults;
}

char *
guest_port_fault_text(const GuestPort *port, unsigned faults)
{
    /* clang-format off */
    static const struct { GuestPortFault fault; const char *before, *after; } texts[] = {
        { GUEST_PORT_NO_BRIDGE,      "has no network: bridge",                      " does not exist" },
        { GUEST_PORT_BRIDGE_DOWN,    "has no network: bridge",                      " is down" },
        { GUEST_PORT_NO_TRUNKS,      "has lost its trunks: bridge",                 " is not VLAN-aware" },
        { GUEST_PORT_NO_FILTER,      "is detached from its firewall bridge before", "" },
        { GUEST_PORT_DETACHED,       "has no network: its port is detached from",   "" },
        { GUEST_PORT_DOWN,           "has no network: its port on",                 " is down" },
        { GUEST_PORT_NO_VLANS,       "has lost its VLANs on",                       "" },
        { GUEST_PORT_NO_VLAN_UPLINK, "has lost an uplink of its VLAN on",           "" },
        { GUEST_PORT_SMALL_MTU,      "has a port with a smaller MTU than",          "" },
        { GUEST_PORT_NO_RATE,        "has lost its rate limit on",                  "" },
    };
    /* clang-format on */
    uint32_t vmid = 0;
    size_t i = 0;

    while (i + 1 < G_N_ELEMENTS(texts) && (faults & texts[i].fault) == 0) {
        i++;
    }
    fw_device_parse(port->ifname, &vmid, NULL);
    return g_strdup_printf("VM %u %s %s '%s'%s", vmid, port->id, texts[i].before, port->bridge,
                           texts[i].after);
}
