#include "firewall/core/nft_parts.h"
#include <string.h>
#include "base/sorted.h"
#include "firewall/core/nft_priv.h"
#include "firewall/core/size.h"

enum { LARGE_RULES = 2000 }; /* loading that many takes about a quarter of a second */

/* Returns: (transfer full) (nullable): that of "vm100i0.in", "vm100.own.v4" or "vnet.web.forward"
 */
static char *
owner_of(const char *name)
{
    if (g_str_has_prefix(name, "vm") && g_ascii_isdigit(name[2])) {
        return g_strndup(name, strlen("vm") + strspn(name + strlen("vm"), G_CSET_DIGITS));
    }
    return g_str_has_prefix(name, "vnet.")
               ? g_strndup(name, strlen("vnet.") + strcspn(name + strlen("vnet."), "."))
               : NULL;
}

/* ------------------------------------------------------------------ the size of a change */

static void
add_size(GHashTable *sizes, const char *name, guint size)
{
    char *owner = owner_of(name);

    if (owner != NULL) {
        g_hash_table_insert(
            sizes, owner,
            GUINT_TO_POINTER(GPOINTER_TO_UINT(g_hash_table_lookup(sizes, owner)) + size));
    }
}

/* Counts what @nft has and @other lacks or has differently. */
static void
add_large_owners(const FwNft *nft, const FwNft *other, GHashTable *owners)
{
    g_autoptr(GHashTable) sizes = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    GHashTableIter iter;
    gpointer owner, size;

    for (int family = 0; family < FW_NFT_FAMILIES; family++) {
        const NftTable *table = &nft->tables[family];

        for (guint i = 0; i < table->chains->len; i++) {
            const NftChain *chain = table->chains->pdata[i];
            const NftChain *its = nft_find_chain(other, family, chain->name);

            if (its == NULL || !nft_same_chain(chain, its)) {
                add_size(sizes, chain->name, chain->rules->len);
            }
        }
        for (guint i = 0; i < table->objects->len; i++) {
            const NftObject *set = table->objects->pdata[i];
            const NftObject *its = nft_find_object(other, family, set->name);

            if (set->prefixes != NULL
                && (its == NULL || !nft_same_prefixes(set->prefixes, its->prefixes))) {
                add_size(sizes, set->name, 1 + set->prefixes->len / FW_PREFIXES_PER_RULE);
            }
        }
    }
    g_hash_table_iter_init(&iter, sizes);
    while (g_hash_table_iter_next(&iter, &owner, &size)) {
        if (GPOINTER_TO_UINT(size) > LARGE_RULES) {
            g_hash_table_add(owners, g_strdup(owner));
        }
    }
}

GHashTable *
fw_nft_large_changes(const FwNft *nft, const FwNft *old)
{
    GHashTable *owners = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);

    add_large_owners(nft, old, owners);
    add_large_owners(old, nft, owners);
    return owners;
}

/* ------------------------------------------------------------------ copying and removing */

/* Selects chains and sets by their names. */
typedef bool (*Filter)(FwNftFamily family, const char *name, gconstpointer data);

static void
copy_rule(FwNft *to, NftChain *chain, NftRule rule)
{
    rule.match = g_string_chunk_insert(to->strings, rule.match);
    rule.action = g_string_chunk_insert(to->strings, rule.action);
    rule.origin = rule.origin != NULL ? g_string_chunk_insert(to->strings, rule.origin) : NULL;
    g_array_append_val(chain->rules, rule);
}

/* It leaves out what @to has already, and everything of the base chains. */
static void
copy_some(FwNft *to, const FwNft *from, Filter is_wanted, gconstpointer data)
{
    for (int family = 0; family < FW_NFT_FAMILIES; family++) {
        const NftTable *table = &from->tables[family];

        for (guint i = 0; i < table->chains->len; i++) {
            const NftChain *chain = table->chains->pdata[i];

            if (nft_find_chain(to, family, chain->name) != NULL
                || g_str_has_prefix(chain->name, "base.")
                || !is_wanted(family, chain->name, data)) {
                continue;
            }
            NftChain *copy = nft_add_chain(to, family, chain->name, NULL);
            for (guint k = 0; k < chain->rules->len; k++) {
                copy_rule(to, copy, g_array_index(chain->rules, NftRule, k));
            }
        }
        for (guint i = 0; i < table->objects->len; i++) {
            const NftObject *set = table->objects->pdata[i];

            if (set->prefixes == NULL || nft_find_object(to, family, set->name) != NULL
                || !is_wanted(family, set->name, data)) {
                continue;
            }
            NftObject *copy = nft_add_object(to, family, set->keyword, set->name, set->declaration);
            copy->prefixes = g_array_ref(set->prefixes);
            copy->length = set->length;
        }
    }
}

