/* The chains of the host and of vnets. */
#include "firewall/core/compile_priv.h"
#include "firewall/core/names.h"
#include "firewall/core/options.h"

#define CLUSTER FW_ORIGIN_CLUSTER
#define API_PORT FW_PORT(8006)
#define MIGRATION_PORTS FW_PORTS(60000, 60050)

static void
add_cluster_traffic(FwChain *chain, const FwChain *cluster)
{
    fw_chain_add(chain, &(FwRule){ .verdict = FW_JUMP, .target = cluster, .origin = CLUSTER });
}

/* A node may route or bridge the cluster traffic of other nodes. */
static void
add_forward_steps(FwCompiler *compiler, FwChain *chain)
{
    fw_add_states(chain, false);
    add_cluster_traffic(chain, compiler->ruleset->cluster_forward);
    if (fw_drops_invalid(compiler)) {
        fw_chain_add(chain, &(FwRule){ .state = FW_STATE_INVALID,
                                       .verdict = FW_DROP,
                                       .origin = "builtin:invalid" });
    }
}

/* @rule has its addresses. */
static void
add_management_ports(FwChain *chain, FwRule rule)
{
    const FwPorts ports[] = {
        FW_PORT(22), FW_PORT(3128), FW_PORTS(5900, 5999), API_PORT, MIGRATION_PORTS,
    };

    rule.protocol = FW_PROTO_TCP;
    rule.origin = "builtin:management";
    for (size_t i = 0; i < G_N_ELEMENTS(ports); i++) {
        rule.dport = ports[i];
        fw_chain_add(chain, &rule);
    }
}

static void
add_management(FwCompiler *compiler, const FwTarget *target)
{
    FwScope scope = fw_scope(compiler->inputs, compiler->cluster, NULL);
    FwRef ref;

    if (target->direction == FW_IN) {
        fw_scope_find(&scope, FW_REF_SET, FW_MANAGEMENT, &ref, NULL);
        for (uint8_t family = 4; family <= 6; family += 2) {
            const FwSet *set = fw_compile_named_set(compiler, &scope, 0, &ref, family);
            add_management_ports(target->chain,
                                 (FwRule){ .family = family, .source = fw_match_set(set) });
        }
        return;
    }
    fw_scope_find(&scope, FW_REF_ALIAS, FW_LOCAL_NETWORK, &ref, NULL);
    if (ref.prefix.address.family != 0) {
        add_management_ports(target->chain, (FwRule){ .family = ref.prefix.address.family,
                                                      .dest = fw_match_prefix(&ref.prefix) });
    }
}

static void
add_host_rules(FwCompiler *compiler, const FwTarget *target)
{
    g_autofree char *path = fw_host_path(compiler->inputs->node);

    fw_compile_rules(compiler, target, path, compiler->host);
    fw_compile_rules(compiler, target, FW_CLUSTER_PATH, compiler->cluster);
}

static void
add_local_steps(FwCompiler *compiler, const FwTarget *target)
{
    FwChain *chain = target->chain;
    bool incoming = target->direction == FW_IN;
    FwRule loopback = { .origin = CLUSTER };

    *(incoming ? &loopback.in_interface : &loopback.out_interface) = "lo";
    fw_chain_add(chain, &loopback);
    add_cluster_traffic(chain,
                        incoming ? compiler->ruleset->cluster_in : compiler->ruleset->cluster_out);
    fw_add_states(chain, true);
    if (fw_option_int(compiler->host, FW_FILE_HOST, "ndp")) {
        fw_add_ndp(chain, incoming);
    }
    if (incoming) {
        fw_add_screening(compiler, chain);
    }
    fw_chain_add(chain, &(FwRule){ .protocol = FW_PROTO_IGMP, .origin = "builtin:igmp" });
    add_host_rules(compiler, target);
    add_management(compiler, target);
    fw_add_host_flows(compiler, chain, target->direction);
    if (!incoming) { /* a member probes the links of a joining node */
        fw_chain_add(chain, &(FwRule){ .protocol = FW_PROTO_UDP,
                                       .dport = FW_PORTS(5405, 5412),
                                       .origin = CLUSTER });
    }
}

static const FwChain *
host_chain(FwCompiler *compiler, FwDirection direction)
{
    /* clang-format off */
    static const struct {
        const char *chain, *log_name, *policy, *log_level;
    } names[] = {
        [FW_IN]      = { "host.in",      "PVEFW-HOST-IN",  "policy_in",      "log_level_in" },
        [FW_OUT]     = { "host.out",     "PVEFW-HOST-OUT", "policy_out",     "log_level_out" },
        [FW_FORWARD] = { "host.forward", "PVEFW-FORWARD",  "policy_forward", "log_level_forward" },
    };
    /* clang-format on */
    FwTarget target = { .chain = fw_chain_begin(names[direction].chain),
                        .direction = direction,
                        .of_host = true,
                        .log_name = names[direction].log_name };

    if (!fw_option_int(compiler->host, FW_FILE_HOST, "enable")) {
        fw_chain_add(target.chain, &(FwRule){ .origin = "disabled" });
        return fw_chain_end(compiler, target.chain);
    }
    if (direction == FW_FORWARD) {
        add_forward_steps(compiler, target.chain);
        add_host_rules(compiler, &target);
    } else {
        add_local_steps(compiler, &target);
    }
    fw_add_policy(compiler, &target,
                  fw_option_policy(compiler->cluster, FW_FILE_CLUSTER, names[direction].policy),
                  fw_option_log_level(compiler->host, FW_FILE_HOST, names[direction].log_level));
    return fw_chain_end(compiler, target.chain);
}

void
fw_compile_host(FwCompiler *compiler)
{
    FwRuleset *ruleset = compiler->ruleset;

    ruleset->notrack = fw_compile_untracked(compiler);
    ruleset->cluster_in = fw_compile_cluster(compiler, FW_IN);
    ruleset->cluster_out = fw_compile_cluster(compiler, FW_OUT);
    ruleset->cluster_forward = fw_compile_cluster(compiler, FW_FORWARD);
    ruleset->host_in = host_chain(compiler, FW_IN);
    ruleset->host_out = host_chain(compiler, FW_OUT);
    ruleset->host_forward = host_chain(compiler, FW_FORWARD);
}

void
fw_compile_vnet(FwCompiler *compiler, const char *path, const FwFile *file, bool fits)
{
    g_autofree char *name = NULL;

    if (!fw_option_int(file, FW_FILE_VNET, "enable") || !fw_path_parse(path, NULL, &name)
        || !g_hash_table_contains(compiler->inputs->vnets, name)) {
        return;
    }
    FwTarget target = {
        .chain = fw_chain_begin(fw_compiler_printf(compiler, "vnet.%s.forward", name)),
        .direction = FW_FORWARD,
        .log_name = fw_compiler_printf(compiler, "%s-FORWARD", name),
    };
    add_forward_steps(compiler, target.chain);
    fw_add_ndp(target.chain, true);
    if (fits) {
        fw_compile_rules(compiler, &target, path, file);
        fw_add_vnet_flows(compiler, target.chain, name);
        fw_add_policy(compiler, &target, fw_option_policy(file, FW_FILE_VNET, "policy_forward"),
                      fw_option_log_level(file, FW_FILE_VNET, "log_level_forward"));
    } else {
        fw_chain_add(target.chain, &(FwRule){ .verdict = FW_DROP, .origin = FW_ORIGIN_BUDGET });
    }

    FwVnet vnet = { fw_compiler_printf(compiler, "%s", name),
                    fw_chain_end(compiler, target.chain) };
    g_array_append_val(compiler->ruleset->vnets, vnet);
}
