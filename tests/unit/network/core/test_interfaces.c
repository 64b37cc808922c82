#include "network/core/interfaces.h"
#include <string.h>

static const char sample[] = "# made by hand\n"
                             "source /etc/network/interfaces.d/*\n"
                             "\n"
                             "auto lo eth0\n"
                             "iface lo inet loopback\n"
                             "\n"
                             "allow-hotplug eth1\n"
                             "iface eth0 inet manual\n"
                             "iface eth1 inet dhcp\n"
                             "\n"
                             "iface vmbr0 inet static\n"
                             "        address 10.0.0.1/24\n"
                             "        bridge_ports eth0\n"
                             "        post-up echo hello # not a comment\n"
                             "#for guests\n"
                             "\n"
                             "iface vmbr0 inet6 static\n"
                             "\taddress fd00::1/64\n";

static void
test_unchanged(void)
{
    static const char *const texts[] = { "", "\n", "auto lo\n", "#only a comment\n\n\n", sample };

    for (size_t i = 0; i < G_N_ELEMENTS(texts); i++) {
        g_autoptr(Interfaces) file = interfaces_parse(texts[i]);
        g_autofree char *text = interfaces_text(file);
        g_assert_cmpstr(text, ==, texts[i]);
    }
}

static void
test_read(void)
{
    g_autoptr(Interfaces) file = interfaces_parse(sample);
    g_autoptr(GPtrArray) names = interfaces_names(file);
    g_autofree char *comment = interfaces_comment(file, "vmbr0", INTERFACES_IPV4);

    g_assert_cmpuint(names->len, ==, 4);
    g_assert_cmpstr(names->pdata[3], ==, "vmbr0");
    g_assert_cmpstr(interfaces_get(file, "vmbr0", INTERFACES_IPV4, "bridge-ports"), ==, "eth0");
    g_assert_cmpstr(interfaces_get(file, "vmbr0", INTERFACES_IPV6, "address"), ==, "fd00::1/64");
    g_assert_null(interfaces_get(file, "vmbr0", INTERFACES_IPV4, "bridge"));
    g_assert_cmpstr(comment, ==, "for guests\n");
    g_assert_true(interfaces_is_auto(file, "eth0"));
    g_assert_false(interfaces_is_auto(file, "eth1"));
    g_assert_cmpstr(interfaces_method(file, "eth1", INTERFACES_IPV4), ==, "dhcp");
    g_assert_null(interfaces_method(file, "eth1", INTERFACES_IPV6));
}

static void
test_change(void)
{
    g_autoptr(Interfaces) before = interfaces_parse(sample);
    g_autoptr(Interfaces) file = interfaces_parse(sample);

    interfaces_set(file, "vmbr0", INTERFACES_IPV4, "bridge-ports", "eth0 eth1");
    interfaces_set_auto(file, "vmbr0", true);
    interfaces_set_auto(file, "eth0", false);
    interfaces_set_method(file, "vmbr1", INTERFACES_IPV4, "manual");
    interfaces_set(file, "vmbr1", INTERFACES_IPV4, "mtu", "9000");
    interfaces_set_comment(file, "vmbr1", INTERFACES_IPV4, "storage\nonly");
    interfaces_remove(file, "eth1");
    g_autofree char *text = interfaces_text(file);
    g_assert_nonnull(strstr(text, "auto lo\niface lo"));
    g_assert_nonnull(strstr(text, "auto vmbr0\niface vmbr0 inet static\n"));
    g_assert_nonnull(strstr(text, "\tbridge-ports eth0 eth1\n        post-up echo hello"));
    g_assert_nonnull(strstr(text, "\n\niface vmbr1 inet manual\n\tmtu 9000\n#storage\n#only\n"));
    g_assert_null(strstr(text, "iface eth1"));
    g_assert_nonnull(strstr(text, "source /etc/network/interfaces.d/*\n"));
    g_assert_true(interfaces_same(before, file, "lo"));
    g_assert_false(interfaces_same(before, file, "vmbr0"));
    g_assert_false(
        interfaces_same(before, file, "eth0")); /* it does not start by itself any more */
}

