#include <string.h>
#include "network/core/bridge.h"

#define MAC "52:54:00:00:00:01"
#define PORT "\thwaddress " MAC "\n\tbridge-ports eno1\n\tbridge-stp off\n\tbridge-fd 0\n"

static void
test_moved(void)
{
    static const char *const cases[][2] = {
        { "source /etc/network/interfaces.d/*\nallow-hotplug eno1\niface eno1 inet dhcp\n"
          "# IPv6\niface eno1 inet6 auto\n",
          "source /etc/network/interfaces.d/*\nallow-hotplug eno1\niface eno1 inet manual\n"
          "# IPv6\niface eno1 inet6 manual\n\nauto vmbr0\niface vmbr0 inet dhcp\n" PORT
          "iface vmbr0 inet6 auto\n" },
        { "iface eno1 inet static\r\n address 192.0.2.1/24\r\n mtu 9000\r\n bond-slaves a b\r\n"
          " up ethtool -K eno1 tso off\r\n dns-search lan",
          "iface eno1 inet manual\n mtu 9000\n bond-slaves a b\n up ethtool -K eno1 tso off\n\n"
          "auto vmbr0\niface vmbr0 inet static\n address 192.0.2.1/24\n mtu 9000\n"
          " dns-search lan\n" PORT },
        { "iface eno1\n address 2001:db8::1/64\n",
          "iface eno1 inet manual\n\nauto vmbr0\niface vmbr0\n address 2001:db8::1/64\n" PORT },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autofree char *text = network_bridge_insert(cases[i][0], "vmbr0", "eno1", MAC, NULL);
        g_assert_cmpstr(text, ==, cases[i][1]);
    }
}

static void
test_refused(void)
{
    static const char *const cases[][2] = {
        { "source interfaces.d/*\n", "no stanza" },
        { "iface eno1 inet dhcp\n wpa-ssid home\n", "wireless" },
        { "iface eno1 inet ppp\n", "cannot be moved" },
        { "iface eno1 inet dhcp\n up ip route add 10.0.0.0/8 dev eno1\n", "$IFACE" },
        { "iface eno1 inet dhcp\niface eno1:1 inet static\n", "alias" },
        { "mtu 1400\niface eno1 inet dhcp\n", "line 1" },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(GError) error = NULL;
        g_test_message("%s", cases[i][1]);
        g_assert_null(network_bridge_insert(cases[i][0], "vmbr0", "eno1", MAC, &error));
        g_assert_nonnull(strstr(error->message, cases[i][1]));
    }
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/network/bridge/moved", test_moved);
    g_test_add_func("/network/bridge/refused", test_refused);
    return g_test_run();
}
