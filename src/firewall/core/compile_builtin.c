/* The built-in steps that hosts, VMs and vnets have in common. */
#include "firewall/core/compile_priv.h"
#include "firewall/core/names.h"
#include "firewall/core/options.h"

#define NOISE "builtin:noise"

enum { TCP_HANDSHAKE = FW_TCP_FIN | FW_TCP_SYN | FW_TCP_RST | FW_TCP_ACK };
enum { TCP_ALL = TCP_HANDSHAKE | FW_TCP_PSH | FW_TCP_URG };

FwRule
fw_icmp_rule(uint8_t family, uint8_t type, FwVerdict verdict, const char *origin)
{
    return (FwRule){ .family = family,
                     .protocol = family == 4 ? FW_PROTO_ICMP : FW_PROTO_ICMPV6,
                     .icmp = { .has_type = true, .type = type },
                     .verdict = verdict,
                     .origin = origin };
}

FwAddressMatch
fw_match_set(const FwSet *set)
{
    return (FwAddressMatch){ .kind = FW_ADDRESS_SET, .set = set };
}

FwAddressMatch
fw_match_prefix(const QCidr *prefix)
{
    return (FwAddressMatch){ .kind = FW_ADDRESS_PREFIX, .prefix = q_cidr_network(prefix) };
}

bool
fw_drops_invalid(const FwCompiler *compiler)
{
    return !fw_option_int(compiler->host, FW_FILE_HOST, "nf_conntrack_allow_invalid");
}

void
fw_add_states(FwChain *chain, bool drop_invalid)
{
    fw_chain_add(chain,
                 &(FwRule){ .state = FW_STATE_ESTABLISHED, .origin = "builtin:established" });
    if (drop_invalid) {
        fw_chain_add(chain, &(FwRule){ .state = FW_STATE_INVALID,
                                       .verdict = FW_DROP,
                                       .origin = "builtin:invalid" });
    }
}

void
fw_add_ndp(FwChain *chain, bool router_advertisements)
{
    for (int type = FW_ROUTER_SOLICITATION; type <= FW_NEIGHBOR_ADVERTISEMENT; type++) {
        if (type != FW_ROUTER_ADVERTISEMENT || router_advertisements) {
            FwRule rule = fw_icmp_rule(6, type, FW_ACCEPT, "builtin:ndp");
            fw_chain_add(chain, &rule);
        }
    }
}

/* Multicast addresses, and the broadcast addresses that this host knows. */
static const FwSet *
broadcast_set(FwCompiler *compiler, uint8_t family)
{
    static const char *const fixed[] = { "224.0.0.0/4", "255.255.255.255", "ff00::/8" };
    const GArray *interfaces = compiler->inputs->interfaces;
    g_autoptr(GArray) entries = fw_set_entries_new();
    QCidr prefix;

    for (size_t i = 0; i < G_N_ELEMENTS(fixed); i++) {
        q_cidr_parse(fixed[i], &prefix);
        fw_set_entries_add(entries, &prefix, FW_INCLUDE);
    }
    for (guint i = 0; i < interfaces->len; i++) {
        const QCidr *network = &g_array_index(interfaces, QCidr, i);

        if (network->address.family == 4 && network->length < 31) {
            prefix = (QCidr){ q_cidr_last(network), 32 };
            fw_set_entries_add(entries, &prefix, FW_INCLUDE);
        }
    }
    return fw_compile_set(compiler, "builtin.broadcast", NULL, entries, family);
}

/* ------------------------------------------------------------------ screening */

static FwLog
host_log(const FwCompiler *compiler, const char *option, const char *chain)
{
    return fw_log_at(fw_option_log_level(compiler->host, FW_FILE_HOST, option), "DROP", 0, chain);
}

static void
add_tcp_flags(FwCompiler *compiler, FwChain *chain)
{
    static const FwTcpFlags illegal[] = {
        { TCP_ALL, 0 },
        { TCP_ALL, FW_TCP_FIN | FW_TCP_PSH | FW_TCP_URG },
        { FW_TCP_SYN | FW_TCP_RST, FW_TCP_SYN | FW_TCP_RST },
        { FW_TCP_SYN | FW_TCP_FIN, FW_TCP_SYN | FW_TCP_FIN },
    };
    FwRule rule = { .protocol = FW_PROTO_TCP,
                    .verdict = FW_DROP,
                    .log = host_log(compiler, "tcp_flags_log_level", "PVEFW-logflags"),
                    .origin = NOISE };

    for (size_t i = 0; i < G_N_ELEMENTS(illegal); i++) {
        rule.tcp_flags = illegal[i];
        fw_chain_add(chain, &rule);
    }
    rule.tcp_flags = (FwTcpFlags){ TCP_HANDSHAKE, FW_TCP_SYN };
    rule.sport = FW_PORT(0);
    fw_chain_add(chain, &rule);
}

