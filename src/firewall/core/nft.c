#include <string.h>
#include "firewall/core/nft_priv.h"

enum { STRING_BLOCK_BYTES = 16 * 1024 };

/* ------------------------------------------------------------------ tables */

static void
chain_free(gpointer data)
{
    NftChain *chain = data;

    g_array_unref(chain->rules);
    g_free(chain);
}

static void
object_free(gpointer data)
{
    NftObject *object = data;

    g_clear_pointer(&object->prefixes, g_array_unref);
    g_clear_pointer(&object->entries, g_hash_table_unref);
    g_free(object);
}

const char *
nft_printf(FwNft *nft, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    g_autofree char *text = g_strdup_vprintf(format, args);
    va_end(args);
    return g_string_chunk_insert(nft->strings, text);
}

NftChain *
nft_add_chain(FwNft *nft, FwNftFamily family, const char *name, const char *hook)
{
    NftChain *chain = g_new0(NftChain, 1);

    chain->name = g_string_chunk_insert(nft->strings, name);
    chain->hook = hook != NULL ? g_string_chunk_insert(nft->strings, hook) : NULL;
    chain->rules = g_array_new(FALSE, FALSE, sizeof(NftRule));
    g_ptr_array_add(nft->tables[family].chains, chain);
    g_hash_table_insert(nft->tables[family].chain_names, (gpointer)chain->name, chain);
    return chain;
}

NftChain *
nft_find_chain(const FwNft *nft, FwNftFamily family, const char *name)
{
    return g_hash_table_lookup(nft->tables[family].chain_names, name);
}

void
nft_add_rule(FwNft *nft, NftChain *chain, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    g_autofree char *text = g_strdup_vprintf(format, args);
    va_end(args);

    NftRule rule = { .match = "", .action = g_string_chunk_insert(nft->strings, text) };
    g_array_append_val(chain->rules, rule);
}

NftObject *
nft_add_object(FwNft *nft, FwNftFamily family, const char *keyword, const char *name,
               const char *declaration)
{
    NftObject *object = g_new0(NftObject, 1);

    object->keyword = g_string_chunk_insert_const(nft->strings, keyword);
    object->name = g_string_chunk_insert(nft->strings, name);
    object->declaration = g_string_chunk_insert_const(nft->strings, declaration);
    g_ptr_array_add(nft->tables[family].objects, object);
    g_hash_table_insert(nft->tables[family].object_names, (gpointer)object->name, object);
    return object;
}

NftObject *
nft_find_object(const FwNft *nft, FwNftFamily family, const char *name)
{
    return g_hash_table_lookup(nft->tables[family].object_names, name);
}

NftObject *
nft_add_map(FwNft *nft, FwNftFamily family, const char *name, const char *declaration)
{
    NftObject *map = nft_add_object(nft, family, "map", name, declaration);

    map->entries = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    return map;
}

FwNft *
fw_nft_new(const FwRuleset *ruleset, const FwNftOptions *options)
{
    FwNft *nft = g_new0(FwNft, 1);
    NftBuilder builder = { .nft = nft, .ruleset = ruleset };

    nft->enabled = ruleset->enabled;
    nft->strings = g_string_chunk_new(STRING_BLOCK_BYTES);
    for (int family = 0; family < FW_NFT_FAMILIES; family++) {
        nft->tables[family] = (NftTable){
            .chains = g_ptr_array_new_with_free_func(chain_free),
            .objects = g_ptr_array_new_with_free_func(object_free),
            .chain_names = g_hash_table_new(g_str_hash, g_str_equal),
            .object_names = g_hash_table_new(g_str_hash, g_str_equal),
        };
        builder.parts[family] =
            g_hash_table_new_full(NULL, NULL, NULL, (GDestroyNotify)g_array_unref);
    }
    if (nft->enabled) {
        nft_add_hooks(&builder, options != NULL ? options : &(FwNftOptions){ 0 });
    }
    for (int family = 0; family < FW_NFT_FAMILIES; family++) {
        g_hash_table_unref(builder.parts[family]);
    }
    return nft;
}

bool
fw_nft_has_tables(const FwNft *nft)
{
    return nft->enabled;
}

void
fw_nft_free(FwNft *nft)
{
    if (nft == NULL) {
        return;
    }
    for (int family = 0; family < FW_NFT_FAMILIES; family++) {
        g_hash_table_unref(nft->tables[family].chain_names);
        g_hash_table_unref(nft->tables[family].object_names);
        g_ptr_array_unref(nft->tables[family].chains);
        g_ptr_array_unref(nft->tables[family].objects);
    }
    g_string_chunk_free(nft->strings);
    g_free(nft);
}

