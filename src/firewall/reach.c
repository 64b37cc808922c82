#include "firewall/reach.h"
#include <string.h>
#include "firewall/core/flow_verdict.h"
#include "firewall/facts.h"
#include "firewall/load.h"
#include "firewall/load_flows.h"

enum { RESOLVE_MS = 3000, DHCP_SERVER_PORT = 67 };

typedef struct {
    char *name;
    QIp address;        /* the main one */
    GArray *addresses;  /* QCidr: all that are known, with the lengths of their networks */
    GPtrArray *flows;   /* Flow */
    FwRuleset *ruleset; /* during fw_reach_blocked(); NULL: it is not judged */
} Node;

struct FwReach {
    FwInputs *inputs;
    CfsClient *cfs;
    char *only_node;
    GPtrArray *nodes;   /* Node */
    GArray *own;        /* (nullable) FwOwnAddress */
    GHashTable *routes; /* the text of an address -> FwRoute */
    bool is_resolved, includes_vms;
    GPtrArray *blocked; /* the result, during fw_reach_blocked() */
};

/* ------------------------------------------------------------------ nodes */

static void
node_free(gpointer data)
{
    Node *node = data;

    g_free(node->name);
    g_array_unref(node->addresses);
    g_ptr_array_unref(node->flows);
    g_free(node);
}

static bool
is_local(const FwReach *reach, const Node *node)
{
    return strcmp(node->name, reach->inputs->node) == 0;
}

static bool
is_judged(const FwReach *reach, const Node *node)
{
    return reach->only_node == NULL || strcmp(node->name, reach->only_node) == 0;
}

static void
add_node(FwReach *reach, const FlowSources *sources, const FlowNode *from)
{
    Node *node = g_new0(Node, 1);

    node->name = g_strdup(from->name);
    node->addresses = from->addresses != NULL ? g_array_copy(from->addresses) : fw_prefixes_new();
    node->flows = flows_required(sources, from->name);
    if (is_local(reach, node)) {
        node->address = reach->inputs->address;
    }
    g_ptr_array_add(reach->nodes, node);
}

FwReach *
fw_reach_new(FwInputs *inputs, CfsClient *cfs, const char *only_node, GError **error)
{
    g_autoptr(FlowSources) sources = fw_flow_sources_read(cfs, inputs->node, error);

    if (sources == NULL) {
        return NULL;
    }
    g_autoptr(FwReach) reach = g_new0(FwReach, 1);
    *reach = (FwReach){ inputs,
                        cfs,
                        g_strdup(only_node),
                        g_ptr_array_new_with_free_func(node_free),
                        fw_own_addresses(NULL),
                        g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free) };
    for (guint i = 0; i < sources->nodes->len; i++) {
        add_node(reach, sources, sources->nodes->pdata[i]);
    }
    if (sources->nodes->len == 0) {
        add_node(reach, sources, &(FlowNode){ inputs->node, .addresses = inputs->interfaces });
    }
    for (guint i = 0; only_node == NULL && i < reach->nodes->len; i++) {
        g_autofree char *path = fw_host_path(((const Node *)reach->nodes->pdata[i])->name);

        if (!fw_load_file(inputs, cfs, path, error)) {
            return NULL;
        }
    }
    return g_steal_pointer(&reach);
}

void
fw_reach_free(FwReach *reach)
{
    if (reach != NULL) {
        g_free(reach->only_node);
        g_ptr_array_unref(reach->nodes);
        g_clear_pointer(&reach->own, g_array_unref);
        g_hash_table_unref(reach->routes);
        g_free(reach);
    }
}

void
fw_reach_add(FwReach *reach, const Flow *flow)
{
    for (guint i = 0; i < reach->nodes->len; i++) {
        flows_add(((Node *)reach->nodes->pdata[i])->flows, flow);
    }
}

void
fw_reach_include_vms(FwReach *reach)
{
    reach->includes_vms = true;
}

/* The node's own flows name its addresses on the links, and that of its API. */
static void
add_own_addresses(Node *node)
{
    for (guint i = 0; i < node->flows->len; i++) {
        const Flow *flow = node->flows->pdata[i];

        if (g_strcmp0(flow->node, node->name) != 0 || flow->addresses->len == 0) {
            continue;
        }
        g_array_append_vals(node->addresses, flow->addresses->data, flow->addresses->len);
        if (flow->kind == FLOW_API && node->address.family == 0) {
            node->address = g_array_index(flow->addresses, QCidr, 0).address;
        }
    }
}

