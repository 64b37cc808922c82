#include <string.h>
#include "base/sorted.h"
#include "firewall/core/nft_priv.h"

/* The commands that bring the kernel from one FwNft to another. */

enum { ELEMENTS_PER_LINE = 6 };

static const char *const table_names[FW_NFT_FAMILIES] = { "inet " FW_NFT_TABLE,
                                                          "bridge " FW_NFT_TABLE };

/* ------------------------------------------------------------------ elements */

/* An `add element` or `delete element` command, which is left out if it gets no element. */
typedef struct {
    GString *text;
    const char *verb;
    FwNftFamily family;
    const char *set;
    guint count;
} ElementCommand;

static GString *
next_element(ElementCommand *command)
{
    if (command->count == 0) {
        g_string_append_printf(command->text, "%s element %s %s { ", command->verb,
                               table_names[command->family], command->set);
    } else {
        g_string_append(command->text, command->count % ELEMENTS_PER_LINE == 0 ? ",\n\t" : ", ");
    }
    command->count++;
    return command->text;
}

static void
end_elements(const ElementCommand *command)
{
    if (command->count > 0) {
        g_string_append(command->text, " }\n");
    }
}

/* The prefixes of @set that @except (nullable) lacks. */
static void
append_prefixes(ElementCommand *command, const NftObject *set, const NftObject *except)
{
    const GArray *others = except != NULL ? except->prefixes : NULL;
    guint at = 0;

    for (guint i = 0; set->prefixes != others && i < set->prefixes->len; i++) {
        const QCidr *prefix = &g_array_index(set->prefixes, QCidr, i);
        int order = 1;

        if (set->length != NFT_ALL_LENGTHS && prefix->length != set->length) {
            continue;
        }
        while (others != NULL && at < others->len
               && (order = q_cidr_compare(&g_array_index(others, QCidr, at), prefix)) < 0) {
            at++;
        }
        if (order != 0 && set->length == NFT_ALL_LENGTHS) {
            fw_append_cidr(next_element(command), prefix);
        } else if (order != 0) {
            fw_append_ip(next_element(command), &prefix->address);
        }
    }
}

static void
append_entries(ElementCommand *command, const NftObject *map, const NftObject *except)
{
    g_autoptr(GPtrArray) keys = q_sorted_keys(map->entries);

    for (guint i = 0; i < keys->len; i++) {
        const char *key = keys->pdata[i], *value = g_hash_table_lookup(map->entries, key);

        if (except != NULL && g_strcmp0(g_hash_table_lookup(except->entries, key), value) == 0) {
            continue;
        }
        g_string_append_printf(next_element(command), "\"%s\"", key);
        if (strcmp(command->verb, "add") == 0) {
            g_string_append_printf(command->text, " : %s", value);
        }
    }
}

static void
append_elements(GString *text, const char *verb, FwNftFamily family, const NftObject *object,
                const NftObject *except)
{
    ElementCommand command = { text, verb, family, object->name, 0 };

    if (object->prefixes != NULL) {
        append_prefixes(&command, object, except);
    } else if (object->entries != NULL) {
        append_entries(&command, object, except);
    }
    end_elements(&command);
}

bool
nft_same_prefixes(const GArray *a, const GArray *b)
{
    return a->len == b->len
           && (a->len == 0 || memcmp(a->data, b->data, a->len * sizeof(QCidr)) == 0);
}

/* @old: (nullable) */
static void
append_element_changes(GString *text, FwNftFamily family, const NftObject *object,
                       const NftObject *old)
{
    /* An interval set is small. Refilling it avoids overlaps of new and deleted elements. */
    if (old != NULL && object->prefixes != NULL && object->length == NFT_ALL_LENGTHS) {
        if (!nft_same_prefixes(object->prefixes, old->prefixes)) {
            g_string_append_printf(text, "flush set %s %s\n", table_names[family], object->name);
            append_elements(text, "add", family, object, NULL);
        }
        return;
    }
    if (old != NULL) {
        append_elements(text, "delete", family, old, object);
    }
    append_elements(text, "add", family, object, old);
}

