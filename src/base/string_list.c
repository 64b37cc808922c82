#include "base/string_list.h"

GPtrArray *
q_strings_copy(const GPtrArray *strings)
{
    GPtrArray *copy = g_ptr_array_new_full(strings->len, g_free);

    for (guint i = 0; i < strings->len; i++) {
        g_ptr_array_add(copy, g_strdup(strings->pdata[i]));
    }
    return copy;
}

bool
q_strings_contain(const GPtrArray *strings, const char *string)
{
    return strings != nullptr
           && g_ptr_array_find_with_equal_func((GPtrArray *)strings, string, g_str_equal, nullptr);
}

void
q_string_replace(char **string, const char *value)
{
    char *copy = g_strdup(value);

    g_free(*string);
    *string = copy;
}

GHashTable *
q_string_set_new(void)
{
    return g_hash_table_new_full(g_str_hash, g_str_equal, g_free, nullptr);
}

GHashTable *
q_string_table_new(void)
{
    return g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
}

bool
q_string_tables_equal(GHashTable *a, GHashTable *b)
{
    GHashTableIter iter;
    gpointer key, value;

    if (a == NULL || b == NULL || g_hash_table_size(a) != g_hash_table_size(b)) {
        return a == b;
    }
    g_hash_table_iter_init(&iter, a);
    while (g_hash_table_iter_next(&iter, &key, &value)) {
        if (g_strcmp0(value, g_hash_table_lookup(b, key)) != 0) {
            return false;
        }
    }
    return true;
}
