#include "network/core/change.h"
#include "network/core/state.h"

#define NIC "iface eth0 inet static\n address 10.0.0.1/24\n"
#define BRIDGE "auto br0\niface br0 inet static\n address 10.0.0.1/24\n bridge-ports eth0\n"
#define STACK                                                                                      \
    "auto br0 br0.5 bond0\niface br0.5 inet manual\niface br0 inet manual\n bridge-ports "         \
    "bond0.7\niface bond0 inet manual\n bond-slaves eth0\n"
#define ADDRESS "'addr_info':[{'local':'10.0.0.1','prefixlen':24,'scope':'global'}]"
#define ETH0 "{'ifname':'eth0','flags':['UP'],'mtu':1500," ADDRESS "}"
#define PORT "{'ifname':'eth0','flags':['UP'],'mtu':9000,'master':'br0'}"
#define BR0 "{'ifname':'br0','flags':['UP'],'mtu':9000," ADDRESS "}"

static JsonObject *
state_of(const char *devices, const char *routes)
{
    g_autofree char *text = g_strdup_printf("{'devices':[%s],'routes':[%s]}", devices, routes);

    return q_json_parse_object(g_strdelimit(text, "'", '"'), -1, NULL);
}

static void
assert_names(const GPtrArray *names, const char *expected)
{
    g_autoptr(GString) text = g_string_new(NULL);

    for (guint i = 0; i < names->len; i++) {
        g_string_append_printf(text, "%s%s", i > 0 ? " " : "", (char *)names->pdata[i]);
    }
    g_assert_cmpstr(text->str, ==, expected);
}

static void
test_plan(void)
{
    static const struct {
        const char *before, *after, *affected, *up;
        bool removes_address, unsets_mtu;
    } cases[] = {
        { NIC, NIC "# a comment\n", "", "" },
        { "allow-hotplug eth0\n" NIC, "allow-hotplug eth0\n" NIC " mtu 1400\n", "eth0", "eth0" },
        { "", "allow-hotplug usb0\niface usb0 inet dhcp\n", "usb0", "" },
        { NIC " mtu 1400\n", NIC, "eth0", "eth0", .unsets_mtu = true },
        { BRIDGE " mtu 9000\n", BRIDGE, "eth0 br0", "br0", .unsets_mtu = true },
        { "auto eth0\n" NIC, NIC, "eth0", "", .removes_address = true },
        { NIC, "iface eth0 inet dhcp\n", "eth0", "eth0" },
        { NIC, BRIDGE "iface eth0 inet manual\n", "eth0 br0", "eth0 br0" },
        { NIC, NIC "auto eth0.5\niface eth0.5 inet manual\n", "eth0.5", "eth0.5" },
        { STACK, STACK " mtu 9000\n", "eth0 bond0 bond0.7 br0 br0.5", "bond0 br0 br0.5" },
        { "", "iface a\n bridge-ports b\niface b\n bridge-ports a\n", "b a", "" },
    };
    g_autoptr(JsonObject) state = state_of(ETH0, "");
    QIp address;

    q_ip_parse("10.0.0.1", &address);
    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_test_message("case %zu", i);
        g_autoptr(Interfaces) before = interfaces_parse(cases[i].before);
        g_autoptr(Interfaces) after = interfaces_parse(cases[i].after);
        g_autoptr(NetworkChange) change = network_change_new(before, after, state);

        assert_names(change->affected, cases[i].affected);
        assert_names(change->up, cases[i].up);
        g_assert_cmpint(network_change_removes(change, &address), ==, cases[i].removes_address);
        g_assert_cmpint(network_change_unsets_mtu(change, "eth0"), ==, cases[i].unsets_mtu);
    }
}

static void
test_check(void)
{
    static const struct {
        const char *devices, *message;
    } cases[] = {
        { PORT, "'br0' did not come up" },
        { "{'ifname':'br0','flags':[]}", "'br0' did not come up" },
        { "{'ifname':'br0','flags':['UP'],'mtu':1500}", "'br0' has the MTU 1500 instead of 9000" },
        { "{'ifname':'br0','flags':['UP'],'mtu':9000}", "'br0' lacks the address 10.0.0.1/24" },
        { ETH0 "," BR0, "'eth0' is not a port of 'br0'" },
        { PORT "," BR0, NULL },
    };
    g_autoptr(JsonObject) state = state_of(ETH0, "");
    g_autoptr(Interfaces) before = interfaces_parse(NIC);
    g_autoptr(Interfaces) after = interfaces_parse(BRIDGE " mtu 9000\n");
    g_autoptr(NetworkChange) change = network_change_new(before, after, state);

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(JsonObject) now = state_of(cases[i].devices, "");
        g_autoptr(GError) error = NULL;
        const char *message = network_change_check(change, now, &error) ? NULL : error->message;

        g_assert_cmpstr(message, ==, cases[i].message);
    }
}

static void
test_dhcp(void)
{
    g_autoptr(JsonObject) state = state_of(ETH0, ""), moved = state_of(PORT "," BR0, "");
    g_autoptr(JsonObject) kept = state_of("{'ifname':'eth0','master':'br0'," ADDRESS "}," BR0, "");
    g_autoptr(JsonObject) link_local =
        state_of(PORT ",{'ifname':'br0','flags':['UP'],'addr_info':[{'local':'169.254.3.4'}]}", "");
    g_autoptr(Interfaces) before = interfaces_parse("iface eth0 inet dhcp\n");
    g_autoptr(Interfaces) after =
        interfaces_parse("auto br0\niface br0 inet dhcp\n bridge-ports eth0\n");
    g_autoptr(NetworkChange) change = network_change_new(before, after, state);
    g_autoptr(GError) stale = NULL, missing = NULL;

    g_assert_true(network_change_check(change, moved, NULL));
    (void)network_change_check(change, kept, &stale);
    g_assert_error(stale, Q_ERROR, Q_ERROR_IO);
    (void)network_change_check(change, link_local, &missing);
    g_assert_error(missing, Q_ERROR, Q_ERROR_UNREACHABLE);
}

static void
test_restore(void)
{
    g_autoptr(JsonObject) before =
        state_of(ETH0, "{'dst':'default','gateway':'10.0.0.9','dev':'eth0'}");
    g_autoptr(JsonObject) bridged = state_of(PORT "," BR0, "");
    g_autoptr(JsonObject) down = state_of("{'ifname':'eth0','mtu':1500}", "");
    g_autoptr(GPtrArray) names = g_ptr_array_new();

    g_ptr_array_add(names, (char *)"eth0");
    g_ptr_array_add(names, (char *)"br0");
    g_autofree char *removals = network_state_removals(before, bridged, names, false);
    g_autofree char *additions = network_state_additions(before, down, names);
    g_autofree char *nothing = network_state_additions(before, before, names);
    g_assert_cmpstr(
        removals, ==,
        "link set dev eth0 nomaster\nlink set dev eth0 mtu 1500\nlink delete dev br0\n");
    g_assert_cmpstr(additions, ==,
                    "link set dev eth0 up\naddress add 10.0.0.1/24 dev eth0\n"
                    "route add default via 10.0.0.9 dev eth0 table main metric 0\n");
    g_assert_cmpstr(nothing, ==, "");
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/network/change/plan", test_plan);
    g_test_add_func("/network/change/check", test_check);
    g_test_add_func("/network/change/dhcp", test_dhcp);
    g_test_add_func("/network/change/restore", test_restore);
    return g_test_run();
}