void
fw_nft_set_zone(FwNft *nft, const char *bridge, uint16_t zone, GString *commands)
{
    NftObject *map = nft_find_object(nft, FW_NFT_INET, NFT_ZONES);
    g_autofree char *value = zone != 0 ? g_strdup_printf("%u", zone) : NULL;
    const char *old = map != NULL ? g_hash_table_lookup(map->entries, bridge) : NULL;

    if (map == NULL || g_strcmp0(old, value) == 0) {
        return;
    }
    if (commands != NULL && old != NULL) {
        g_string_append_printf(commands, "delete element %s %s { \"%s\" }\n",
                               table_names[FW_NFT_INET], map->name, bridge);
    }
    if (commands != NULL && value != NULL) {
        g_string_append_printf(commands, "add element %s %s { \"%s\" : %s }\n",
                               table_names[FW_NFT_INET], map->name, bridge, value);
    }
    if (value != NULL) {
        g_hash_table_insert(map->entries, g_strdup(bridge), g_steal_pointer(&value));
    } else {
        g_hash_table_remove(map->entries, bridge);
    }
}

/* ------------------------------------------------------------------ chains */

bool
nft_same_chain(const NftChain *a, const NftChain *b)
{
    if (a->rules->len != b->rules->len) {
        return false;
    }
    for (guint i = 0; i < a->rules->len; i++) {
        const NftRule *x = &g_array_index(a->rules, NftRule, i);
        const NftRule *y = &g_array_index(b->rules, NftRule, i);

        if (strcmp(x->match, y->match) != 0 || strcmp(x->action, y->action) != 0
            || g_strcmp0(x->origin, y->origin) != 0) {
            return false;
        }
    }
    return true;
}

static guint
rule_hash(gconstpointer data)
{
    return g_str_hash(((const NftRule *)data)->match);
}

static gboolean
rule_equal(gconstpointer a, gconstpointer b)
{
    const NftRule *x = a, *y = b;

    return strcmp(x->match, y->match) == 0 && strcmp(x->action, y->action) == 0;
}

/* Returns: (transfer full): NftRule -> FwCount. Of equal rules only the first can have counted. */
static GHashTable *
counts_by_rule(const NftChain *old, const FwNftCounters *counters)
{
    GHashTable *counts = g_hash_table_new(rule_hash, rule_equal);

    for (guint i = old != NULL && counters != NULL ? old->rules->len : 0; i-- > 0;) {
        const FwCount *count = nft_counter(counters, old, i);

        if (count != NULL && count->packets > 0) {
            g_hash_table_insert(counts, &g_array_index(old->rules, NftRule, i), (gpointer)count);
        }
    }
    return counts;
}

static void
append_rule(GString *text, const NftRule *rule, const FwCount *count)
{
    g_string_append(text, "\t\t");
    g_string_append(text, rule->match);
    if (rule->origin != NULL) {
        g_string_append(text, "counter ");
    }
    if (rule->origin != NULL && count != NULL) {
        g_string_append_printf(text, "packets %" G_GUINT64_FORMAT " bytes %" G_GUINT64_FORMAT " ",
                               count->packets, count->bytes);
    }
    g_string_append(text, rule->action);
    if (rule->origin != NULL) {
        g_string_append(text, " comment \"");
        g_string_append(text, rule->origin);
        g_string_append_c(text, '"');
    }
    g_string_append_c(text, '\n');
}

static void
append_chain(GString *text, const NftChain *chain, bool declare, const NftChain *old,
             const FwNftCounters *counters)
{
    g_autoptr(GHashTable) counts = counts_by_rule(old, counters);

    g_string_append_printf(text, "\tchain %s {\n", chain->name);
    if (declare && chain->hook != NULL) {
        g_string_append_printf(text, "\t\t%s\n", chain->hook);
    }
    for (guint i = 0; i < chain->rules->len; i++) {
        const NftRule *rule = &g_array_index(chain->rules, NftRule, i);
        gpointer count = NULL;

        g_hash_table_steal_extended(counts, rule, NULL, &count);
        append_rule(text, rule, count);
    }
    g_string_append(text, "\t}\n");
}

/* ------------------------------------------------------------------ tables */

typedef struct {
    const FwNft *nft;
    const FwNft *old; /* (nullable) */
    const FwNftCounters *counters;
    bool replaces; /* the tables start empty, and `old` only supplies counters */
} Change;

static const NftChain *
old_chain(const Change *change, FwNftFamily family, const NftChain *chain)
{
    return change->old != NULL ? nft_find_chain(change->old, family, chain->name) : NULL;
}

static const NftObject *
kept_object(const Change *change, FwNftFamily family, const NftObject *object)
{
    return change->replaces ? NULL : nft_find_object(change->old, family, object->name);
}

