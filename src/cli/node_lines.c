#include "cli/node_lines.h"
#include <string.h>

/* What rows must have in common to be merged; NULL keeps @row separate. */
typedef char *(*GroupKey)(JsonObject *row);

static const char *
node_of(JsonObject *row)
{
    return q_json_string(row, "node", "");
}

/* Returns arrays of borrowed rows, in order of their first row. @key_of: NULL merges nothing */
static GPtrArray *
group_rows(JsonArray *rows, GroupKey key_of)
{
    GPtrArray *groups = g_ptr_array_new_with_free_func((GDestroyNotify)g_ptr_array_unref);
    g_autoptr(GHashTable) by_key = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);

    for (guint i = 0; i < json_array_get_length(rows); i++) {
        JsonObject *row = json_array_get_object_element(rows, i);
        char *key = key_of != NULL && *node_of(row) != '\0' ? key_of(row) : NULL;
        GPtrArray *group = key != NULL ? g_hash_table_lookup(by_key, key) : NULL;

        if (group == NULL) {
            group = g_ptr_array_new();
            g_ptr_array_add(groups, group);
        }
        if (key != NULL) {
            g_hash_table_insert(by_key, key, group);
        }
        g_ptr_array_add(group, row);
    }
    return groups;
}

static void
append_nodes(GString *text, const GPtrArray *group)
{
    for (guint i = 0; i < group->len; i++) {
        g_string_append_printf(text, "%s%s", i > 0 ? ", " : "", node_of(group->pdata[i]));
    }
}

/* The rest of a status that starts with its node's name, or NULL. */
static const char *
after_node(JsonObject *row)
{
    const char *status = q_json_string(row, "status", "");
    const char *rest = g_str_has_prefix(status, node_of(row)) ? status + strlen(node_of(row)) : "";

    return *rest == ' ' || g_str_has_prefix(rest, ": ") ? rest : NULL;
}

static char *
status_key(JsonObject *row)
{
    const char *type = q_json_string(row, "type", "");
    const char *rest = after_node(row);

    if (rest == NULL) {
        return NULL;
    }
    char *key = g_strconcat(type, rest, NULL);
    if (g_regex_match_simple("^lrm \\([a-z ]+, watchdog \\w+, ", key, 0, 0)) {
        *strrchr(key, ',') = '\0'; /* drops the timestamp */
    }
    return key;
}

static JsonObject *
oldest_row(const GPtrArray *group)
{
    JsonObject *oldest = group->pdata[0];

    for (guint i = 1; i < group->len; i++) {
        if (q_json_int(group->pdata[i], "timestamp", 0) < q_json_int(oldest, "timestamp", 0)) {
            oldest = group->pdata[i];
        }
    }
    return oldest;
}

char *
cli_ha_status_text(JsonArray *rows, bool grouped)
{
    static const char *const detail_types[] = { "times", "watchdog", "outage", "warning", NULL };
    g_autoptr(GPtrArray) groups = group_rows(rows, grouped ? status_key : NULL);
    g_autoptr(GString) details = g_string_new(NULL);
    GString *state = g_string_new(NULL);

    for (guint i = 0; i < groups->len; i++) {
        const GPtrArray *group = groups->pdata[i];
        JsonObject *row = oldest_row(group);
        const char *type = q_json_string(row, "type", "");
        GString *text = grouped && g_strv_contains(detail_types, type) ? details : state;

        g_string_append_printf(text, "%s ", type);
        if (group->len > 1) {
            append_nodes(text, group);
        }
        g_string_append(text, group->len > 1 ? after_node(row) : q_json_string(row, "status", ""));
        g_string_append_c(text, '\n');
    }
    return g_string_free(g_string_append(state, details->str), FALSE);
}
