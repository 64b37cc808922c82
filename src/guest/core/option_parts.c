#include "guest/core/option_parts.h"
#include <string.h>

GPtrArray *
option_parts_split(const char *text)
{
    GPtrArray *parts = g_ptr_array_new_with_free_func(g_free);
    GString *part = g_string_new(NULL);

    for (const char *at = text; *at != '\0'; at++) {
        if (*at == ',' && at[1] != ',') {
            g_ptr_array_add(parts, g_string_free(part, FALSE));
            part = g_string_new(NULL);
        } else {
            g_string_append_c(part, *at);
            at += *at == ',';
        }
    }
    g_ptr_array_add(parts, g_string_free(part, FALSE));
    return parts;
}

char *
option_parts_join(const GPtrArray *parts)
{
    GString *text = g_string_new(NULL);

    for (guint i = 0; i < parts->len; i++) {
        g_autoptr(GString) part = g_string_new(parts->pdata[i]);

        g_string_replace(part, ",", ",,", 0);
        g_string_append_printf(text, "%s%s", i > 0 ? "," : "", part->str);
    }
    return g_string_free(text, FALSE);
}

const char *
option_parts_find(const GPtrArray *parts, const char *name, guint *index)
{
    for (guint i = 1; i < parts->len; i++) {
        const char *part = parts->pdata[i];

        if (g_str_has_prefix(part, name) && strchr("=", part[strlen(name)]) != NULL) {
            if (index != NULL) {
                *index = i;
            }
            return part[strlen(name)] == '=' ? part + strlen(name) + 1 : "on";
        }
    }
    return NULL;
}

bool
option_parts_have(const GPtrArray *parts, const char *name, const char *value)
{
    return g_strcmp0(option_parts_find(parts, name, NULL), value) == 0;
}

void
option_parts_set(GPtrArray *parts, const char *name, const char *value)
{
    char *part = value != NULL ? g_strconcat(name, "=", value, NULL) : NULL;
    guint index;

    if (option_parts_find(parts, name, &index) != NULL) {
        g_ptr_array_remove_index(parts, index);
    }
    if (part != NULL) {
        g_ptr_array_add(parts, part);
    }
}
