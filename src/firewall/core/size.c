#include "firewall/core/size.h"
#include <string.h>
#include "firewall/core/names.h"

enum { FAMILIES = 2, LENGTHS = 129 };

typedef struct {
    uint64_t prefixes[FAMILIES], parts[FAMILIES]; /* of a set: IPv4, IPv6 */
    uint64_t rules;                               /* of a group */
} Size;

struct FwSizer {
    GHashTable *sizes; /* FwSection -> Size */
};

FwSizer *
fw_sizer_new(void)
{
    FwSizer *sizer = g_new0(FwSizer, 1);

    sizer->sizes = g_hash_table_new_full(NULL, NULL, NULL, g_free);
    return sizer;
}

void
fw_sizer_free(FwSizer *sizer)
{
    g_hash_table_unref(sizer->sizes);
    g_free(sizer);
}

/* ------------------------------------------------------------------ sets */

typedef struct {
    uint64_t included[LENGTHS], excluded[LENGTHS]; /* entries, by the length of their prefix */
} Entries;

/* An exclusion splits the network around it into one prefix of each length between the two. */
static void
measure_family(const Entries *entries, uint64_t *prefixes, uint64_t *parts)
{
    uint64_t excluded_below = 0;
    int shortest = 0;

    while (shortest < LENGTHS && entries->included[shortest] == 0) {
        shortest++;
    }
    for (int length = LENGTHS - 1; length >= shortest; length--) {
        excluded_below += entries->excluded[length];
        uint64_t count = entries->included[length] + (length > shortest ? excluded_below : 0);
        *prefixes += count;
        *parts += count > 0;
    }
    *parts = *prefixes <= FW_INTERVAL_SET_MAX ? 1 : *parts;
}

static const Size *
measure_set(FwSizer *sizer, const FwScope *scope, const FwSection *set)
{
    Size *size = g_hash_table_lookup(sizer->sizes, set);

    if (size != NULL) {
        return size;
    }
    Entries entries[FAMILIES] = { 0 };
    for (guint i = 0; i < set->items->len; i++) {
        const FwItem *item = fw_section_item(set, i);
        QCidr prefix;

        if (fw_scope_entry(scope, item, &prefix, NULL)) {
            Entries *own = &entries[prefix.address.family == 6];
            (item->negated ? own->excluded : own->included)[prefix.length]++;
        }
    }
    size = g_new0(Size, 1);
    for (int family = 0; family < FAMILIES; family++) {
        measure_family(&entries[family], &size->prefixes[family], &size->parts[family]);
    }
    g_hash_table_insert(sizer->sizes, (gpointer)set, size);
    return size;
}

uint64_t
fw_size_parts_of_set(FwSizer *sizer, const FwScope *scope, const FwSection *set)
{
    const Size *size = measure_set(sizer, scope, set);

    return size->parts[0] + size->parts[1];
}

uint64_t
fw_size_of_sets(FwSizer *sizer, const FwScope *scope)
{
    uint64_t prefixes = 0;

    for (guint i = 0; i < scope->file->sets->len; i++) {
        const Size *size = measure_set(sizer, scope, scope->file->sets->pdata[i]);
        prefixes += size->prefixes[0] + size->prefixes[1];
    }
    return prefixes / FW_PREFIXES_PER_RULE;
}

/* ------------------------------------------------------------------ rules */

/* The sets of SDN are small. */
static uint64_t
count_parts(FwSizer *sizer, const FwScope *scope, const FwOperand *operand, uint8_t family)
{
    if (operand->kind != FW_ADDRESS_SET || operand->set.section == NULL) {
        return 1;
    }
    FwScope cluster = fw_scope(scope->inputs, scope->cluster, NULL);
    return measure_set(sizer, operand->set.level == FW_LEVEL_GUEST ? scope : &cluster,
                       operand->set.section)
        ->parts[family == 6];
}

/* @list: (nullable) */
static uint64_t
count_elements(const char *list)
{
    uint64_t count = 1;

    while (list != NULL && (list = strchr(list, ',')) != NULL) {
        list++;
        count++;
    }
    return count;
}

/* As compile_rules.c writes the lists out. @jumps: (out): the rules that lead to the result's. */
static uint64_t
count_combinations(const FwResolvedRule *rule, const FwService *service, uint64_t *jumps)
{
    const char *const last_first[] = { service->sport, service->dport, rule->dest.list,
                                       rule->source.list };
    uint64_t combinations = 1;

    *jumps = 0;
    for (size_t i = 0; i < G_N_ELEMENTS(last_first); i++) {
        uint64_t count = count_elements(last_first[i]);

        if (count > 1
            && (*jumps > 0 || (combinations > 1 && combinations * count > FW_COMBINATIONS_MAX))) {
            *jumps += count;
        } else {
            combinations *= count;
        }
    }
    return combinations;
}

uint64_t
fw_size_of_rule(FwSizer *sizer, const FwScope *scope, const FwResolvedRule *rule)
{
    bool has_set = rule->source.kind == FW_ADDRESS_SET || rule->dest.kind == FW_ADDRESS_SET;
    uint64_t size = rule->group != NULL;

    for (size_t i = 0; i < rule->service_count; i++) {
        const FwService *service = &rule->services[i];
        uint64_t jumps, combinations = count_combinations(rule, service, &jumps);
        uint8_t first = service->family != 0 ? service->family : 4;
        uint8_t last = has_set && service->family == 0 ? 6 : first;

        for (uint8_t family = first; family <= last; family += 2) {
            size += jumps
                    + combinations * count_parts(sizer, scope, &rule->source, family)
                          * count_parts(sizer, scope, &rule->dest, family)
                          * (rule->log_level != FW_NOLOG ? 2 : 1);
        }
    }
    return size;
}

uint64_t
fw_size_of_group(FwSizer *sizer, const FwScope *scope, const FwSection *group)
{
    FwScope cluster = fw_scope(scope->inputs, scope->cluster, NULL);
    Size *size = g_hash_table_lookup(sizer->sizes, group);

    if (size != NULL) {
        return size->rules;
    }
    size = g_new0(Size, 1);
    for (guint i = 0; i < group->items->len; i++) {
        const FwItem *item = fw_section_item(group, i);
        FwResolvedRule rule;
        FwField field;

        if (!item->negated && item->error == NULL
            && fw_rule_resolve(&cluster, item->words, true, &rule, &field, NULL)) {
            size->rules += fw_size_of_rule(sizer, &cluster, &rule);
        }
    }
    g_hash_table_insert(sizer->sizes, (gpointer)group, size);
    return size->rules;
}