static void
resolve(FwReach *reach)
{
    g_autoptr(GPtrArray) all = g_ptr_array_new();

    for (guint i = 0; i < reach->nodes->len; i++) {
        g_ptr_array_extend(all, ((Node *)reach->nodes->pdata[i])->flows, NULL, NULL);
    }
    fw_flows_resolve(all, RESOLVE_MS);
    for (guint i = 0; i < reach->nodes->len; i++) {
        add_own_addresses(reach->nodes->pdata[i]);
    }
    reach->is_resolved = true;
}

static bool
has_address(const GArray *addresses, const QIp *address)
{
    for (guint i = 0; i < addresses->len; i++) {
        if (q_ip_compare(&g_array_index(addresses, QCidr, i).address, address) == 0) {
            return true;
        }
    }
    return false;
}

static const FwRoute *
route_to(FwReach *reach, const QIp *remote)
{
    FwRoute *route = g_hash_table_lookup(reach->routes, Q_IP_TEXT(remote));

    if (route == NULL) {
        route = g_new0(FwRoute, 1);
        *route = fw_route_to(reach->own, remote);
        g_hash_table_insert(reach->routes, g_strdup(Q_IP_TEXT(remote)), route);
    }
    return route;
}

/* The address of @node in the network of @remote, or else its main one; family 0: unknown. */
static QIp
address_towards(FwReach *reach, const Node *node, const QIp *remote)
{
    QIp source = is_local(reach, node) ? route_to(reach, remote)->source : (QIp){ 0 };

    for (guint i = 0; source.family == 0 && i < node->addresses->len; i++) {
        const QCidr *own = &g_array_index(node->addresses, QCidr, i);

        source = q_cidr_contains(own, remote) ? own->address : source;
    }
    return source.family == 0 && node->address.family == remote->family ? node->address : source;
}

/* ------------------------------------------------------------------ blocked flows */

static void
blocked_free(gpointer data)
{
    FwBlockedFlow *blocked = data;

    g_free(blocked->what);
    g_free(blocked->node);
    g_free(blocked->connection);
    g_free(blocked->decision);
    g_free(blocked->origin);
    g_free(blocked->remedy);
    g_free(blocked);
}

static char *
connection_text(const char *node, const Flow *flow, const FwConnection *connection)
{
    const char *protocol = flow->protocol == FW_PROTO_TCP ? "TCP" : "UDP";
    g_autofree char *remote =
        g_strdup(flow->host != NULL ? Q_IP_TEXT(&connection->remote) : "a VM");

    return connection->incoming ? g_strdup_printf("from %s to %s port %d of node '%s'", remote,
                                                  protocol, flow->port, node)
                                : g_strdup_printf("from node '%s' to %s port %d of %s", node,
                                                  protocol, flow->port, remote);
}

/* A new rule comes first in its file, and a node's file before that of the cluster. */
static char *
accept_command(const char *node, const Flow *flow, const FwFlowVerdict *verdict)
{
    const FwPacket *packet = &verdict->packet;
    bool of_host = strcmp(verdict->where, "host") == 0;
    GString *text = g_string_new("Run: pvesh create ");

    if (of_host) {
        g_string_append_printf(text, "/nodes/%s/firewall/rules --type %s", node,
                               verdict->incoming ? "in" : "out");
    } else {
        g_string_append_printf(text, "/cluster/sdn/vnets/%s/firewall/rules --type forward",
                               verdict->where);
    }
    if (flow->host != NULL) {
        g_string_append_printf(text, " --%s %s", verdict->incoming ? "source" : "dest",
                               Q_IP_TEXT(verdict->incoming ? &packet->source : &packet->dest));
    } else if (of_host) {
        g_string_append_printf(text, " --iface %s", flow->device);
    }
    g_string_append_printf(text, " --proto %s --dport %d --action ACCEPT --enable 1",
                           packet->protocol == FW_PROTO_TCP ? "tcp" : "udp", packet->dport);
    return g_string_free(text, FALSE);
}

static char *
remedy_of(const char *node, const Flow *flow, const FwFlowVerdict *verdict)
{
    const char *origin = verdict->decision.origin;

    if (strcmp(origin, "builtin:blacklist") == 0) {
        return g_strdup_printf("Remove %s from the cluster's IP set 'blacklist'.",
                               Q_IP_TEXT(&verdict->packet.source));
    }
    if (strcmp(origin, "builtin:ipfilter") == 0) {
        return g_strdup_printf("Add %s to the IP set 'ipfilter-netN' of the VM's NIC.", flow->host);
    }
    if (verdict->packet.protocol == FW_PROTO_ICMPV6 && verdict->where[0] != '\0') {
        return g_strdup_printf("Run: pvesh set /nodes/%s/firewall/options --ndp 1", node);
    }
    if (verdict->packet.protocol == FW_PROTO_ICMPV6) {
        return g_strdup_printf("Run: pvesh set /nodes/%s/qemu/%u/firewall/options --ndp 1", node,
                               flow->vmid);
    }
    return verdict->where[0] != '\0' && !g_str_has_prefix(origin, "builtin:budget")
               ? accept_command(node, flow, verdict)
               : g_strdup(
                   "Correct the firewall's file. To see its errors, run: pve-firewall status");
}

