/* The built-in rules for the node's required flows. */
#include "firewall/core/compile_priv.h"
#include <string.h>
#include "firewall/core/names.h"

#define SDN "builtin:sdn"
#define PROBE "builtin:probe"

static FwRule
rule_of(const Flow *flow, const char *origin)
{
    return (FwRule){
        .family = flow->family,
        .protocol = flow->protocol,
        .dport = { flow->port != 0, flow->port, MAX(flow->port, flow->last_port) },
        .icmp = { .has_type = flow->icmp_type != 0, .type = flow->icmp_type },
        .origin = origin,
    };
}

/* ------------------------------------------------------------------ cluster traffic */

static FwAddressMatch
match_nodes(FwCompiler *compiler, uint8_t family)
{
    const FwInputs *inputs = compiler->inputs;
    g_autoptr(GArray) entries = fw_set_entries_new();
    QCidr own = q_cidr_of(&inputs->address);

    fw_set_entries_add(entries, &own, FW_INCLUDE);
    for (guint i = 0; i < inputs->flows->len; i++) {
        const Flow *flow = inputs->flows->pdata[i];

        for (guint k = 0; flow_is_of(flow, FLOW_BETWEEN_NODES) && k < flow->addresses->len; k++) {
            fw_set_entries_add(entries, &g_array_index(flow->addresses, QCidr, k), FW_INCLUDE);
        }
    }
    return fw_match_set(fw_compile_set(compiler, "builtin.nodes", NULL, entries, family));
}

/* Both directions of connections to @rule's TCP port. The replies must not depend on conntrack,
 * which does not know the connections that are older than the rules. */
static void
add_connection(FwChain *chain, FwRule rule, bool requests, bool replies)
{
    FwRule reply = { .family = rule.family,
                     .protocol = FW_PROTO_TCP,
                     .source = rule.dest,
                     .dest = rule.source,
                     .sport = rule.dport,
                     .tcp_flags = { FW_TCP_ACK, FW_TCP_ACK },
                     .origin = FW_ORIGIN_CLUSTER };

    rule.protocol = FW_PROTO_TCP;
    rule.origin = FW_ORIGIN_CLUSTER;
    if (requests) {
        fw_chain_add(chain, &rule);
    }
    if (replies) {
        fw_chain_add(chain, &reply);
    }
}

/* The flows of @kinds that apply to all nodes. */
static void
add_between_nodes(FwCompiler *compiler, FwChain *chain, unsigned kinds, FwVerdict verdict)
{
    const GPtrArray *flows = compiler->inputs->flows;

    for (uint8_t family = 4; family <= 6; family += 2) {
        FwAddressMatch nodes = match_nodes(compiler, family);

        for (guint i = 0; i < flows->len; i++) {
            const Flow *flow = flows->pdata[i];
            FwRule rule = rule_of(flow, FW_ORIGIN_CLUSTER);

            if (!flow_is_of(flow, kinds) || flow->host != NULL || flow->network.address.family != 0
                || (flow->family != 0 && flow->family != family)) {
                continue;
            }
            rule.family = family;
            rule.source = rule.dest = nodes;
            rule.verdict = verdict;
            if (flow->protocol == FW_PROTO_TCP) {
                add_connection(chain, rule, true, true);
            } else {
                fw_chain_add(chain, &rule);
            }
        }
    }
}

const FwChain *
fw_compile_untracked(FwCompiler *compiler)
{
    FwChain *chain = fw_chain_begin("builtin.untracked");

    add_between_nodes(compiler, chain, FLOW_KIND(FLOW_COROSYNC), FW_NOTRACK);
    return fw_chain_end(compiler, chain);
}

const FwChain *
fw_compile_cluster(FwCompiler *compiler, FwDirection direction)
{
    const GPtrArray *flows = compiler->inputs->flows;
    FwChain *chain = fw_chain_begin(
        fw_compiler_printf(compiler, "builtin.cluster.%s", fw_direction_name(direction)));

    add_between_nodes(compiler, chain, FLOW_BETWEEN_NODES, FW_ACCEPT);
    for (guint i = 0; i < flows->len; i++) {
        const Flow *flow = flows->pdata[i];

        for (guint k = 0; flow->kind == FLOW_ARBITER && k < flow->addresses->len; k++) {
            const QCidr *address = &g_array_index(flow->addresses, QCidr, k);
            FwRule rule = rule_of(flow, FW_ORIGIN_CLUSTER);

            rule.family = address->address.family;
            rule.dest = fw_match_prefix(address);
            if (direction == FW_FORWARD) {
                rule.source = match_nodes(compiler, rule.family);
            }
            add_connection(chain, rule, direction != FW_IN, direction != FW_OUT);
        }
    }
    return fw_chain_end(compiler, chain);
}