static void
test_spellings(void)
{
    static const char clean[] =
        "auto vmbr0\niface vmbr0 inet static\n\taddress 10.0.0.1/24\n\tbridge-ports eth0 eth1\n";
    static const char *const cases[] = {
        "auto vmbr0\niface vmbr0\n\taddress 10.0.0.1/24\n\tbridge-ports eth0 eth1\n",
        "auto vmbr0\niface vmbr0 inet\naddress 10.0.0.1/24\n\n\nbridge_ports\teth0  eth1 ",
        "\xef\xbb\xbf"
        "auto vmbr0\r\niface vmbr0 inet static\r\n address 10.0.0.1/24\r\n\r\n# ports\r\n"
        " bridge-ports eth0 \\\r\n   eth1\r\n",
        "iface vmbr0 inet static\n\taddress 10.0.0.1/24\nallow-auto vmbr0\n"
        "iface vmbr0\n\tbridge-ports eth0 eth1\n",
    };
    g_autoptr(Interfaces) expected = interfaces_parse(clean);

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_test_message("%s", cases[i]);
        g_autoptr(Interfaces) file = interfaces_parse(cases[i]);
        g_assert_true(interfaces_same(expected, file, "vmbr0"));
        g_assert_cmpuint(interfaces_warnings(file)->len, ==, 0);
        interfaces_remove(file, "vmbr0");
        g_autofree char *rest = interfaces_text(file);
        g_assert_cmpstr(rest, ==, "");
    }
}

static void
test_both_families(void)
{
    g_autoptr(Interfaces) file = interfaces_parse(
        "iface a\n\taddress fd00::1/64\n\taddress 10.0.0.1/24\n\taddress 10.0.1.1/24\n"
        "iface b inet manual\niface b inet6 static\n\taddress fd01::1/64\n\tbridge-ports eth0\n");

    g_assert_cmpstr(interfaces_get(file, "a", INTERFACES_IPV4, "address"), ==, "10.0.0.1/24");
    g_assert_cmpstr(interfaces_method(file, "a", INTERFACES_IPV6), ==, "static");
    g_assert_cmpstr(interfaces_get(file, "b", INTERFACES_IPV4, "bridge-ports"), ==, "eth0");
    interfaces_set(file, "a", INTERFACES_IPV4, "address", "10.0.0.2/24");
    interfaces_set_method(file, "a", INTERFACES_IPV6, NULL);
    interfaces_set_method(file, "b", INTERFACES_IPV6, NULL);
    g_autofree char *text = interfaces_text(file);
    g_assert_cmpstr(text, ==,
                    "iface a\n\taddress 10.0.0.2/24\n\taddress 10.0.1.1/24\n"
                    "iface b inet manual\n\tbridge-ports eth0\n");
}

static void
test_commented_head(void)
{
    g_autoptr(Interfaces) file = interfaces_parse(
        "iface a\niface b\n#uplink\n#auto c1\n#iface c1 inet manual\n\tmtu 9000\n");
    g_autofree char *comment = interfaces_comment(file, "b", INTERFACES_IPV4);

    g_assert_null(interfaces_get(file, "b", INTERFACES_IPV4, "mtu"));
    g_assert_cmpstr(comment, ==, "uplink\n");
    g_assert_cmpuint(interfaces_warnings(file)->len, ==, 1);
    g_assert_true(g_str_has_prefix(interfaces_warnings(file)->pdata[0], "line 6: 'mtu 9000'"));
    interfaces_remove(file, "b");
    g_autofree char *text = interfaces_text(file);
    g_assert_cmpstr(text, ==, "iface a\n#auto c1\n#iface c1 inet manual\n#\tmtu 9000\n");
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/network/interfaces/unchanged", test_unchanged);
    g_test_add_func("/network/interfaces/read", test_read);
    g_test_add_func("/network/interfaces/change", test_change);
    g_test_add_func("/network/interfaces/spellings", test_spellings);
    g_test_add_func("/network/interfaces/both-families", test_both_families);
    g_test_add_func("/network/interfaces/commented-head", test_commented_head);
    return g_test_run();
}
