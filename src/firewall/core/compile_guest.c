/* The chains of a VM's NIC. */
#include "firewall/core/compile_priv.h"
#include <string.h>
#include "base/section_config.h"
#include "firewall/core/names.h"
#include "firewall/core/options.h"

#define IP_FILTER "builtin:ipfilter"

static bool
is_on(const FwFile *file, const char *option)
{
    return fw_option_int(file, FW_FILE_GUEST, option) != 0;
}

static void
add_dhcp(FwChain *chain, bool incoming)
{
    static const uint16_t client_and_server[][2] = { { 68, 67 }, { 546, 547 } };

    for (size_t i = 0; i < G_N_ELEMENTS(client_and_server); i++) {
        fw_chain_add(chain, &(FwRule){ .protocol = FW_PROTO_UDP,
                                       .sport = FW_PORT(client_and_server[i][incoming]),
                                       .dport = FW_PORT(client_and_server[i][!incoming]),
                                       .origin = "builtin:dhcp" });
    }
}

/* The modified EUI-64 address: RFC 4291, appendix A. */
static QCidr
link_local_address(const uint8_t mac[6])
{
    return (QCidr){
        { 6, { 0xfe, 0x80, [8] = mac[0] ^ 2, mac[1], mac[2], 0xff, 0xfe, mac[3], mac[4], mac[5] } },
        128,
    };
}

static GArray *
allowed_sources(const FwCompiler *compiler, const FwNic *nic, const FwFile *file,
                const FwSection *set)
{
    FwScope scope = fw_scope(compiler->inputs, file, compiler->cluster);
    const GArray *ipam = compiler->inputs->sdn_addresses;
    GArray *entries = fw_set_entries_new();
    QCidr prefix = link_local_address(nic->mac);

    fw_compile_aliases(&scope, set, entries);
    fw_set_entries_add(entries, &prefix, FW_INCLUDE_ALWAYS);
    prefix.length = 10;
    fw_set_entries_add(entries, &prefix, FW_EXCLUDE);
    for (guint i = 0; i < ipam->len; i++) {
        const FwSdnAddress *row = &g_array_index(ipam, FwSdnAddress, i);

        if (row->vmid == nic->vmid && memcmp(row->mac, nic->mac, sizeof nic->mac) == 0) {
            prefix = q_cidr_of(&row->address);
            fw_set_entries_add(entries, &prefix, FW_INCLUDE);
        }
    }
    return entries;
}

/* Duplicate address detection and MLD are sent before the NIC has an address. */
static void
add_unspecified_source(FwChain *chain)
{
    enum { MLD_QUERY = 130, MLD_REPORT = 143 };
    const QCidr unspecified = { { .family = 6 }, 128 };

    for (int type = MLD_QUERY; type <= MLD_REPORT; type++) {
        if (type <= FW_NEIGHBOR_ADVERTISEMENT || type == MLD_REPORT) {
            FwRule rule = fw_icmp_rule(6, type, FW_RETURN, IP_FILTER);
            rule.source = fw_match_prefix(&unspecified);
            fw_chain_add(chain, &rule);
        }
    }
}

/* Returns: (nullable) */
static const FwSection *
filter_set(const FwNic *nic, const FwFile *file)
{
    char name[sizeof "ipfilter-net99"];

    g_snprintf(name, sizeof name, "ipfilter-net%d", nic->index);
    return g_hash_table_lookup(file->set_names, name);
}

static void
add_ip_filter(FwCompiler *compiler, const FwTarget *target, FwNic *nic, const FwFile *file)
{
    const FwSection *section = filter_set(nic, file);
    g_autoptr(GArray) more = allowed_sources(compiler, nic, file, section);
    FwChain *filter =
        fw_chain_begin(fw_compiler_printf(compiler, "vm%ui%d.sources", nic->vmid, nic->index));
    const FwSet *sets[2];

    for (int i = 0; i < 2; i++) {
        sets[i] = fw_compile_set(compiler, filter->name, section, more, i == 0 ? 4 : 6);
        fw_chain_add(filter, &(FwRule){ .family = sets[i]->family,
                                        .source = fw_match_set(sets[i]),
                                        .verdict = FW_RETURN,
                                        .origin = IP_FILTER });
    }
    add_unspecified_source(filter);
    fw_chain_add(filter, &(FwRule){ .verdict = FW_DROP, .origin = IP_FILTER });
    fw_chain_end(compiler, filter);

    /* The /0 matches every real packet. It lets a simulated one without a source address pass,
     * unless no address at all is allowed. */
    for (int i = 0; i < 2; i++) {
        const QCidr all = { .address.family = sets[i]->family };
        fw_chain_add(target->chain,
                     &(FwRule){ .family = sets[i]->family,
                                .source = sets[i]->prefixes->len > 0 ? fw_match_prefix(&all)
                                                                     : (FwAddressMatch){ 0 },
                                .verdict = FW_JUMP,
                                .target = filter,
                                .origin = IP_FILTER });
    }
    if (fw_option_int(compiler->cluster, FW_FILE_CLUSTER, "ebtables")) {
        nic->arp_sources = sets[0];
    }
}

