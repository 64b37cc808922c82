#include "base/json_fields.h"
#include <string.h>
#include "base/json_write.h"

static int
read_word(const QJsonField *field, JsonObject *object)
{
    const char *word = q_json_string(object, field->name, field->words[0]);
    int index = 0;

    while (field->words[index] != NULL && strcmp(field->words[index], word) != 0) {
        index++;
    }
    return index;
}

static QTristate
read_tristate(JsonObject *object, const char *name)
{
    if (q_json_bool(object, name, false)) {
        return Q_YES;
    }
    return q_json_bool(object, name, true) ? Q_UNSET : Q_NO;
}

static GArray *
read_ids(JsonObject *object, const char *name)
{
    JsonArray *array = q_json_array(object, name);
    GArray *ids = array != NULL ? g_array_new(FALSE, FALSE, sizeof(uint32_t)) : NULL;

    for (guint i = 0; array != NULL && i < json_array_get_length(array); i++) {
        JsonNode *element = json_array_get_element(array, i);
        uint32_t id = JSON_NODE_HOLDS_VALUE(element) ? (uint32_t)json_node_get_int(element) : 0;

        g_array_append_val(ids, id);
    }
    return ids;
}

/* Room for a field of any type. */
typedef union {
    char *string;
    int64_t integer;
    uint32_t id;
    bool boolean;
    int index;
    GArray *ids;
    JsonObject *object;
} Value;

static void
read_value(const QJsonField *field, JsonObject *object, void *value)
{
    JsonObject *member = q_json_object(object, field->name);

    switch (field->type) {
    case Q_FIELD_STRING:
    case Q_FIELD_TEXT:
        *(char **)value =
            g_strdup(q_json_string(object, field->name, field->type == Q_FIELD_TEXT ? "" : NULL));
        break;
    case Q_FIELD_INT:
        *(int64_t *)value = q_json_int(object, field->name, field->absent);
        break;
    case Q_FIELD_ID:
        *(uint32_t *)value = (uint32_t)q_json_int(object, field->name, 0);
        break;
    case Q_FIELD_BOOL:
        *(bool *)value = q_json_bool(object, field->name, false);
        break;
    case Q_FIELD_TRISTATE:
        *(QTristate *)value = read_tristate(object, field->name);
        break;
    case Q_FIELD_ENUM:
        *(int *)value = read_word(field, object);
        break;
    case Q_FIELD_IDS:
        *(GArray **)value = read_ids(object, field->name);
        break;
    case Q_FIELD_OBJECT:
        *(JsonObject **)value = member != NULL ? json_object_ref(member) : NULL;
        break;
    }
}

static void
clear_value(const QJsonField *field, void *value)
{
    if (field->type == Q_FIELD_STRING || field->type == Q_FIELD_TEXT) {
        g_clear_pointer((char **)value, g_free);
    } else if (field->type == Q_FIELD_IDS) {
        g_clear_pointer((GArray **)value, g_array_unref);
    } else if (field->type == Q_FIELD_OBJECT) {
        g_clear_pointer((JsonObject **)value, json_object_unref);
    }
}

static JsonNode *
int_node(const QJsonField *field, int64_t value)
{
    return value != field->absent || field->is_required ? q_json_node_int(value) : NULL;
}

static JsonNode *
ids_node(const GArray *ids)
{
    JsonArray *array = json_array_new();

    for (guint i = 0; i < ids->len; i++) {
        json_array_add_int_element(array, g_array_index(ids, uint32_t, i));
    }
    return q_json_node_array(array);
}

static JsonNode *
word_node(const char *word)
{
    return word != NULL && *word != '\0' ? q_json_node_string(word) : NULL;
}

/* Returns: (transfer full): NULL for an absent member */
static JsonNode *
value_node(const QJsonField *field, const void *value)
{
    switch (field->type) {
    case Q_FIELD_STRING:
        return *(char *const *)value != NULL ? q_json_node_string(*(char *const *)value) : NULL;
    case Q_FIELD_TEXT:
        return word_node(*(char *const *)value);
    case Q_FIELD_INT:
        return int_node(field, *(const int64_t *)value);
    case Q_FIELD_ID:
        return int_node(field, *(const uint32_t *)value);
    case Q_FIELD_BOOL:
        return int_node(field, *(const bool *)value);
    case Q_FIELD_TRISTATE:
        return *(const QTristate *)value != Q_UNSET
                   ? q_json_node_int(*(const QTristate *)value == Q_YES)
                   : NULL;
    case Q_FIELD_ENUM:
        return word_node(field->words[*(const int *)value]);
    case Q_FIELD_IDS:
        return *(GArray *const *)value != NULL ? ids_node(*(GArray *const *)value) : NULL;
    case Q_FIELD_OBJECT:
        return *(JsonObject *const *)value != NULL
                   ? q_json_node_object(json_object_ref(*(JsonObject *const *)value))
                   : NULL;
    }
    g_assert_not_reached();
}

static bool
is_unchanged(const QJsonField *field, JsonObject *stored, const void *value, JsonNode *node)
{
    Value old;

    if (field->type == Q_FIELD_ENUM) {
        return read_word(field, stored) == *(const int *)value;
    }
    read_value(field, stored, &old);
    g_autoptr(JsonNode) old_node = value_node(field, &old);
    clear_value(field, &old);
    return old_node == NULL || node == NULL ? old_node == node : json_node_equal(old_node, node);
}

void
q_json_fields_read(const QJsonField *fields, JsonObject *object, void *record)
{
    g_autoptr(JsonObject) source = object != NULL ? json_object_ref(object) : json_object_new();

    for (const QJsonField *field = fields; field->name != NULL; field++) {
        read_value(field, source, (char *)record + field->offset);
    }
}

JsonObject *
q_json_fields_write(const QJsonField *fields, const void *record, JsonObject *stored)
{
    JsonObject *object = stored != NULL ? q_json_object_copy(stored) : json_object_new();

    for (const QJsonField *field = fields; field->name != NULL; field++) {
        const void *value = (const char *)record + field->offset;
        g_autoptr(JsonNode) node = value_node(field, value);

        if ((stored != NULL || !field->is_required) && is_unchanged(field, object, value, node)) {
            continue;
        }
        if (node != NULL) {
            json_object_set_member(object, field->name, g_steal_pointer(&node));
        } else {
            json_object_remove_member(object, field->name);
        }
    }
    return object;
}

void
q_json_fields_clear(const QJsonField *fields, void *record)
{
    for (const QJsonField *field = fields; field->name != NULL; field++) {
        clear_value(field, (char *)record + field->offset);
    }
}

GPtrArray *
q_json_objects(JsonObject *holder, const char *name)
{
    JsonArray *rows = holder != NULL ? q_json_array(holder, name) : NULL;
    GPtrArray *objects = g_ptr_array_new();

    for (guint i = 0; rows != NULL && i < json_array_get_length(rows); i++) {
        if (JSON_NODE_HOLDS_OBJECT(json_array_get_element(rows, i))) {
            g_ptr_array_add(objects, json_array_get_object_element(rows, i));
        }
    }
    return objects;
}
