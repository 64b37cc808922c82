/* Chains and sets under construction. */
#include "firewall/core/compile_priv.h"
#include <string.h>
#include "firewall/core/names.h"

const char *
fw_compiler_printf(FwCompiler *compiler, const char *format, ...)
{
    va_list arguments;

    va_start(arguments, format);
    g_autofree char *text = g_strdup_vprintf(format, arguments);
    va_end(arguments);
    return g_string_chunk_insert(compiler->ruleset->strings, text);
}

FwChain *
fw_chain_begin(const char *name)
{
    FwChain *chain = g_new0(FwChain, 1);

    chain->name = name;
    chain->rules = g_array_new(FALSE, FALSE, sizeof(FwRule));
    return chain;
}

const FwChain *
fw_chain_end(FwCompiler *compiler, FwChain *chain)
{
    g_ptr_array_add(compiler->ruleset->chains, chain);
    g_hash_table_insert(compiler->named_chains, (char *)chain->name, chain);
    return chain;
}

void
fw_chain_add(FwChain *chain, const FwRule *rule)
{
    g_array_append_vals(chain->rules, rule, 1);
}

void
fw_chain_free(gpointer chain)
{
    g_array_unref(((FwChain *)chain)->rules);
    g_free(chain);
}

void
fw_set_free(gpointer set)
{
    g_array_unref(((FwSet *)set)->prefixes);
    g_free(set);
}

FwLog
fw_log_at(int level, const char *what, uint32_t vmid, const char *chain)
{
    return level == FW_NOLOG ? (FwLog){ 0 } : (FwLog){ what, (uint8_t)level, vmid, chain };
}

static const FwSet *
find_set(const FwCompiler *compiler, const char *name, uint8_t family)
{
    g_autofree char *full = g_strconcat(name, family == 4 ? ".v4" : ".v6", NULL);

    return g_hash_table_lookup(compiler->sets, full);
}

const FwSet *
fw_compile_set(FwCompiler *compiler, const char *name, const FwSection *section, const GArray *more,
               uint8_t family)
{
    const FwSet *known = find_set(compiler, name, family);
    if (known != NULL) {
        return known;
    }
    FwSet *set = g_new0(FwSet, 1);
    set->name = fw_compiler_printf(compiler, "%s.v%d", name, family);
    set->family = family;
    set->prefixes = fw_set_reduce(section, more, family);
    g_ptr_array_add(compiler->ruleset->sets, set);
    g_hash_table_insert(compiler->sets, (char *)set->name, set);
    return set;
}

void
fw_compile_aliases(const FwScope *scope, const FwSection *section, GArray *entries)
{
    for (guint i = 0; section != NULL && i < section->indirect->len; i++) {
        const FwItem *item = fw_section_item(section, g_array_index(section->indirect, guint, i));
        QCidr prefix;

        if (fw_scope_entry(scope, item, &prefix, NULL)) {
            fw_set_entries_add(entries, &prefix, item->negated ? FW_EXCLUDE : FW_INCLUDE);
        }
    }
}

static GArray *
further_entries(const FwScope *scope, const FwRef *ref)
{
    GArray *entries = fw_set_entries_new();
    FwScope cluster = fw_scope(scope->inputs, scope->cluster, NULL);
    const GArray *of_sdn = ref->level == FW_LEVEL_SDN ? fw_scope_sdn_set(scope, ref->name) : NULL;
    FwRef local;

    fw_compile_aliases(ref->level == FW_LEVEL_GUEST ? scope : &cluster, ref->section, entries);
    for (guint i = 0; of_sdn != NULL && i < of_sdn->len; i++) {
        fw_set_entries_add(entries, &g_array_index(of_sdn, QCidr, i), FW_INCLUDE);
    }
    if (ref->level == FW_LEVEL_DC && g_ascii_strcasecmp(ref->name, FW_MANAGEMENT) == 0
        && fw_scope_find(&cluster, FW_REF_ALIAS, FW_LOCAL_NETWORK, &local, NULL)) {
        fw_set_entries_add(entries, &local.prefix, FW_INCLUDE_ALWAYS);
    }
    return entries;
}

const FwSet *
fw_compile_named_set(FwCompiler *compiler, const FwScope *scope, uint32_t vmid, const FwRef *ref,
                     uint8_t family)
{
    g_autofree char *lower = g_ascii_strdown(ref->name, -1);
    g_autofree char *name = ref->level == FW_LEVEL_GUEST
                                ? g_strdup_printf("vm%u.%s", vmid, lower)
                                : g_strconcat(fw_level_name(ref->level), ".", lower, NULL);
    const FwSet *known = find_set(compiler, name, family);

    if (known != NULL) {
        return known;
    }
    g_autoptr(GArray) more = further_entries(scope, ref);
    return fw_compile_set(compiler, name, ref->section, more, family);
}
