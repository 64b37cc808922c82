#include "setup/nics.h"
#include <string.h>
#include "base/property_string.h"

const char *
setup_nic_mac(JsonObject *nic)
{
    return q_json_string(nic, "permaddr", q_json_string(nic, "address", ""));
}

bool
setup_nic_has_kernel_name(JsonObject *nic)
{
    return q_matches("eth\\d+", q_json_string(nic, "ifname", ""));
}

char *
setup_nic_link_file(JsonObject *nic, const char *interfaces)
{
    JsonArray *others = q_json_array(nic, "altnames");
    GString *text = g_string_new(NULL);

    /* MACAddress= would also match the bridge and the VLANs on this NIC. */
    g_string_printf(text,
                    "# Written by 'pvecm setup'. After a change, run 'update-initramfs -u'.\n"
                    "[Match]\nPermanentMACAddress=%s\nType=ether\n\n[Link]\nName=%s\n",
                    setup_nic_mac(nic), q_json_string(nic, "ifname", ""));
    for (guint i = 0; others != NULL && i < json_array_get_length(others); i++) {
        const char *name = q_json_string_at(others, i);

        if (name != NULL && strstr(interfaces, name) != NULL) {
            g_string_append_printf(text, "AlternativeName=%s\n", name);
        }
    }
    return g_string_free(text, FALSE);
}

char *
setup_nic_reserve_file(const char *name)
{
    const char *scheme = q_matches("eno\\d.*", name)             ? "ONBOARD"
                         : q_matches("en(?:P\\d+)?s\\d.*", name) ? "SLOT"
                         : q_matches("en(?:P\\d+)?p\\d.*", name) ? "PATH"
                                                                 : NULL;

    return scheme == NULL
               ? NULL
               : g_strdup_printf("# Written by 'pvecm setup'. The name is pinned to another NIC.\n"
                                 "[Match]\nProperty=ID_NET_NAME_%s=%s\n\n[Link]\nNamePolicy=mac\n",
                                 scheme, name);
}
