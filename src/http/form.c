#include "http/form.h"
#include <string.h>
#include "api/audit.h"

enum { KEYS_MAX = 1000 };

static char *
decode(const char *text, size_t length)
{
    g_autofree char *raw = g_strndup(text, length);

    g_strdelimit(raw, "+", ' ');
    char *plain = g_uri_unescape_string(raw, NULL); /* NULL for a bad escape or an escaped NUL */
    if (plain != NULL && !g_utf8_validate(plain, -1, NULL)) {
        g_clear_pointer(&plain, g_free);
    }
    return plain;
}

/* (transfer full): the value; of one with NULs in it its parts. NULL: malformed */
static JsonNode *
decode_value(const char *text, size_t length)
{
    g_autofree char *raw = g_strndup(text, length);
    g_auto(GStrv) parts = g_strsplit(raw, "%00", -1);
    g_autoptr(JsonArray) list = json_array_new();

    for (char **part = parts; *part != NULL; part++) {
        g_autofree char *plain = decode(*part, strlen(*part));
        if (plain == NULL) {
            return NULL;
        }
        json_array_add_string_element(list, plain);
    }
    return json_array_get_length(list) > 1
               ? q_json_node_array(g_steal_pointer(&list))
               : q_json_node_string(parts[0] != NULL ? json_array_get_string_element(list, 0) : "");
}

/* @value (transfer full) */
static void
put(JsonObject *into, GHashTable *own, const char *key, JsonNode *value)
{
    g_autoptr(JsonNode) node = value;
    JsonNode *before = json_object_get_member(into, key);

    if (strcmp(key, "_dc") == 0 || (before != NULL && !g_hash_table_contains(own, key))) {
        return;
    }
    g_hash_table_add(own, g_strdup(key));
    if (before == NULL && !JSON_NODE_HOLDS_ARRAY(node)) {
        json_object_set_member(into, key, g_steal_pointer(&node));
        return;
    }
    JsonArray *list = before != NULL && JSON_NODE_HOLDS_ARRAY(before)
                          ? json_array_ref(json_node_get_array(before))
                          : json_array_new();
    if (before != NULL && !JSON_NODE_HOLDS_ARRAY(before)) {
        json_array_add_element(list, json_node_copy(before));
    }
    json_array_add_element(list, g_steal_pointer(&node));
    json_object_set_array_member(into, key, list);
}

bool
http_form_decode(const char *text, JsonObject *into, GError **error)
{
    g_autoptr(GHashTable) own = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    int count = 0;

    while (*text != '\0') {
        size_t length = strcspn(text, "&;");
        size_t key_length = strcspn(text, "=&;");
        size_t skip = key_length < length ? key_length + 1 : length;
        g_autofree char *key = decode(text, key_length);
        g_autoptr(JsonNode) value = decode_value(text + skip, length - skip);

        if (key == NULL || value == NULL) {
            return q_set_error(error, Q_ERROR_INVALID, "bad request: parameters are malformed");
        }
        if (++count > KEYS_MAX) {
            return q_set_error(error, Q_ERROR_INVALID, "bad request: more than %d parameters",
                               KEYS_MAX);
        }
        if (*key != '\0') {
            put(into, own, key, g_steal_pointer(&value));
        }
        text += length + (text[length] != '\0');
    }
    return true;
}

/* (transfer full): escaped */
static char *
encode_value(JsonNode *value)
{
    g_autofree char *text = NULL;

    if (JSON_NODE_HOLDS_VALUE(value) && json_node_get_value_type(value) == G_TYPE_STRING) {
        text = json_node_dup_string(value);
    } else if (JSON_NODE_HOLDS_VALUE(value) && json_node_get_value_type(value) == G_TYPE_BOOLEAN) {
        text = g_strdup(json_node_get_boolean(value) ? "1" : "0");
    } else {
        text = q_json_text(value, Q_JSON_COMPACT);
    }
    return g_uri_escape_string(text, NULL, FALSE);
}

static void
encode_one(GString *out, const char *key, JsonNode *value)
{
    g_autofree char *name = g_uri_escape_string(key, NULL, FALSE);
    JsonArray *parts = q_json_rows(value);

    if (JSON_NODE_HOLDS_NULL(value)) {
        return;
    }
    g_string_append_printf(out, "%s%s=", out->len > 0 ? "&" : "", name);
    for (guint i = 0; i < (parts != NULL ? json_array_get_length(parts) : 1); i++) {
        g_autofree char *text =
            encode_value(parts != NULL ? json_array_get_element(parts, i) : value);
        g_string_append_printf(out, "%s%s", i > 0 ? "%00" : "", text);
    }
}

char *
http_form_encode(JsonObject *parameters)
{
    GString *out = g_string_new(NULL);
    GList *names = g_list_sort(json_object_get_members(parameters), (GCompareFunc)strcmp);

    for (GList *item = names; item != NULL; item = item->next) {
        JsonNode *value = json_object_get_member(parameters, item->data);
        if (!JSON_NODE_HOLDS_ARRAY(value)) {
            encode_one(out, item->data, value);
            continue;
        }
        JsonArray *list = json_node_get_array(value);
        for (guint i = 0; i < json_array_get_length(list); i++) {
            encode_one(out, item->data, json_array_get_element(list, i));
        }
    }
    g_list_free(names);
    return g_string_free(out, FALSE);
}

/* json-glib would end a text at its NUL: "net0\\u0000,net1" must not mean net0. */
static bool
has_nul(const char *text, size_t length)
{
    static const char nul[] = "u0000";

    for (size_t i = 0; i + sizeof nul <= length; i++) {
        if (text[i] == '\\') {
            i++;
            if (strncmp(text + i, nul, strlen(nul)) == 0) {
                return true;
            }
        }
    }
    return false;
}

bool
http_json_decode(const char *text, size_t length, JsonObject *into, GError **error)
{
    if (has_nul(text, length)) {
        return q_set_error(error, Q_ERROR_INVALID, "bad request: a value contains NUL");
    }
    /* What Go makes of a structure that is not there: no parameters. */
    if (length == strlen("null") && memcmp(text, "null", length) == 0) {
        return true;
    }
    g_autoptr(JsonNode) body = q_json_parse_limited(text, (gssize)length, KEYS_MAX, error);
    if (body == NULL) {
        return q_prefix_error(error, "bad request: ");
    }
    if (!JSON_NODE_HOLDS_OBJECT(body)) {
        return q_set_error(error, Q_ERROR_INVALID, "bad request: not a JSON object");
    }
    JsonObject *object = json_node_get_object(body);
    g_autoptr(GList) names = json_object_get_members(object);
    for (GList *item = names; item != NULL; item = item->next) {
        if (!json_object_has_member(into, item->data) && strcmp(item->data, "_dc") != 0) {
            json_object_set_member(into, item->data, json_object_dup_member(object, item->data));
        }
    }
    return true;
}

char *
http_form_masked(const char *query, bool all)
{
    GString *out = g_string_new(NULL);

    while (*query != '\0') {
        size_t length = strcspn(query, "&;"), key_length = strcspn(query, "=&;");
        g_autofree char *key = decode(query, key_length);
        /* Who writes a key in a way of its own has something to hide. */
        bool masked = all || key == NULL || api_name_is_secret(key) || strcmp(key, "url") == 0;
        g_string_append_len(out, query, (gssize)(masked ? key_length : length));
        g_string_append(out, masked && key_length < length ? "=*" : "");
        query += length;
        if (*query != '\0') {
            g_string_append_c(out, *query++);
        }
    }
    return g_string_free(out, FALSE);
}