/* FwInputs of @node. They share everything with those of @reach. */
static FwInputs
inputs_of(const FwReach *reach, const Node *node)
{
    FwInputs inputs = *reach->inputs;

    inputs.node = node->name;
    inputs.address = node->address;
    inputs.flows = node->flows;
    return inputs;
}

static void
judge_end(FwReach *reach, const Node *node, const Flow *flow, FwConnection connection)
{
    if (node->ruleset == NULL || has_address(node->addresses, &connection.remote)
        || q_ip_compare(&connection.local, &connection.remote) == 0
        || fw_address_is_loopback(&connection.remote)) {
        return;
    }
    FwInputs inputs = inputs_of(reach, node);
    connection.interface =
        flow->device != NULL ? flow->device : route_to(reach, &connection.remote)->interface;
    FwFlowVerdict verdict = fw_judge_flow(&inputs, node->ruleset, flow, &connection);
    if (verdict.decision.verdict == FW_ACCEPT) {
        return;
    }
    FwBlockedFlow *blocked = g_new0(FwBlockedFlow, 1);
    *blocked = (FwBlockedFlow){
        .kind = flow->kind,
        .what = g_strdup(flow->what),
        .node = g_strdup(node->name),
        .vmid = flow->vmid,
        .connection = connection_text(node->name, flow, &connection),
        .decision = fw_decision_text(&verdict.decision),
        .origin = g_strdup(verdict.decision.origin),
        .remedy = remedy_of(node->name, flow, &verdict),
        .is_guess = verdict.depends_on_interface && flow->device == NULL && !is_local(reach, node),
    };
    g_ptr_array_add(reach->blocked, blocked);
}

/* At both ends, if another node is the server. */
static void
judge_address(FwReach *reach, const Node *node, const Flow *flow, const QIp *remote)
{
    QIp local = flow->local.family != 0 ? flow->local : address_towards(reach, node, remote);

    for (guint i = 0; !flow->incoming && flow->kind != FLOW_PROBE && i < reach->nodes->len; i++) {
        const Node *server = reach->nodes->pdata[i];

        if (server != node && local.family != 0 && has_address(server->addresses, remote)) {
            judge_end(reach, server, flow, (FwConnection){ *remote, local, .incoming = true });
        }
    }
    judge_end(reach, node, flow, (FwConnection){ local, *remote, .incoming = flow->incoming });
}

/* Between dnsmasq and some VM in its subnet. */
static void
judge_vnet_service(FwReach *reach, const Node *node, const Flow *flow)
{
    FwConnection connection = { flow->local, flow->network.address, .incoming = flow->incoming };

    do {
        q_ip_increment(&connection.remote);
    } while (q_ip_compare(&connection.remote, &flow->local) == 0);
    if (flow->port == DHCP_SERVER_PORT) { /* the client has no address yet */
        connection.remote = (QIp){ 4 };
        connection.local = (QIp){ 4, { 255, 255, 255, 255 } };
    }
    judge_end(reach, node, flow, connection);
}

static void
judge_node(FwReach *reach, const Node *node, GHashTable *vms)
{
    for (guint i = 0; i < node->flows->len; i++) {
        const Flow *flow = node->flows->pdata[i];

        if (flow->is_optional || flow->port == 0
            || (flow->kind == FLOW_COROSYNC && flow->local.family == 0)
            || (flow->kind == FLOW_PROBE && reach->includes_vms
                && g_hash_table_lookup(vms, GUINT_TO_POINTER(flow->vmid)) != node)) {
            continue;
        }
        if (flow->kind == FLOW_SDN && flow->device != NULL) {
            judge_vnet_service(reach, node, flow);
        }
        for (guint k = 0; k < flow->addresses->len; k++) {
            judge_address(reach, node, flow, &g_array_index(flow->addresses, QCidr, k).address);
        }
    }
}

