#include <string.h>
#include "sdn/core/plan.h"

/* A plan as text, for the dry run and for tests. */

static void
write_tunnel(GString *text, const SdnLink *link)
{
    g_string_append_printf(text, " vni %u port %d local %s", link->id, link->udp_port,
                           Q_IP_TEXT(&link->local));
    g_string_append(text, link->learning ? "" : " nolearning");
    g_string_append(text, link->port.neigh_suppress ? " neigh_suppress" : "");
    for (guint i = 0; i < link->flood->len; i++) {
        g_string_append_printf(text, " remote %s", Q_IP_TEXT(&g_array_index(link->flood, QIp, i)));
    }
}

static void
write_bridge(GString *text, const SdnLink *link)
{
    const uint8_t *mac = link->mac;

    g_string_append(text, link->vlan_filtering ? " vlanaware" : "");
    g_string_append(text, link->guests.isolated ? " isolate-ports" : "");
    g_string_append(text, link->guests.no_learning ? " no-mac-learning" : "");
    if (link->addresses->len > 0) {
        g_string_append_printf(text, " mac %02x:%02x:%02x:%02x:%02x:%02x", mac[0], mac[1], mac[2],
                               mac[3], mac[4], mac[5]);
    }
    for (guint i = 0; i < link->addresses->len; i++) {
        g_string_append_printf(
            text, " address %s",
            Q_CIDR_TEXT(&g_array_index(link->addresses, SdnLinkAddress, i).cidr));
    }
}

static void
write_link(GString *text, const SdnLink *link)
{
    g_string_append_printf(text, "%s: %s", link->name, sdn_link_kind_name(link->kind));
    if (link->kind == SDN_LINK_VLAN) {
        g_string_append_printf(text, " %u on %s%s", link->id, link->parent,
                               link->is_8021ad ? " 802.1ad" : "");
    } else if (link->kind == SDN_LINK_VETH) {
        g_string_append_printf(text, " peer %s", link->parent);
    } else if (link->kind == SDN_LINK_VRF) {
        g_string_append_printf(text, " table %u", link->id);
    } else if (link->kind == SDN_LINK_VXLAN) {
        write_tunnel(text, link);
    } else {
        write_bridge(text, link);
    }
    if (link->mtu != 0) {
        g_string_append_printf(text, " mtu %d", link->mtu);
    }
    if (link->master[0] != '\0') {
        g_string_append_printf(text, " master %s", link->master);
    }
    g_string_append_c(text, '\n');
}

char *
sdn_plan_text(const SdnPlan *plan)
{
    GString *text = g_string_new(NULL);
    g_auto(GStrv) nat = g_strsplit(plan->nat != NULL ? plan->nat : "", "\n", -1);

    for (guint i = 0; i < plan->links->len; i++) {
        write_link(text, plan->links->pdata[i]);
    }
    for (guint i = 0; i < plan->vlans->len; i++) {
        const SdnVlanNeed *need = &g_array_index(plan->vlans, SdnVlanNeed, i);

        g_string_append_printf(text, "%s: passes vlan %d", need->device, need->vlans.first);
        if (need->vlans.last != need->vlans.first) {
            g_string_append_printf(text, "-%d", need->vlans.last);
        }
        g_string_append_c(text, '\n');
    }
    for (guint i = 0; i < plan->routes->len; i++) {
        const SdnRoute *route = &g_array_index(plan->routes, SdnRoute, i);

        g_string_append_printf(text, "route %s: %s table %u\n", Q_CIDR_TEXT(&route->destination),
                               route->device[0] != '\0' ? route->device : "unreachable",
                               route->table);
    }
    for (char **line = nat; *line != NULL; line++) {
        if (g_str_has_suffix(*line, "masquerade")) {
            g_string_append_printf(text, "snat: %s\n", g_strchug(*line));
        }
    }
    return g_string_free(text, FALSE);
}

/* Appends the lines of @lines that @others lacks, counting repeats. */
static void
append_missing(GString *diff, char sign, char **lines, char **others)
{
    g_autoptr(GHashTable) counts = g_hash_table_new(g_str_hash, g_str_equal);

    for (char **line = others; *line != NULL; line++) {
        int count = GPOINTER_TO_INT(g_hash_table_lookup(counts, *line));
        g_hash_table_insert(counts, *line, GINT_TO_POINTER(count + 1));
    }
    for (char **line = lines; *line != NULL; line++) {
        int count = GPOINTER_TO_INT(g_hash_table_lookup(counts, *line));

        if (count > 0) {
            g_hash_table_insert(counts, *line, GINT_TO_POINTER(count - 1));
        } else if (**line != '\0') {
            g_string_append_printf(diff, "%c%s\n", sign, *line);
        }
    }
}

char *
sdn_text_diff(const char *before, const char *after)
{
    g_auto(GStrv) old = g_strsplit(before != NULL ? before : "", "\n", -1);
    g_auto(GStrv) new = g_strsplit(after != NULL ? after : "", "\n", -1);
    GString *diff = g_string_new(NULL);

    append_missing(diff, '-', old, new);
    append_missing(diff, '+', new, old);
    return g_string_free(diff, FALSE);
}