static const FwChain *
screening_chain(FwCompiler *compiler, const char *name)
{
    FwChain *chain = fw_chain_begin(name);
    FwScope scope = fw_scope(compiler->inputs, compiler->cluster, NULL);
    FwRef blacklist;

    if (fw_scope_find(&scope, FW_REF_SET, "dc/blacklist", &blacklist, NULL)) {
        for (uint8_t family = 4; family <= 6; family += 2) {
            const FwSet *set = fw_compile_named_set(compiler, &scope, 0, &blacklist, family);
            fw_chain_add(chain,
                         &(FwRule){ .family = family,
                                    .source = fw_match_set(set),
                                    .verdict = FW_DROP,
                                    .log = host_log(compiler, "log_level_in", "PVEFW-blacklist"),
                                    .origin = "builtin:blacklist" });
        }
    }
    if (fw_option_int(compiler->host, FW_FILE_HOST, "nosmurfs")) {
        for (uint8_t family = 4; family <= 6; family += 2) {
            fw_chain_add(chain,
                         &(FwRule){ .family = family,
                                    .source = fw_match_set(broadcast_set(compiler, family)),
                                    .verdict = FW_DROP,
                                    .log = host_log(compiler, "smurf_log_level", "PVEFW-smurflog"),
                                    .origin = "builtin:smurfs" });
        }
    }
    if (fw_option_int(compiler->host, FW_FILE_HOST, "tcpflags")) {
        add_tcp_flags(compiler, chain);
    }
    return fw_chain_end(compiler, chain);
}

void
fw_add_screening(FwCompiler *compiler, FwChain *chain)
{
    const char *name = "builtin.screening";
    const FwChain *screening = g_hash_table_lookup(compiler->named_chains, name);

    fw_chain_add(chain,
                 &(FwRule){ .verdict = FW_JUMP,
                            .target = screening ? screening : screening_chain(compiler, name),
                            .origin = "builtin:screening" });
}

/* ------------------------------------------------------------------ policies */

/* The ICMP errors that path MTU discovery and traceroute need. */
static void
add_essential_icmp(FwChain *chain)
{
    static const char *const names[][3] = {
        { "fragmentation-needed", "time-exceeded" },
        { "destination-unreachable", "packet-too-big", "time-exceeded" },
    };

    for (size_t row = 0; row < G_N_ELEMENTS(names); row++) {
        for (size_t i = 0; i < G_N_ELEMENTS(names[row]) && names[row][i] != NULL; i++) {
            FwRule rule = fw_icmp_rule(row == 0 ? 4 : 6, 0, FW_ACCEPT, NOISE);
            fw_icmp_parse(rule.family, names[row][i], &rule.icmp);
            fw_chain_add(chain, &rule);
        }
    }
}

/* What a refusing policy handles without logging. */
static const FwChain *
noise_chain(FwCompiler *compiler, const char *name, FwVerdict policy)
{
    const FwPorts any = { 0 };
    /* clang-format off */
    const struct {
        uint8_t protocol;
        FwPorts sport, dport;
        FwVerdict verdict;
    } ports[] = {
        { FW_PROTO_TCP, any,          FW_PORT(135),          policy }, /* Windows networking */
        { FW_PROTO_TCP, any,          FW_PORT(139),          policy },
        { FW_PROTO_TCP, any,          FW_PORT(445),          policy },
        { FW_PROTO_UDP, any,          FW_PORT(135),          policy },
        { FW_PROTO_UDP, any,          FW_PORTS(137, 139),    policy },
        { FW_PROTO_UDP, any,          FW_PORT(445),          policy },
        { FW_PROTO_UDP, FW_PORT(137), FW_PORTS(1024, 65535), policy },
        { FW_PROTO_UDP, any,          FW_PORT(1900),         FW_DROP }, /* UPnP */
        { FW_PROTO_UDP, FW_PORT(53),  any,                   FW_DROP }, /* late DNS responses */
    };
    /* clang-format on */
    FwChain *chain = fw_chain_begin(name);

    for (uint8_t family = 4; family <= 6; family += 2) {
        fw_chain_add(chain, &(FwRule){ .family = family,
                                       .dest = fw_match_set(broadcast_set(compiler, family)),
                                       .verdict = FW_DROP,
                                       .origin = NOISE });
    }
    fw_chain_add(chain, &(FwRule){ .link_broadcast = true, .verdict = FW_DROP, .origin = NOISE });
    add_essential_icmp(chain);
    for (size_t i = 0; i < G_N_ELEMENTS(ports); i++) {
        fw_chain_add(chain, &(FwRule){ .protocol = ports[i].protocol,
                                       .sport = ports[i].sport,
                                       .dport = ports[i].dport,
                                       .verdict = ports[i].verdict,
                                       .origin = NOISE });
    }
    fw_chain_add(chain, &(FwRule){ .protocol = FW_PROTO_TCP,
                                   .tcp_flags = { TCP_HANDSHAKE, FW_TCP_SYN, .negate = true },
                                   .verdict = FW_DROP,
                                   .origin = NOISE });
    return fw_chain_end(compiler, chain);
}

void
fw_add_policy(FwCompiler *compiler, const FwTarget *target, FwVerdict policy, int log_level)
{
    static const char *const origins[] = { [FW_IN] = "policy:policy_in",
                                           [FW_OUT] = "policy:policy_out",
                                           [FW_FORWARD] = "policy:policy_forward" };
    FwRule rule = { .verdict = policy, .origin = origins[target->direction] };

    if (policy != FW_ACCEPT) {
        const char *name = policy == FW_DROP ? "builtin.noise-drop" : "builtin.noise-reject";
        const FwChain *noise = g_hash_table_lookup(compiler->named_chains, name);

        fw_chain_add(target->chain,
                     &(FwRule){ .verdict = FW_JUMP,
                                .target = noise ? noise : noise_chain(compiler, name, policy),
                                .origin = NOISE });
        rule.log = fw_log_at(log_level, policy == FW_DROP ? "policy DROP" : "policy REJECT",
                             target->vmid, target->log_name);
    }
    fw_chain_add(target->chain, &rule);
}