/* ------------------------------------------------------------------ counters */

FwNftCounters *
fw_nft_counters_new(void)
{
    FwNftCounters *counters = g_new0(FwNftCounters, 1);

    for (int family = 0; family < FW_NFT_FAMILIES; family++) {
        counters->chains[family] =
            g_hash_table_new_full(g_str_hash, g_str_equal, g_free, (GDestroyNotify)g_array_unref);
    }
    return counters;
}

void
fw_nft_counters_free(FwNftCounters *counters)
{
    for (int family = 0; counters != NULL && family < FW_NFT_FAMILIES; family++) {
        g_hash_table_unref(counters->chains[family]);
    }
    g_free(counters);
}

static guint
comment_hash(const char *comment)
{
    return g_str_hash(comment != NULL ? comment : "");
}

void
fw_nft_counters_add(FwNftCounters *counters, FwNftFamily family, const char *chain,
                    const char *comment, FwCount count)
{
    GArray *rules = g_hash_table_lookup(counters->chains[family], chain);
    NftCounter counter = { comment_hash(comment), count };

    if (rules == NULL) {
        rules = g_array_new(FALSE, FALSE, sizeof(NftCounter));
        g_hash_table_insert(counters->chains[family], g_strdup(chain), rules);
    }
    g_array_append_val(rules, counter);
}

static const FwCount *
find_counter(const GArray *in_kernel, const NftChain *chain, guint index)
{
    if (in_kernel == NULL || in_kernel->len != chain->rules->len) {
        return NULL;
    }
    const NftCounter *counter = &g_array_index(in_kernel, NftCounter, index);
    const NftRule *rule = &g_array_index(chain->rules, NftRule, index);
    return counter->comment_hash == comment_hash(rule->origin) ? &counter->count : NULL;
}

const FwCount *
nft_counter(const FwNftCounters *counters, const NftChain *chain, guint index)
{
    return find_counter(g_hash_table_lookup(counters->chains[FW_NFT_INET], chain->name), chain,
                        index);
}

bool
fw_nft_counters_match(const FwNftCounters *counters, const FwNft *nft)
{
    for (int family = 0; family < FW_NFT_FAMILIES; family++) {
        const GPtrArray *chains = nft->tables[family].chains;
        guint with_rules = 0;

        for (guint i = 0; i < chains->len; i++) {
            const NftChain *chain = chains->pdata[i];
            const GArray *in_kernel = g_hash_table_lookup(counters->chains[family], chain->name);

            with_rules += chain->rules->len > 0;
            for (guint k = 0; k < chain->rules->len; k++) {
                if (find_counter(in_kernel, chain, k) == NULL) {
                    return false;
                }
            }
        }
        if (with_rules != g_hash_table_size(counters->chains[family])) {
            return false;
        }
    }
    return true;
}

GPtrArray *
fw_nft_counting_chains(const FwNft *nft, const char *prefix)
{
    const GPtrArray *chains = nft->tables[FW_NFT_INET].chains;
    GPtrArray *names = g_ptr_array_new();

    for (guint i = 0; i < chains->len; i++) {
        const NftChain *chain = chains->pdata[i];

        for (guint k = 0; k < chain->rules->len; k++) {
            const NftRule *rule = &g_array_index(chain->rules, NftRule, k);

            if (rule->counted && g_str_has_prefix(rule->origin, prefix)) {
                g_ptr_array_add(names, (gpointer)chain->name);
                break;
            }
        }
    }
    return names;
}

GHashTable *
fw_nft_counters_sum(const FwNftCounters *counters, const FwNft *nft)
{
    GHashTable *sums = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    const GPtrArray *chains = nft->tables[FW_NFT_INET].chains;

    for (guint i = 0; i < chains->len; i++) {
        const NftChain *chain = chains->pdata[i];

        for (guint k = 0; k < chain->rules->len; k++) {
            const NftRule *rule = &g_array_index(chain->rules, NftRule, k);
            const FwCount *count = rule->counted ? nft_counter(counters, chain, k) : NULL;

            if (count == NULL) {
                continue;
            }
            FwCount *sum = g_hash_table_lookup(sums, rule->origin);
            if (sum == NULL) {
                sum = g_new0(FwCount, 1);
                g_hash_table_insert(sums, g_strdup(rule->origin), sum);
            }
            sum->packets += count->packets;
            sum->bytes += count->bytes;
        }
    }
    return sums;
}
