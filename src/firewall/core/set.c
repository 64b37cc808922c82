#include "firewall/core/set.h"
#include <string.h>

struct FwSetCache {
    GBytes *more;        /* the further entries that the results were made with */
    GArray *prefixes[2]; /* IPv4, IPv6 */
};

FwSetCache *
fw_set_cache_new(void)
{
    return g_new0(FwSetCache, 1);
}

static void
cache_clear(FwSetCache *cache)
{
    g_clear_pointer(&cache->more, g_bytes_unref);
    g_clear_pointer(&cache->prefixes[0], g_array_unref);
    g_clear_pointer(&cache->prefixes[1], g_array_unref);
}

void
fw_set_cache_free(FwSetCache *cache)
{
    cache_clear(cache);
    g_free(cache);
}

GArray *
fw_set_entries_new(void)
{
    return g_array_new(FALSE, FALSE, sizeof(FwSetEntry));
}

void
fw_set_entries_add(GArray *entries, const QCidr *prefix, FwEntryKind kind)
{
    if (prefix->address.family != 0) {
        FwSetEntry entry = { q_cidr_network(prefix), kind };
        g_array_append_val(entries, entry);
    }
}

static int
compare_entries(gconstpointer a, gconstpointer b)
{
    return memcmp(a, b, sizeof(FwSetEntry));
}

/* Appends what is included of @block. The sorted entries from @first to before @end lie in it. */
static void
reduce_block(GArray *prefixes, QCidr block, bool included, const FwSetEntry *first,
             const FwSetEntry *end)
{
    for (; first < end && first->prefix.length == block.length; first++) {
        included = first->kind != FW_EXCLUDE;
    }
    const FwSetEntry *differing = first;
    while (differing < end && (differing->kind != FW_EXCLUDE) == included) {
        differing++;
    }
    if (differing == end) {
        if (included) {
            g_array_append_val(prefixes, block);
        }
        return;
    }
    if (!included && end - first == 1) {
        g_array_append_val(prefixes, first->prefix);
        return;
    }
    int byte = block.length / 8, bit = 0x80 >> (block.length % 8);
    const FwSetEntry *upper = first;
    while (upper < end && (upper->prefix.address.bytes[byte] & bit) == 0) {
        upper++;
    }
    block.length++;
    reduce_block(prefixes, block, included, first, upper);
    block.address.bytes[byte] |= bit;
    reduce_block(prefixes, block, included, upper, end);
}

static GArray *
reduce(const FwSection *section, const GArray *more, uint8_t family)
{
    g_autoptr(GArray) entries = fw_set_entries_new();
    GArray *prefixes = fw_prefixes_new();

    for (guint i = 0; section != NULL && i < section->items->len; i++) {
        const FwItem *item = fw_section_item(section, i);
        if (item->error == NULL && item->prefix.address.family == family) {
            fw_set_entries_add(entries, &item->prefix, item->negated ? FW_EXCLUDE : FW_INCLUDE);
        }
    }
    for (guint i = 0; i < more->len; i++) {
        if (g_array_index(more, FwSetEntry, i).prefix.address.family == family) {
            g_array_append_val(entries, g_array_index(more, FwSetEntry, i));
        }
    }
    g_array_sort(entries, compare_entries);

    /* After sorting, the entries inside an outermost prefix follow it directly. */
    const FwSetEntry *sorted = (const FwSetEntry *)entries->data;
    for (guint first = 0, end = 0; first < entries->len; first = end) {
        while (end < entries->len
               && q_cidr_contains(&sorted[first].prefix, &sorted[end].prefix.address)) {
            end++;
        }
        reduce_block(prefixes, sorted[first].prefix, false, sorted + first, sorted + end);
    }
    return prefixes;
}

GArray *
fw_set_reduce(const FwSection *section, const GArray *more, uint8_t family)
{
    if (section == NULL) {
        return reduce(NULL, more, family);
    }
    FwSetCache *cache = section->cache;
    g_autoptr(GBytes) key = g_bytes_new(more->data, more->len * sizeof(FwSetEntry));

    if (cache->more == NULL || !g_bytes_equal(cache->more, key)) {
        cache_clear(cache);
        cache->more = g_steal_pointer(&key);
    }
    if (cache->prefixes[family == 6] == NULL) {
        cache->prefixes[family == 6] = reduce(section, more, family);
    }
    return g_array_ref(cache->prefixes[family == 6]);
}
