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
