#include "ha/core/fencing/fence_address.h"
#include <netinet/in.h>
#include <string.h>
#include "base/property_string.h"

/* @input: the agent's "key=value" lines. @keys: the names of one option. */
static char *
agent_option(const char *input, const char *keys)
{
    g_auto(GStrv) lines = g_strsplit(input, "\n", -1);
    const char *value = NULL; /* an agent takes the last one */

    for (char **line = lines; *line != NULL; line++) {
        char *equals = strchr(*line, '=');
        if (equals != NULL) {
            *equals = '\0';
            if (q_is_word_of(keys, *line)) {
                value = equals + 1;
            }
        }
    }
    return g_strdup(value);
}

FenceAddress
fence_address_of(const HaFenceOutlet *outlet)
{
    /* clang-format off */
    static const struct {
        const char *agents;
        uint8_t protocol;
        uint16_t port;
    } defaults[] = {
        { ".*(_ssh|virsh|drac5|rsa)",          IPPROTO_TCP, 22 },
        { ".*(ipmi.*|idrac|ilo[345]|imm)",     IPPROTO_UDP, 623 },
        { ".*(snmp|ifmib|ipdu|cisco_mds)",     IPPROTO_UDP, 161 },
        { ".*(apc|wti)",                       IPPROTO_TCP, 23 },
        { ".*pve",                             IPPROTO_TCP, 8006 },
        { ".*",                                IPPROTO_TCP, 443 },
    };
    /* clang-format on */
    g_autofree char *port = agent_option(outlet->input, "ipport udpport");
    g_autofree char *ssh = agent_option(outlet->input, "ssh secure");
    size_t row = 0;

    while (ssh == NULL && row + 1 < G_N_ELEMENTS(defaults)
           && !q_matches(defaults[row].agents, outlet->agent)) {
        row++;
    }
    guint64 number = defaults[row].port;
    if (port == NULL || !g_ascii_string_to_unsigned(port, 10, 1, UINT16_MAX, &number, NULL)) {
        number = defaults[row].port;
    }
    return (FenceAddress){ agent_option(outlet->input, "ip ipaddr"), defaults[row].protocol,
                           (uint16_t)number };
}

void
fence_address_clear(FenceAddress *address)
{
    g_clear_pointer(&address->host, g_free);
}