/* ------------------------------------------------------------------ health probes */

/* @rule applies to the family that it has, or else to both. */
static void
add_probe_rule(FwChain *chain, FwRule rule)
{
    uint8_t only = rule.family;

    rule.is_probe = true;
    for (rule.family = 4; rule.family <= 6; rule.family += 2) {
        if (only == 0 || only == rule.family) {
            fw_chain_add(chain, &rule);
        }
    }
}

/* The LRM sends only the configured probes, so one rule serves them all. */
static void
add_all_probes(FwCompiler *compiler, FwChain *chain)
{
    if (g_hash_table_size(compiler->probes) > 0) {
        add_probe_rule(chain, (FwRule){ .protocol = FW_PROTO_TCP, .origin = PROBE });
    }
}

void
fw_add_vm_probe(FwCompiler *compiler, FwChain *chain, uint32_t vmid)
{
    const Flow *flow = g_hash_table_lookup(compiler->probes, GUINT_TO_POINTER(vmid));

    if (flow == NULL) {
        return;
    }
    FwRule rule = rule_of(flow, PROBE);
    /* Only the LRM resolves a name, so that a slow name server does not delay the firewall. */
    if (!flow_has_name(flow)) {
        rule.dest = fw_match_prefix(&g_array_index(flow->addresses, QCidr, 0));
        rule.family = rule.dest.prefix.address.family;
    }
    add_probe_rule(chain, rule);
}

GHashTable *
fw_compile_probe_index(const FwInputs *inputs)
{
    GHashTable *probes = g_hash_table_new(NULL, NULL);

    for (guint i = 0; i < inputs->flows->len; i++) {
        Flow *flow = inputs->flows->pdata[i];

        if (flow->kind == FLOW_PROBE) {
            g_hash_table_insert(probes, GUINT_TO_POINTER(flow->vmid), flow);
        }
    }
    return probes;
}

/* ------------------------------------------------------------------ after the files' rules */

/* Any host in such a network may be a node whose address is unknown. */
static void
add_stream_network(FwChain *chain, const Flow *flow)
{
    FwRule rule = rule_of(flow, FW_ORIGIN_CLUSTER);

    rule.family = flow->network.address.family;
    rule.source = rule.dest = fw_match_prefix(&flow->network);
    fw_chain_add(chain, &rule);
}

static void
add_sdn(FwCompiler *compiler, FwChain *chain, const Flow *flow)
{
    FwRule rule = rule_of(flow, SDN);

    if (flow->host != NULL) {
        const QCidr *peer = &g_array_index(flow->addresses, QCidr, 0);

        rule.family = peer->address.family;
        *(flow->incoming ? &rule.source : &rule.dest) = fw_match_prefix(peer);
    }
    if (flow->device != NULL) {
        *(flow->incoming ? &rule.in_interface : &rule.out_interface) =
            g_string_chunk_insert(compiler->ruleset->strings, flow->device);
    }
    fw_chain_add(chain, &rule);
}

void
fw_add_host_flows(FwCompiler *compiler, FwChain *chain, FwDirection direction)
{
    const GPtrArray *flows = compiler->inputs->flows;

    for (guint i = 0; i < flows->len; i++) {
        const Flow *flow = flows->pdata[i];

        if (flow->kind == FLOW_STREAM && flow->host == NULL && flow->network.address.family != 0) {
            add_stream_network(chain, flow);
        } else if (flow->kind == FLOW_SDN && flow->incoming == (direction == FW_IN)) {
            add_sdn(compiler, chain, flow);
        }
    }
    if (direction == FW_OUT) {
        add_all_probes(compiler, chain);
    }
}

void
fw_add_vnet_flows(FwCompiler *compiler, FwChain *chain, const char *vnet)
{
    const GPtrArray *flows = compiler->inputs->flows;

    for (guint i = 0; i < flows->len; i++) {
        const Flow *flow = flows->pdata[i];
        FwRule rule = rule_of(flow, SDN);

        /* The chain also judges what VMs send to each other, and every vnet accepts NDP. */
        if (flow->kind == FLOW_SDN && g_strcmp0(flow->device, vnet) == 0 && flow->port != 0) {
            rule.to_host = flow->incoming;
            rule.from_host = !flow->incoming;
            fw_chain_add(chain, &rule);
        }
    }
    add_all_probes(compiler, chain);
}