/* Loads the NICs and the files of the probed VMs of @node. @vms: gets VMID -> @node */
static void
load_probed_vms(FwReach *reach, const Node *node, GHashTable *vms)
{
    g_autofree char *directory = g_strdup_printf("nodes/%s/qemu-server", node->name);
    g_autoptr(GPtrArray) entries = cfs_list(reach->cfs, directory, NULL);
    g_autoptr(GHashTable) here = g_hash_table_new(NULL, NULL);

    for (guint i = 0; entries != NULL && i < entries->len; i++) {
        const CfsEntry *entry = entries->pdata[i];

        g_hash_table_add(here, GUINT_TO_POINTER(g_ascii_strtoull(entry->name, NULL, 10)));
    }
    for (guint i = 0; i < node->flows->len; i++) {
        const Flow *flow = node->flows->pdata[i];

        if (flow->kind != FLOW_PROBE
            || !g_hash_table_contains(here, GUINT_TO_POINTER(flow->vmid))) {
            continue;
        }
        g_autofree char *rules = fw_guest_path(flow->vmid);
        g_autofree char *path = g_strdup_printf("%s/%u.conf", directory, flow->vmid);
        g_autofree char *config = cfs_read(reach->cfs, path, NULL, NULL, NULL);

        fw_load_guest_nics(reach->inputs, flow->vmid, config);
        if (fw_inputs_count_filtered(reach->inputs, flow->vmid) > 0) {
            fw_load_file(reach->inputs, reach->cfs, rules, NULL);
        }
        g_hash_table_insert(vms, GUINT_TO_POINTER(flow->vmid), (gpointer)node);
    }
}

static int
compare_kinds(gconstpointer a, gconstpointer b)
{
    return (int)(*(FwBlockedFlow *const *)a)->kind - (int)(*(FwBlockedFlow *const *)b)->kind;
}

GPtrArray *
fw_reach_blocked(FwReach *reach)
{
    g_autoptr(GHashTable) vms = g_hash_table_new(NULL, NULL);
    g_autoptr(GArray) nics = g_array_new(FALSE, FALSE, sizeof(FwNicConfig));

    reach->blocked = g_ptr_array_new_with_free_func(blocked_free);
    if (!fw_inputs_enabled(reach->inputs)) {
        return g_steal_pointer(&reach->blocked);
    }
    if (!reach->is_resolved) {
        resolve(reach);
    }
    for (guint i = 0; i < reach->nodes->len; i++) {
        Node *node = reach->nodes->pdata[i];
        FwInputs inputs = inputs_of(reach, node);

        if (reach->includes_vms) { /* each ruleset has only the NICs of its node */
            fw_inputs_remove_nics(reach->inputs, 0);
            load_probed_vms(reach, node, vms);
            g_array_append_vals(nics, inputs.nics->data, inputs.nics->len);
        }
        node->ruleset = is_judged(reach, node) ? fw_compile(&inputs) : NULL;
    }
    for (guint i = 0; i < nics->len; i++) {
        fw_inputs_set_nic(reach->inputs, &g_array_index(nics, FwNicConfig, i));
    }
    for (guint i = 0; i < reach->nodes->len; i++) {
        judge_node(reach, reach->nodes->pdata[i], vms);
    }
    for (guint i = 0; i < reach->nodes->len; i++) {
        g_clear_pointer(&((Node *)reach->nodes->pdata[i])->ruleset, fw_ruleset_free);
    }
    g_ptr_array_sort(reach->blocked, compare_kinds);
    return g_steal_pointer(&reach->blocked);
}

char *
fw_reach_obstacle(CfsClient *cfs, const Flow *flow)
{
    g_autoptr(FwInputs) inputs = fw_load(cfs, NULL);
    g_autoptr(FwReach) reach =
        inputs != NULL ? fw_reach_new(inputs, cfs, inputs->node, NULL) : NULL;

    if (reach == NULL) {
        return NULL;
    }
    fw_reach_add(reach, flow);
    g_autoptr(GPtrArray) all = fw_reach_blocked(reach);
    for (guint i = 0; i < all->len; i++) {
        const FwBlockedFlow *blocked = all->pdata[i];

        if (blocked->kind == flow->kind && g_str_equal(blocked->what, flow->what)) {
            return g_strdup_printf("A new connection %s is stopped by the firewall's %s. %s",
                                   blocked->connection, blocked->origin, blocked->remedy);
        }
    }
    return NULL;
}

char *
fw_reach_probe_obstacle(const FwInputs *inputs, const FwRuleset *ruleset, uint32_t vmid,
                        const QIp *address, uint16_t port)
{
    g_autoptr(GArray) own = fw_own_addresses(NULL);
    FwRoute route = fw_route_to(own, address);
    const Flow flow = { FLOW_PROBE, .protocol = FW_PROTO_TCP, .port = port, .vmid = vmid };

    if (!ruleset->enabled || fw_address_is_loopback(address)
        || has_address(inputs->interfaces, address)) {
        return NULL;
    }
    FwFlowVerdict verdict = fw_judge_flow(
        inputs, ruleset, &flow, &(FwConnection){ route.source, *address, route.interface });
    return verdict.decision.verdict != FW_ACCEPT ? fw_decision_text(&verdict.decision) : NULL;
}
