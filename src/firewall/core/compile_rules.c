/* Turns the rules of a file into FwRules with at most one address and one port range each. */
#include "firewall/core/compile_priv.h"
#include <string.h>
#include "firewall/core/names.h"
#include "firewall/core/size.h"

typedef enum { LIST_SOURCE, LIST_DEST, LIST_DPORT, LIST_SPORT, LISTS } ListKind;

typedef struct {
    GArray *values[LISTS]; /* QCidr or FwPorts; NULL if there is no list */
} Lists;

static void
lists_clear(Lists *lists)
{
    for (ListKind kind = 0; kind < LISTS; kind++) {
        g_clear_pointer(&lists->values[kind], g_array_unref);
    }
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Lists, lists_clear)

static void
set_value(FwRule *rule, ListKind kind, const GArray *values, guint index)
{
    if (kind == LIST_SOURCE || kind == LIST_DEST) {
        *(kind == LIST_SOURCE ? &rule->source : &rule->dest) =
            fw_match_prefix(&g_array_index(values, QCidr, index));
    } else {
        *(kind == LIST_DPORT ? &rule->dport : &rule->sport) = g_array_index(values, FwPorts, index);
    }
}

/* Adds @rule for each combination of the lists from @kind on. */
static void
add_combinations(FwCompiler *compiler, FwChain *chain, FwRule rule, const Lists *lists,
                 ListKind kind)
{
    while (kind < LISTS && lists->values[kind] == NULL) {
        kind++;
    }
    if (kind >= LISTS) {
        fw_chain_add(chain, &rule);
        return;
    }
    const GArray *values = lists->values[kind];
    double later = 1;
    for (ListKind each = kind + 1; each < LISTS; each++) {
        later *= lists->values[each] != NULL ? lists->values[each]->len : 1;
    }
    ListKind next = kind + 1;
    if (later > 1 && values->len > 1 && later * values->len > FW_COMBINATIONS_MAX) {
        FwChain *rest =
            fw_chain_begin(fw_compiler_printf(compiler, "%s.%u", chain->name, chain->rules->len));
        add_combinations(compiler, rest, rule, lists, next);
        rule = (FwRule){ .family = rule.family,
                         .protocol = rule.protocol,
                         .verdict = FW_JUMP,
                         .target = fw_chain_end(compiler, rest),
                         .origin = rule.origin };
        next = LISTS;
    }
    for (guint i = 0; i < values->len; i++) {
        set_value(&rule, kind, values, i);
        add_combinations(compiler, chain, rule, lists, next);
    }
}

/* Returns: (nullable): the ports of a list. A single range goes into @single instead. */
static GArray *
port_list(const FwCompiler *compiler, const char *text, FwPorts *single)
{
    if (text == NULL || fw_port_range_parse(compiler->inputs->names, text, strlen(text), single)) {
        return NULL;
    }
    GArray *ports = g_array_new(FALSE, FALSE, sizeof(FwPorts));
    fw_ports_parse(compiler->inputs->names, text, ports, NULL);
    return ports;
}

static GArray *
address_list(const FwOperand *operand)
{
    QCidr first;

    if (operand->list == NULL) {
        return NULL;
    }
    GArray *prefixes = fw_prefixes_new();
    fw_address_list_parse(operand->list, prefixes, &first, NULL);
    return prefixes;
}

static FwAddressMatch
address_match(FwCompiler *compiler, const FwScope *scope, uint32_t vmid, const FwOperand *operand,
              uint8_t family)
{
    if (operand->kind == FW_ADDRESS_SET) {
        return fw_match_set(fw_compile_named_set(compiler, scope, vmid, &operand->set, family));
    }
    return operand->list != NULL
               ? (FwAddressMatch){ 0 }
               : (FwAddressMatch){ operand->kind, operand->prefix, operand->last };
}

/* local_network on a node whose address is unknown */
static bool
matches_nothing(const FwOperand *operand)
{
    return operand->kind == FW_ADDRESS_PREFIX && operand->family == 0;
}

/* @rule has its interface, verdict, log and origin. */
static void
add_service(FwCompiler *compiler, const FwTarget *target, const FwScope *scope,
            const FwResolvedRule *resolved, const FwService *service, FwRule rule)
{
    g_auto(Lists) lists = { {
        [LIST_SOURCE] = address_list(&resolved->source),
        [LIST_DEST] = address_list(&resolved->dest),
        [LIST_DPORT] = port_list(compiler, service->dport, &rule.dport),
        [LIST_SPORT] = port_list(compiler, service->sport, &rule.sport),
    } };
    bool has_set = resolved->source.kind == FW_ADDRESS_SET || resolved->dest.kind == FW_ADDRESS_SET;
    bool each_family = has_set && service->family == 0;

    rule.protocol = service->protocol;
    rule.icmp = service->icmp;
    for (int pass = 0; pass < (each_family ? 2 : 1); pass++) {
        rule.family = !each_family ? service->family : pass == 0 ? 4 : 6;
        rule.source = address_match(compiler, scope, target->vmid, &resolved->source, rule.family);
        rule.dest = address_match(compiler, scope, target->vmid, &resolved->dest, rule.family);
        add_combinations(compiler, target->chain, rule, &lists, 0);
    }
}

static void add_section(FwCompiler *compiler, const FwTarget *target, const FwScope *scope,
                        const char *path, const FwSection *section);

