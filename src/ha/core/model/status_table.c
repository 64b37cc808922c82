#include "ha/core/model/status_table.h"
#include <string.h>
#include "ha/core/model/json_out.h"

/* Distinct JSON texts, in the order of their first use. */
typedef struct {
    GHashTable *indexes; /* text -> 1 + index */
    GString *list;       /* with commas between them */
} Dictionary;

static void
put_index(GString *row, Dictionary *dictionary, const char *text, size_t length)
{
    g_autofree char *key = g_strndup(text, length);
    guint number = GPOINTER_TO_UINT(g_hash_table_lookup(dictionary->indexes, key));

    if (number == 0) {
        number = g_hash_table_size(dictionary->indexes) + 1;
        g_string_append_printf(dictionary->list, "%s%s", number > 1 ? "," : "", key);
        g_hash_table_insert(dictionary->indexes, g_steal_pointer(&key), GUINT_TO_POINTER(number));
    }
    g_string_append_printf(row, ",%u", number - 1);
}

/* The length of the string, number or other character that @text begins with. */
static size_t
token_length(const char *text)
{
    size_t length = 1;

    if (*text != '"') {
        return MAX(strspn(text, "-0123456789"), 1);
    }
    while (text[length] != '"') {
        length += text[length] == '\\' ? 2 : 1;
    }
    return length + 1;
}

static void
put_row(GString *rows, const HaService *service, Dictionary *shapes, Dictionary *values)
{
    g_autoptr(GString) text = g_string_new(NULL), shape = g_string_new(NULL);
    g_autoptr(GString) indexes = g_string_new(NULL);
    HaService without_uid = *service;

    without_uid.uid = NULL;
    ha_put_service(text, &without_uid);
    g_autoptr(JsonObject) object = q_json_parse_object(text->str, -1, NULL);
    g_autofree char *sorted = object != NULL ? q_json_object_text(object, Q_JSON_COMPACT) : NULL;
    for (const char *at = sorted != NULL ? sorted : text->str; *at != '\0';) {
        size_t length = token_length(at);

        if (length > 1 && at[length] != ':') { /* flags stay in the shape */
            put_index(indexes, values, at, length);
            g_string_append(shape, "null");
        } else {
            g_string_append_len(shape, at, (gssize)length);
        }
        at += length;
    }
    ha_put_name(rows, service->sid);
    g_string_append_c(rows, '[');
    if (service->uid != NULL) {
        ha_put_text(rows, service->uid);
    } else {
        g_string_append(rows, "null");
    }
    put_index(rows, shapes, shape->str, shape->len);
    g_string_append_printf(rows, "%s]", indexes->str);
}

void
ha_status_put_table(GString *out, const HaService *const *services)
{
    g_autoptr(GHashTable) shape_indexes =
        g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    g_autoptr(GHashTable) value_indexes =
        g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    g_autoptr(GString) shape_list = g_string_new(NULL), value_list = g_string_new(NULL);
    g_autoptr(GString) rows = g_string_new("{");
    Dictionary shapes = { shape_indexes, shape_list }, values = { value_indexes, value_list };

    for (; *services != NULL; services++) {
        put_row(rows, *services, &shapes, &values);
    }
    ha_put_name(out, "table");
    g_string_append_printf(out, "[[%s],[%s],%s}]", shape_list->str, value_list->str, rows->str);
}

/* ------------------------------------------------------------------ reading */

static JsonNode *
element(JsonArray *array, guint index)
{
    return array != NULL && index < json_array_get_length(array)
               ? json_array_get_element(array, index)
               : NULL;
}

static JsonArray *
array_of(JsonNode *node)
{
    return node != NULL && JSON_NODE_HOLDS_ARRAY(node) ? json_node_get_array(node) : NULL;
}

/* Returns: (transfer full) (nullable): the text of the element of @list that @row names at @at */
static char *
text_at(JsonArray *list, JsonArray *row, guint at)
{
    JsonNode *index = element(row, at);
    JsonNode *node = index != NULL && json_node_get_value_type(index) == G_TYPE_INT64
                         ? element(list, (guint)CLAMP(json_node_get_int(index), -1, G_MAXINT))
                         : NULL;

    return node != NULL ? q_json_text(node, Q_JSON_COMPACT) : NULL;
}

/* q_json_text() sorts the keys as in put_row(), so the nulls have the order of the row. */
static JsonObject *
expand_row(JsonArray *row, JsonArray *shapes, JsonArray *values)
{
    g_autofree char *shape = text_at(shapes, row, 1);
    g_autoptr(GString) text = g_string_new(NULL);
    guint next = 2;

    for (const char *at = shape; at != NULL && *at != '\0';) {
        bool is_null = g_str_has_prefix(at, "null");
        size_t length = is_null ? strlen("null") : token_length(at);
        g_autofree char *value = is_null ? text_at(values, row, next++) : g_strndup(at, length);

        if (value == NULL) {
            return NULL;
        }
        g_string_append(text, value);
        at += length;
    }
    JsonObject *service = q_json_parse_object(text->str, -1, NULL);
    if (service != NULL && *q_json_string_at(row, 0) != '\0') {
        json_object_set_string_member(service, "uid", q_json_string_at(row, 0));
    }
    return service;
}

JsonObject *
ha_status_expand_table(JsonArray *table)
{
    JsonNode *rows = element(table, 2);

    if (rows == NULL || !JSON_NODE_HOLDS_OBJECT(rows)) {
        return NULL;
    }
    g_autoptr(JsonObject) services = json_object_new();
    g_autoptr(GList) sids = json_object_get_members(json_node_get_object(rows));
    for (const GList *sid = sids; sid != NULL; sid = sid->next) {
        JsonObject *service = expand_row(q_json_array(json_node_get_object(rows), sid->data),
                                         array_of(element(table, 0)), array_of(element(table, 1)));

        if (service == NULL) {
            return NULL;
        }
        json_object_set_object_member(services, sid->data, service);
    }
    return g_steal_pointer(&services);
}
