#include "sdn/core/forward_guard.h"

char *
sdn_forward_guard_text(const SdnPlan *plan, const SdnForwardGuard *guard)
{
    if (!guard->ipv4 && !guard->ipv6) {
        return g_strdup(plan->nat);
    }
    GString *text = g_string_new(plan->nat);

    g_string_append(text, "    set same_device {\n"
                          "        type iface_index . iface_index\n"
                          "        flags dynamic, timeout\n"
                          "        timeout 1m\n"
                          "    }\n"
                          "    chain only_zones {\n"
                          "        type filter hook forward priority filter + 10\n");
    if (guard->ipv4 != guard->ipv6) {
        g_string_append_printf(text, "        meta nfproto ipv%d accept\n", guard->ipv4 ? 6 : 4);
    }
    if (*plan->routed != '\0') {
        g_string_append_printf(text,
                               "        iifname { %s } accept\n"
                               "        oifname { %s } accept\n",
                               plan->routed, plan->routed);
    }
    for (guint i = 0; i < guard->devices->len; i++) {
        g_string_append_printf(text, "        meta nfproto ipv4 iifname \"%s\" accept\n",
                               (const char *)guard->devices->pdata[i]);
    }
    /* Bridged packets can pass this hook too. They are not addressed to the node, and have one
     * device for input and output, which nftables can only compare through a set. */
    g_string_append_printf(text, "        oifgroup %#x accept\n", SDN_FIREWALL_LINK_GROUP);
    if (*plan->host_macs != '\0') {
        g_string_append_printf(text, "        ether daddr { %s } drop\n", plan->host_macs);
    }
    g_string_append(text, "        update @same_device { meta iif . meta iif }\n"
                          "        meta iif . meta oif != @same_device drop\n"
                          "    }\n");
    return g_string_free(text, FALSE);
}