static void
remove_some(FwNft *nft, Filter is_unwanted, gconstpointer data)
{
    for (int family = 0; family < FW_NFT_FAMILIES; family++) {
        NftTable *table = &nft->tables[family];

        for (guint i = table->chains->len; i-- > 0;) {
            const char *name = ((NftChain *)table->chains->pdata[i])->name;

            if (is_unwanted(family, name, data)) {
                g_hash_table_remove(table->chain_names, name);
                g_ptr_array_remove_index(table->chains, i);
            }
        }
        for (guint i = table->objects->len; i-- > 0;) {
            const char *name = ((NftObject *)table->objects->pdata[i])->name;

            if (is_unwanted(family, name, data)) {
                g_hash_table_remove(table->object_names, name);
                g_ptr_array_remove_index(table->objects, i);
            }
        }
    }
}

static bool
has_owner(FwNftFamily family, const char *name, gconstpointer owner)
{
    g_autofree char *its = owner_of(name);

    return g_strcmp0(its, owner) == 0;
}

static bool
has_owner_in(FwNftFamily family, const char *name, gconstpointer owners)
{
    g_autofree char *its = owner_of(name);

    return its != NULL && g_hash_table_contains((GHashTable *)owners, its);
}

static bool
is_in(FwNftFamily family, const char *name, gconstpointer part)
{
    return nft_find_chain(part, family, name) != NULL
           || nft_find_object(part, family, name) != NULL;
}

FwNft *
fw_nft_part(const FwNft *nft, const char *owner)
{
    FwNft *part = fw_nft_new(&(FwRuleset){ 0 }, NULL);

    part->enabled = true;
    copy_some(part, nft, has_owner, owner);
    return part;
}

void
fw_nft_exchange(FwNft *nft, const FwNft *before, const FwNft *after)
{
    remove_some(nft, is_in, before);
    copy_some(nft, after, is_in, after);
}

/* ------------------------------------------------------------------ holding back */

/* The built-in steps at the beginning of @chain, such as those for established connections and
 * cluster traffic, and then a drop. */
static void
add_placeholder(FwNft *to, FwNftFamily family, const NftChain *chain)
{
    NftChain *placeholder = nft_add_chain(to, family, chain->name, NULL);

    for (guint i = 0; i < chain->rules->len; i++) {
        NftRule rule = g_array_index(chain->rules, NftRule, i);

        if (rule.origin == NULL || !g_str_has_prefix(rule.origin, "builtin:")
            || strchr(rule.match, '@') != NULL
            || (g_str_has_prefix(rule.action, "jump ")
                && !g_str_has_prefix(rule.action, "jump builtin."))) {
            break;
        }
        copy_rule(to, placeholder, rule);
    }
    nft_add_rule(to, placeholder, "drop");
}

/* For the chains of @owners that the maps of @nft lead to. */
static void
add_placeholders(FwNft *to, const FwNft *nft, FwNftFamily family, GHashTable *owners)
{
    const GPtrArray *objects = nft->tables[family].objects;

    for (guint i = 0; i < objects->len; i++) {
        GHashTable *entries = ((const NftObject *)objects->pdata[i])->entries;
        g_autofree const char **values = entries != NULL ? q_sorted_values(entries) : NULL;

        for (const char **value = values; value != NULL && *value != NULL; value++) {
            const char *name = g_str_has_prefix(*value, "goto ") ? *value + strlen("goto ") : "";

            if (has_owner_in(family, name, owners) && nft_find_chain(to, family, name) == NULL) {
                add_placeholder(to, family, nft_find_chain(nft, family, name));
            }
        }
    }
}

void
fw_nft_hold_back(FwNft *nft, const FwNft *old, GHashTable *owners)
{
    if (g_hash_table_size(owners) == 0) {
        return;
    }
    g_autoptr(FwNft) placeholders = fw_nft_new(&(FwRuleset){ 0 }, NULL);

    for (int family = 0; family < FW_NFT_FAMILIES; family++) {
        add_placeholders(placeholders, nft, family, owners);
    }
    remove_some(nft, has_owner_in, owners);
    copy_some(nft, old, has_owner_in, owners);
    copy_some(nft, old, has_owner, NULL);
    copy_some(nft, placeholders, is_in, placeholders);
}
