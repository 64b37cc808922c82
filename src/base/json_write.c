#include "base/json_write.h"

void
q_json_write_string(GString *out, const char *text)
{
    g_string_append_c(out, '"');
    for (const char *p = text; *p != '\0'; p++) {
        if (*p == '"' || *p == '\\') {
            g_string_append_c(out, '\\');
            g_string_append_c(out, *p);
        } else if ((unsigned char)*p < 0x20) {
            g_string_append_printf(out, "\\u%04x", (unsigned char)*p);
        } else {
            g_string_append_c(out, *p);
        }
    }
    g_string_append_c(out, '"');
}

JsonObject *
q_json_object_copy(JsonObject *object)
{
    JsonObject *copy = json_object_new();
    g_autoptr(GList) names = json_object_get_members(object);

    for (GList *item = names; item != NULL; item = item->next) {
        json_object_set_member(copy, item->data, json_object_dup_member(object, item->data));
    }
    return copy;
}

void
q_json_set_nonzero(JsonObject *object, const char *name, int64_t value)
{
    if (value != 0) {
        json_object_set_int_member(object, name, value);
    }
}

void
q_json_set_flag(JsonObject *object, const char *name, bool value)
{
    if (value) {
        json_object_set_boolean_member(object, name, TRUE);
    }
}

void
q_json_copy_member(JsonObject *, const char *name, JsonNode *value, gpointer into)
{
    json_object_set_member(into, name, json_node_copy(value));
}
