#include "guest/core/schema.h"
#include "guest/device/port_check.h"

/* The VLAN cases of a port's check, which not every kernel that runs the lab can show. */

enum { BRIDGE = 1, NIC, TAP, VLAN_BRIDGE, VLAN, CONTAINER };

static NetdevSnapshot *
snapshot_of(const NetdevLink *links, guint count)
{
    GArray *all = g_array_new(FALSE, FALSE, sizeof(NetdevLink));

    g_array_append_vals(all, links, count);
    for (guint i = 0; i < count; i++) {
        g_array_index(all, NetdevLink, i).is_up = true;
    }
    return netdev_snapshot_new(all);
}

static unsigned
check(const char *options, const NetdevSnapshot *snapshot)
{
    g_autofree char *text = g_strconcat("virtio=02:00:00:00:00:01,bridge=vmbr0", options, NULL);
    g_autoptr(QPropertyString) net =
        q_property_string_parse(guest_net_rows, text, Q_PROPERTY_STRICT, NULL);
    GuestPort *port = guest_port_new(100, 0, net);
    unsigned faults = guest_port_check(port, snapshot);

    guest_port_free(port);
    return faults;
}

static void
test_vlan_aware(void)
{
    static const NetdevLink links[] = {
        { "vmbr0", .index = BRIDGE, .filters_vlans = true },
        { "tap100i0", .index = TAP, .master = BRIDGE },
    };
    /* clang-format off */
    static const struct { const char *options; uint16_t pvid, first, last; unsigned faults; } cases[] = {
        { "",                      1, 2,  4094, 0 },
        { "",                      1, 1,  1,    GUEST_PORT_NO_VLANS },
        { ",tag=5",                5, 5,  5,    0 },
        { ",tag=5",                1, 2,  4094, GUEST_PORT_NO_VLANS },
        { ",tag=5,trunks=10-20;5", 5, 10, 20,   0 },
        { ",tag=5,trunks=10-20",   5, 10, 19,   GUEST_PORT_NO_VLANS },
        { ",trunks=10",            1, 10, 30,   0 },
        { ",tag=5,firewall=1",     5, 5,  5,    GUEST_PORT_NO_FILTER | GUEST_PORT_DETACHED },
    };
    /* clang-format on */

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(NetdevSnapshot) snapshot = snapshot_of(links, G_N_ELEMENTS(links));
        NetdevVlans own = { cases[i].pvid, cases[i].pvid, .untagged = true };

        netdev_snapshot_add_vlans(snapshot, TAP, own);
        netdev_snapshot_add_vlans(snapshot, TAP, (NetdevVlans){ cases[i].first, cases[i].last });
        g_test_message("case %zu", i);
        g_assert_cmpuint(check(cases[i].options, snapshot), ==, cases[i].faults);
    }
}

static void
test_bridge_of_vlan(void)
{
    static const NetdevLink links[] = {
        { "vmbr0", .index = BRIDGE },
        { "eth0", .index = NIC, .master = BRIDGE },
        { "veth1", .index = CONTAINER, .master = BRIDGE, .is_veth = true },
        { "vmbr0v5", .index = VLAN_BRIDGE },
        { "tap100i0", .index = TAP, .master = VLAN_BRIDGE },
        { "eth0.5", .index = VLAN, .master = VLAN_BRIDGE },
    };
    g_autoptr(NetdevSnapshot) whole = snapshot_of(links, G_N_ELEMENTS(links));
    g_autoptr(NetdevSnapshot) without_uplink = snapshot_of(links, G_N_ELEMENTS(links) - 1);

    g_assert_cmpuint(check(",tag=5", whole), ==, 0);
    g_assert_cmpuint(check(",tag=5", without_uplink), ==, GUEST_PORT_NO_VLAN_UPLINK);
    g_assert_cmpuint(check(",tag=6", whole), ==, GUEST_PORT_DETACHED);
    g_assert_cmpuint(check(",trunks=5", whole), ==, GUEST_PORT_NO_TRUNKS);

    g_array_index(whole->links, NetdevLink, 0).filters_vlans = true;
    g_assert_cmpuint(check(",tag=5", whole), ==, GUEST_PORT_DETACHED);
}

static void
test_hook_script(void)
{
    static const NetdevLink links[] = {
        { "vmbr0", .index = BRIDGE, .filters_vlans = true },
        { "tap100i0", .index = TAP, .master = BRIDGE },
        { "other", .index = VLAN_BRIDGE },
    };
    g_autoptr(NetdevSnapshot) snapshot = snapshot_of(links, G_N_ELEMENTS(links));
    NetdevLink *tap = &g_array_index(snapshot->links, NetdevLink, 1);
    char id[] = "net0", ifname[] = "tap100i0", bridge[] = "vmbr0";
    GuestPort port = { .id = id, .ifname = ifname, .bridge = bridge, .tag = 5 };

    g_assert_cmpuint(guest_port_check(&port, snapshot), ==, GUEST_PORT_NO_VLANS);
    port.has_hook = true;
    g_assert_cmpuint(guest_port_check(&port, snapshot), ==, 0);
    tap->master = VLAN_BRIDGE;
    g_assert_cmpuint(guest_port_check(&port, snapshot), ==, 0);
    port.firewall = true;
    g_assert_cmpuint(guest_port_check(&port, snapshot) & GUEST_PORT_NO_FILTER, !=, 0);
    port.firewall = false;
    tap->master = 0;
    g_assert_cmpuint(guest_port_check(&port, snapshot), ==, GUEST_PORT_DETACHED);
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/guest/port-check/vlan-aware", test_vlan_aware);
    g_test_add_func("/guest/port-check/bridge-of-vlan", test_bridge_of_vlan);
    g_test_add_func("/guest/port-check/hook-script", test_hook_script);
    return g_test_run();
}