/* The built-in steps that a NIC's chain begins with. */
typedef struct {
    bool incoming, dhcp, drop_radv, ndp;
} Steps;

/* NICs with the same steps share one chain. With 20 rules a VM, copies would be more than a third
 * of the ruleset. */
static void
add_steps(FwCompiler *compiler, FwChain *caller, Steps steps)
{
    g_autofree char *name =
        g_strconcat("builtin.nic.", steps.incoming ? "in" : "out", steps.dhcp ? ".dhcp" : "",
                    steps.drop_radv ? ".noradv" : "", steps.ndp ? ".ndp" : "", NULL);
    const FwChain *shared = g_hash_table_lookup(compiler->named_chains, name);

    if (shared == NULL) {
        FwChain *chain = fw_chain_begin(g_string_chunk_insert(compiler->ruleset->strings, name));
        FwRule radv = fw_icmp_rule(6, FW_ROUTER_ADVERTISEMENT, FW_DROP, "builtin:ndp");

        fw_add_states(chain, fw_drops_invalid(compiler));
        if (steps.incoming) {
            fw_add_screening(compiler, chain);
        }
        if (steps.dhcp) {
            add_dhcp(chain, steps.incoming);
        }
        if (steps.drop_radv) {
            fw_chain_add(chain, &radv);
        }
        if (steps.ndp) {
            fw_add_ndp(chain, !steps.drop_radv);
        }
        shared = fw_chain_end(compiler, chain);
    }
    fw_chain_add(caller,
                 &(FwRule){ .verdict = FW_JUMP, .target = shared, .origin = "builtin:steps" });
}

static void
add_enabled_steps(FwCompiler *compiler, const FwTarget *target, FwNic *nic, const char *path,
                  const FwFile *file)
{
    bool incoming = target->direction == FW_IN;
    bool filters = !incoming && (is_on(file, "ipfilter") || filter_set(nic, file) != NULL);
    Steps steps = { .incoming = incoming,
                    .dhcp = is_on(file, "dhcp"),
                    .drop_radv = !incoming && !is_on(file, "radv"),
                    .ndp = !filters && is_on(file, "ndp") };

    add_steps(compiler, target->chain, steps);
    if (incoming) {
        fw_add_vm_probe(compiler, target->chain, nic->vmid);
    }
    if (filters) { /* it applies to neighbor discovery too */
        add_ip_filter(compiler, target, nic, file);
    }
    if (filters && is_on(file, "ndp")) {
        fw_add_ndp(target->chain, !steps.drop_radv);
    }
    fw_compile_rules(compiler, target, path, file);
    fw_add_policy(
        compiler, target,
        fw_option_policy(file, FW_FILE_GUEST, incoming ? "policy_in" : "policy_out"),
        fw_option_log_level(file, FW_FILE_GUEST, incoming ? "log_level_in" : "log_level_out"));
}

static const FwChain *
nic_chain(FwCompiler *compiler, FwDirection direction, FwNic *nic, const char *path,
          const FwFile *file, bool fits)
{
    FwTarget target = {
        .chain = fw_chain_begin(fw_compiler_printf(compiler, "vm%ui%d.%s", nic->vmid, nic->index,
                                                   fw_direction_name(direction))),
        .direction = direction,
        .vmid = nic->vmid,
        .nic = nic->index,
        .log_name = fw_compiler_printf(compiler, "tap%ui%d-%s", nic->vmid, nic->index,
                                       direction == FW_IN ? "IN" : "OUT"),
    };

    if (!fits) {
        add_steps(compiler, target.chain, (Steps){ .incoming = direction == FW_IN });
        fw_chain_add(target.chain, &(FwRule){ .verdict = FW_DROP, .origin = FW_ORIGIN_BUDGET });
    } else if (is_on(file, "enable")) {
        add_enabled_steps(compiler, &target, nic, path, file);
    } else {
        add_steps(compiler, target.chain, (Steps){ .incoming = direction == FW_IN });
        fw_chain_add(target.chain, &(FwRule){ .origin = "disabled" });
    }
    return fw_chain_end(compiler, target.chain);
}

static GArray *
ether_types(const FwFile *file)
{
    const char *list = fw_option_text(file, FW_FILE_GUEST, "layer2_protocols");
    if (*list == '\0') {
        return NULL;
    }
    g_auto(GStrv) words = q_split_list(list);
    GArray *types = g_array_new(FALSE, FALSE, sizeof(uint16_t));
    for (char **word = words; *word != NULL; word++) {
        uint16_t type;
        if (fw_ether_type_parse(*word, &type)) {
            g_array_append_val(types, type);
        }
    }
    return types;
}

void
fw_compile_nic(FwCompiler *compiler, FwNic *nic, const char *path, const FwFile *file, bool fits)
{
    nic->in = nic_chain(compiler, FW_IN, nic, path, file, fits);
    nic->out = nic_chain(compiler, FW_OUT, nic, path, file, fits);
    if (!is_on(file, "enable")) {
        return;
    }
    nic->mac_filter = is_on(file, "macfilter");
    if (fw_option_int(compiler->cluster, FW_FILE_CLUSTER, "ebtables")) {
        nic->ether_types = ether_types(file);
    }
}
