#include "host/lost_ports.h"

#define BRIDGE(PORTS) "auto vmbr0\niface vmbr0 inet manual\n bridge-ports " PORTS "\n"
#define BOND "iface bond0 inet manual\n bond-slaves enp3s0f0 enp3s0f1\n"

/* The last byte of a NIC's MAC address is its position in @nics, from 1. */
static char *
find(const char *text, const char *nics)
{
    g_autoptr(Interfaces) file = interfaces_parse(text);
    g_autoptr(GArray) links = g_array_new(FALSE, TRUE, sizeof(NetdevLink));
    g_autoptr(GHashTable) alt_names = g_hash_table_new(g_str_hash, g_str_equal);
    g_auto(GStrv) names = g_strsplit(nics, " ", -1);
    GString *found = g_string_new(NULL);

    g_hash_table_add(alt_names, (char *)"alternative");
    for (int i = 0; names[i] != NULL; i++) {
        NetdevLink link = { .index = i + 1, .mac = { 2, 0, 0, 0, 0, (uint8_t)(i + 1) } };

        g_strlcpy(link.name, names[i], sizeof link.name);
        g_array_append_val(links, link);
    }
    g_autoptr(GPtrArray) lost = lost_ports_find(file, links, alt_names);
    for (guint i = 0; i < lost->len; i++) {
        const LostPort *port = lost->pdata[i];

        g_string_append_printf(found, "%s>%s ", port->name,
                               port->new_name != NULL ? port->new_name : "");
    }
    return g_strchomp(g_string_free(found, FALSE));
}

static void
test_find(void)
{
    static const char *const cases[][3] = {
        { BRIDGE("eno1"), "eno1 eno2", "" },
        { BRIDGE("none"), "eno1", "" },
        { BRIDGE("regex eth.*"), "eno1", "" },
        { BRIDGE("alternative"), "eno1", "" },
        { "iface vmbr0 inet manual\n bridge-ports eno9\n", "eno1", "" },
        { BRIDGE("vx1") "iface vx1\n vxlan-id 1\n", "eno1", "" },
        { BRIDGE("eno1"), "tap100i0", "eno1>" },
        { BRIDGE("eno1"), "eno2np1 eno1np0", "eno1>eno1np0" },
        { BRIDGE("eno1  eno2"), "eno2 enp5s0", "eno1>enp5s0" },
        { BRIDGE("eno1.5"), "eno1np0", "eno1>eno1np0" },
        { BRIDGE("eno1") " hwaddress ether 02:00:00:00:00:02\n", "eno1np0 ens7", "eno1>ens7" },
        { BRIDGE("eno1") "iface eno2 inet dhcp\n", "eno2", "eno1>" },
        { "auto eth1\niface eth1 inet static\n address 10.0.0.1/24\n", "enp5s0", "eth1>enp5s0" },
        { "auto eth1\niface eth1 inet static\n address 10.0.0.1/24\n", "eth1 enp5s0", "" },
        { "auto eth1\niface eth1 inet static\n address 10.0.0.1/24\n", "tap100i0", "" },
        { "auto eth1:1\niface eth1:1 inet static\n address 10.0.0.1/24\n", "eth1 eth2", "" },
        { BRIDGE("bond0") BOND, "enp3s0f0 enp3s0f1", "" },
        { BRIDGE("bond0") BOND " hwaddress 02:00:00:00:00:01\n", "enp4s0f1 enp4s0f0",
          "enp3s0f0>enp4s0f0 enp3s0f1>enp4s0f1" },
        { BRIDGE("bond0") "iface eno1 inet manual\n bond-master bond0\n", "ens1", "eno1>ens1" },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autofree char *found = find(cases[i][0], cases[i][1]);

        g_test_message("case %zu", i);
        g_assert_cmpstr(found, ==, cases[i][2]);
    }
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/host/lost-ports", test_find);
    return g_test_run();
}
