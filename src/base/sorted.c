#include "base/sorted.h"
#include <stdbool.h>
#include <string.h>

int
q_strcmp_ptr(gconstpointer a, gconstpointer b)
{
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

typedef struct {
    const char *key;
    gpointer value;
    guint64 head; /* of many: the first bytes of the key, as a number that sorts as they do */
} Entry;

static guint64
head_of(const char *key)
{
    guint64 head = 0;

    memcpy(&head, key, strnlen(key, sizeof head));
    return GUINT64_FROM_BE(head);
}

static bool
is_before(const Entry *left, const Entry *right)
{
    return left->head != right->head ? left->head < right->head : strcmp(left->key, right->key) < 0;
}

/* Much faster than qsort(), which makes a call for each comparison and each copy.
 * @spare: room for half of @count */
static void
merge_sort(Entry *entries, guint count, Entry *spare)
{
    guint half = count / 2, left = 0, right = half;

    if (count < 2)
        return;
    merge_sort(entries, half, spare);
    merge_sort(entries + half, count - half, spare);
    memcpy(spare, entries, half * sizeof *entries);
    for (Entry *to = entries; left < half; to++) {
        bool from_right = right < count && is_before(&entries[right], &spare[left]);
        *to = from_right ? entries[right++] : spare[left++];
    }
}

/* Thousands of keys lie in no cache: each is fetched once, not for each comparison. */
static void
sort_many(Entry *entries, guint count)
{
    g_autofree Entry *spare = g_new(Entry, count / 2);

    for (guint i = 0; i < count; i++)
        entries[i].head = head_of(entries[i].key);
    merge_sort(entries, count, spare);
}

/* Without calls through pointers: most tables have a few keys, and are sorted all the time. */
static void
sort_few(Entry *entries, guint count)
{
    for (guint i = 1; i < count; i++) {
        Entry entry = entries[i];
        guint at = i;
        while (at > 0 && strcmp(entries[at - 1].key, entry.key) > 0) {
            entries[at] = entries[at - 1];
            at--;
        }
        entries[at] = entry;
    }
}

enum { FEW = 24 };

/* Returns: @few, or an array of its own if there are more */
static Entry *
sorted_entries(GHashTable *table, Entry few[FEW])
{
    guint count = g_hash_table_size(table);
    Entry *entries = count <= FEW ? few : g_new(Entry, count);
    GHashTableIter iter;
    gpointer key, value;
    guint at = 0;

    g_hash_table_iter_init(&iter, table);
    while (g_hash_table_iter_next(&iter, &key, &value))
        entries[at++] = (Entry){ key, value };
    if (count <= FEW)
        sort_few(entries, count);
    else
        sort_many(entries, count);
    return entries;
}

GPtrArray *
q_sorted_keys(GHashTable *table)
{
    GPtrArray *keys = g_ptr_array_new();
    Entry few[FEW], *entries = sorted_entries(table, few);

    g_ptr_array_set_size(keys, (gint)g_hash_table_size(table));
    for (guint i = 0; i < keys->len; i++)
        keys->pdata[i] = (gpointer)entries[i].key;
    if (entries != few)
        g_free(entries);
    return keys;
}

gpointer
q_sorted_values(GHashTable *table)
{
    guint count = g_hash_table_size(table);
    gpointer *values = g_new(gpointer, count + 1);
    Entry few[FEW], *entries = sorted_entries(table, few);

    for (guint i = 0; i < count; i++)
        values[i] = entries[i].value;
    values[count] = NULL;
    if (entries != few)
        g_free(entries);
    return values;
}