static void
append_additions(GString *text, const Change *change, FwNftFamily family)
{
    const NftTable *table = &change->nft->tables[family];
    g_autoptr(GString) body = g_string_new(NULL);

    for (guint i = 0; i < table->objects->len; i++) {
        const NftObject *object = table->objects->pdata[i];

        if (kept_object(change, family, object) == NULL) {
            g_string_append_printf(body, "\t%s %s { %s }\n", object->keyword, object->name,
                                   object->declaration);
        }
    }
    for (guint i = 0; i < table->chains->len; i++) {
        const NftChain *chain = table->chains->pdata[i], *old = old_chain(change, family, chain);
        bool exists = old != NULL && !change->replaces;

        if (exists && nft_same_chain(chain, old)) {
            continue;
        }
        if (exists) {
            g_string_append_printf(text, "flush chain %s %s\n", table_names[family], chain->name);
        }
        append_chain(body, chain, !exists, old, family == FW_NFT_INET ? change->counters : NULL);
    }
    if (body->len > 0) {
        g_string_append_printf(text, "table %s {\n", table_names[family]);
        g_string_append_len(text, body->str, (gssize)body->len);
        g_string_append(text, "}\n");
    }
    for (guint i = 0; i < table->objects->len; i++) {
        const NftObject *object = table->objects->pdata[i];
        append_element_changes(text, family, object, kept_object(change, family, object));
    }
}

/* In this order, nothing is deleted while a rule or a map still refers to it. */
static void
append_removals(GString *text, const Change *change, FwNftFamily family)
{
    const NftTable *table = &change->old->tables[family];
    g_autoptr(GString) chains = g_string_new(NULL);

    for (guint i = 0; i < table->chains->len; i++) {
        const char *name = ((const NftChain *)table->chains->pdata[i])->name;

        if (nft_find_chain(change->nft, family, name) == NULL) {
            g_string_append_printf(text, "flush chain %s %s\n", table_names[family], name);
            g_string_append_printf(chains, "delete chain %s %s\n", table_names[family], name);
        }
    }
    for (guint i = 0; i < table->objects->len; i++) {
        const NftObject *object = table->objects->pdata[i];

        if (nft_find_object(change->nft, family, object->name) != NULL) {
            continue;
        }
        if (object->entries != NULL) {
            append_elements(text, "delete", family, object, NULL);
        }
        g_string_append_printf(text, "delete %s %s %s\n", object->keyword, table_names[family],
                               object->name);
    }
    g_string_append(text, chains->str);
}

char *
fw_nft_replace(const FwNft *nft, const FwNft *old, const FwNftCounters *counters)
{
    GString *text = g_string_new(NULL);
    Change change = { nft, old, counters, .replaces = true };

    for (int family = 0; family < FW_NFT_FAMILIES; family++) {
        g_string_append_printf(text, "add table %s\ndelete table %s\n", table_names[family],
                               table_names[family]);
    }
    for (int family = 0; family < FW_NFT_FAMILIES; family++) {
        append_additions(text, &change, family);
    }
    return g_string_free(text, FALSE);
}

char *
fw_nft_difference(const FwNft *nft, const FwNft *old, const FwNftCounters *counters)
{
    Change change = { nft, old, counters, .replaces = false };

    if (nft->enabled != old->enabled) {
        return fw_nft_replace(nft, NULL, NULL);
    }
    GString *text = g_string_new(NULL);
    for (int family = 0; family < FW_NFT_FAMILIES; family++) {
        append_additions(text, &change, family);
        append_removals(text, &change, family);
    }
    return g_string_free(text, FALSE);
}

GPtrArray *
fw_nft_changed_chains(const FwNft *nft, const FwNft *old)
{
    const GPtrArray *chains = nft->tables[FW_NFT_INET].chains;
    GPtrArray *names = g_ptr_array_new();

    for (guint i = 0; i < chains->len; i++) {
        const NftChain *chain = chains->pdata[i];
        const NftChain *before = nft_find_chain(old, FW_NFT_INET, chain->name);

        if (before != NULL && !nft_same_chain(chain, before)) {
            g_ptr_array_add(names, (gpointer)chain->name);
        }
    }
    return names;
}

char *
fw_nft_text(const FwRuleset *ruleset)
{
    g_autoptr(FwNft) nft = fw_nft_new(ruleset, NULL);

    return fw_nft_replace(nft, NULL, NULL);
}
