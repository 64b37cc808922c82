#include "netdev/uplink.h"

enum { VMBR0 = 1, ETH0, ETH1, TAP, CONTAINER, INTERNAL, VLAN_VNET, VLAN, VETH_VNET, INNER, OUTER };

/* clang-format off */
static const NetdevLink devices[] = {
    { .index = VMBR0,     .name = "vmbr0", .is_bridge = true },
    { .index = ETH0,      .name = "eth0", .master = VMBR0 },
    { .index = ETH1,      .name = "eth1", .master = VMBR0 },
    { .index = TAP,       .name = "tap100i0", .master = VMBR0 },
    { .index = CONTAINER, .name = "veth7", .master = VMBR0, .is_veth = true },
    { .index = INTERNAL,  .name = "vmbr9", .is_bridge = true },
    { .index = VLAN_VNET, .name = "blue", .is_bridge = true },
    { .index = VLAN,      .name = "vmbr0.5", .master = VLAN_VNET, .lower_index = VMBR0 },
    { .index = VETH_VNET, .name = "red", .is_bridge = true },
    { .index = INNER,     .name = "ln_red", .master = VETH_VNET, .lower_index = OUTER, .is_veth = true },
    { .index = OUTER,     .name = "pr_red", .master = VMBR0, .lower_index = INNER, .is_veth = true },
};
/* clang-format on */

static NetdevLink *
device(GArray *links, int index)
{
    return &g_array_index(links, NetdevLink, index - 1);
}

/* @expected: (nullable): for vmbr0 and the vnets on it */
static void
assert_cause(GArray *links, const char *expected)
{
    static const int bridges[] = { VMBR0, VLAN_VNET, VETH_VNET, INTERNAL };
    g_autoptr(Interfaces) file =
        interfaces_parse("iface vmbr0 inet manual\n\tbridge-ports eth0 eth1\n"
                         "iface vmbr9 inet manual\n\tbridge-ports none\n");

    for (size_t i = 0; i < G_N_ELEMENTS(bridges); i++) {
        g_autofree char *cause = netdev_lost_uplink(links, device(links, bridges[i]), file);

        g_assert_cmpstr(cause, ==, bridges[i] == INTERNAL ? NULL : expected);
    }
}

static void
test_uplinks(void)
{
    g_autoptr(GArray) links = g_array_new(FALSE, FALSE, sizeof(NetdevLink));

    g_array_append_vals(links, devices, G_N_ELEMENTS(devices));
    for (int index = VMBR0; index <= OUTER; index++) {
        device(links, index)->has_carrier = index != INTERNAL;
    }
    assert_cause(links, NULL);
    device(links, ETH0)->has_carrier = false;
    assert_cause(links, NULL);
    device(links, ETH1)->has_carrier = false;
    assert_cause(links, "'eth0' has no carrier");
    device(links, ETH0)->master = device(links, ETH1)->master = 0;
    assert_cause(links, "'eth0 eth1' is not attached");
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/netdev/uplinks", test_uplinks);
    return g_test_run();
}