/* The host has its own chain of a group, because its log lines differ. All VMs share one, and so do
 * all vnets. Returns: (nullable) */
static const FwChain *
group_chain(FwCompiler *compiler, const FwTarget *user, const FwSection *group)
{
    static const char *const shared_log_names[] = { [FW_IN] = FW_LOG_ANY_NIC "IN",
                                                    [FW_OUT] = FW_LOG_ANY_NIC "OUT",
                                                    [FW_FORWARD] = "vnet-FORWARD" };
    g_autofree char *name = g_strconcat(user->of_host ? "host.group." : "group.", group->name, ".",
                                        fw_direction_name(user->direction), NULL);
    gpointer known;

    if (g_hash_table_lookup_extended(compiler->named_chains, name, NULL, &known)) {
        return known;
    }
    FwScope scope = fw_scope(compiler->inputs, compiler->cluster, NULL);
    FwTarget target = {
        .chain = fw_chain_begin(g_string_chunk_insert(compiler->ruleset->strings, name)),
        .direction = user->direction,
        .of_host = user->of_host,
        .log_name = user->of_host ? user->log_name : shared_log_names[user->direction],
    };
    add_section(compiler, &target, &scope, FW_CLUSTER_PATH, group);
    if (target.chain->rules->len > 0) {
        return fw_chain_end(compiler, target.chain);
    }
    g_hash_table_insert(compiler->named_chains, (char *)target.chain->name, NULL);
    fw_chain_free(target.chain);
    return NULL;
}

static const char *
origin_of(FwCompiler *compiler, const char *path, const FwItem *item)
{
    GString *text = g_string_assign(compiler->scratch, path);

    fw_append_number(g_string_append_c(text, ':'), (uint32_t)item->line);
    return g_string_chunk_insert_len(compiler->ruleset->strings, text->str, (gssize)text->len);
}

static void
add_resolved(FwCompiler *compiler, const FwTarget *target, const FwScope *scope, const char *path,
             const FwItem *item, const FwResolvedRule *resolved)
{
    GStringChunk *strings = compiler->ruleset->strings;
    FwRule rule = { .origin = origin_of(compiler, path, item),
                    .text = g_string_chunk_insert(strings, item->name),
                    .counted = true };

    if (target->vmid == 0 && resolved->interface != NULL) {
        *(target->direction == FW_OUT ? &rule.out_interface : &rule.in_interface) =
            g_string_chunk_insert(strings,
                                  fw_inputs_interface(compiler->inputs, resolved->interface));
    }
    if (rule.in_interface != NULL) {
        const FwVnetConfig *vnet = g_hash_table_lookup(compiler->inputs->vnets, rule.in_interface);

        rule.in_vrf = vnet != NULL && vnet->is_evpn;
    }
    if (resolved->group != NULL) {
        rule.verdict = FW_JUMP;
        rule.target = group_chain(compiler, target, resolved->group);
        if (rule.target != NULL) {
            fw_chain_add(target->chain, &rule);
        }
        return;
    }
    if (matches_nothing(&resolved->source) || matches_nothing(&resolved->dest)) {
        return;
    }
    rule.verdict = resolved->verdict;
    rule.log = fw_log_at(resolved->log_level, fw_verdict_name(rule.verdict), target->vmid,
                         target->log_name);
    for (size_t i = 0; i < resolved->service_count; i++) {
        add_service(compiler, target, scope, resolved, &resolved->services[i], rule);
    }
}

/* Whether packets of @target reach @item. Of a broken line, what can be read of it counts. */
static bool
is_reached(const FwTarget *target, const FwItem *item)
{
    const char *type = item->words->fields[FW_FIELD_TYPE];
    const char *interface = item->words->fields[FW_FIELD_IFACE];
    int nic = target->vmid != 0 && interface != NULL ? fw_nic_index(interface) : -1;

    if (item->negated || (nic >= 0 && nic != target->nic)) {
        return false;
    }
    return type == NULL || strcmp(type, "group") == 0
           || strcmp(type, fw_direction_name(target->direction)) == 0;
}

static void
add_section(FwCompiler *compiler, const FwTarget *target, const FwScope *scope, const char *path,
            const FwSection *section)
{
    int excess_line = fw_selection_get(compiler->selection, path)->excess_line;

    for (guint i = 0; i < section->items->len; i++) {
        const FwItem *item = fw_section_item(section, i);
        FwResolvedRule resolved;
        FwField field;

        if (!is_reached(target, item)) {
            continue;
        }
        if (item->error == NULL && (excess_line == 0 || item->line < excess_line)
            && fw_rule_resolve(scope, item->words, section->kind == FW_SECTION_GROUP, &resolved,
                               &field, NULL)) {
            add_resolved(compiler, target, scope, path, item, &resolved);
        } else if (!target->of_host
                   && g_strcmp0(item->words->fields[FW_FIELD_ACTION], "ACCEPT") != 0) {
            /* The line may have been meant to refuse anything, so nothing gets past it. On a node
             * that would cut off its administrators and storages. */
            fw_chain_add(target->chain,
                         &(FwRule){ .verdict = FW_DROP, .origin = "builtin:broken" });
            return;
        }
    }
}

void
fw_compile_rules(FwCompiler *compiler, const FwTarget *target, const char *path, const FwFile *file)
{
    if (file != NULL) {
        FwScope scope = fw_scope(compiler->inputs, file, compiler->cluster);
        add_section(compiler, target, &scope, path, file->rules);
    }
}
