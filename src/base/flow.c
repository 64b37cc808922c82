#include "base/flow.h"
#include <string.h>

typedef struct {
    Flow flow;
    char *strings[5]; /* those that `flow` points to */
} OwnedFlow;

static void
flow_free(gpointer data)
{
    OwnedFlow *owned = data;

    for (size_t i = 0; i < G_N_ELEMENTS(owned->strings); i++) {
        g_free(owned->strings[i]);
    }
    g_array_unref(owned->flow.addresses);
    g_free(owned);
}

GPtrArray *
flows_new(void)
{
    return g_ptr_array_new_with_free_func(flow_free);
}

Flow *
flows_add(GPtrArray *flows, const Flow *flow)
{
    OwnedFlow *owned = g_new0(OwnedFlow, 1);
    Flow *copy = &owned->flow;
    const char **strings[] = { &copy->what, &copy->host, &copy->node, &copy->device, &copy->zone };
    QIp address;

    static_assert(G_N_ELEMENTS(strings) == G_N_ELEMENTS(owned->strings));
    *copy = *flow;
    for (size_t i = 0; i < G_N_ELEMENTS(strings); i++) {
        *strings[i] = owned->strings[i] = g_strdup(*strings[i]);
    }
    copy->addresses = g_array_new(FALSE, FALSE, sizeof(QCidr));
    if (copy->host != NULL && q_ip_parse(copy->host, &address)) {
        QCidr prefix = q_cidr_of(&address);

        g_array_append_val(copy->addresses, prefix);
    }
    g_ptr_array_add(flows, owned);
    return copy;
}

bool
flow_is_of(const Flow *flow, unsigned kinds)
{
    return (FLOW_KIND(flow->kind) & kinds) != 0;
}

bool
flow_has_name(const Flow *flow)
{
    return flow->host != NULL && !q_ip_parse(flow->host, &(QIp){ 0 });
}

static char *
summary_of(const GPtrArray *flows, unsigned kinds)
{
    GString *text = g_string_new(NULL);

    for (guint i = 0; i < flows->len; i++) {
        const Flow *flow = flows->pdata[i];

        if (!flow_is_of(flow, kinds)) {
            continue;
        }
        g_string_append_printf(text, "\n%u %u %s", flow->vmid, flow->port,
                               flow->host != NULL ? flow->host : "");
        for (guint k = 0; k < flow->addresses->len; k++) {
            g_string_append_printf(text, " %s",
                                   Q_CIDR_TEXT(&g_array_index(flow->addresses, QCidr, k)));
        }
    }
    return g_string_free(text, FALSE);
}

bool
flows_replace(GPtrArray *flows, unsigned kinds, const GPtrArray *from)
{
    g_autofree char *before = summary_of(flows, kinds), *after = summary_of(from, kinds);

    for (guint i = flows->len; i-- > 0;) {
        if (flow_is_of(flows->pdata[i], kinds)) {
            g_ptr_array_remove_index(flows, i);
        }
    }
    for (guint i = 0; i < from->len; i++) {
        const Flow *flow = from->pdata[i];

        if (flow_is_of(flow, kinds)) {
            GArray *addresses = flows_add(flows, flow)->addresses;

            g_array_set_size(addresses, 0);
            g_array_append_vals(addresses, flow->addresses->data, flow->addresses->len);
        }
    }
    return strcmp(before, after) != 0;
}
