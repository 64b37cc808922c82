#include "base/json_fields.h"
#include <string.h>
#include "base/json_write.h"
#include "base/string_list.h"

static int
read_word(const QJsonField *field, JsonObject *object)
{
    const char *word = q_json_string(object, field->name, field->words[field->absent]);
    int index = 0;

    while (field->words[index] != NULL && g_strcmp0(field->words[index], word) != 0) {
        index++;
    }
    return field->is_closed && field->words[index] == NULL ? (int)field->absent : index;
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

static void
read_int(const QJsonField *field, JsonObject *object, void *value)
{
    int64_t number = q_json_int(object, field->name, field->absent);

    number = field->max != 0 ? CLAMP(number, 0, field->max) : number;
    if (field->size == sizeof(int)) {
        *(int *)value = (int)number;
    } else {
        g_assert(field->size == sizeof number);
        *(int64_t *)value = number;
    }
}

int64_t
q_json_field_int(const QJsonField *field, const void *value)
{
    return field->size == sizeof(int) ? *(const int *)value : *(const int64_t *)value;
}

static char **
read_strv(JsonArray *array)
{
    char **strings = array != NULL ? g_new0(char *, json_array_get_length(array) + 1) : NULL;

    for (guint i = 0; array != NULL && i < json_array_get_length(array); i++) {
        strings[i] = g_strdup(q_json_string_at(array, i));
    }
    return strings;
}

static void *
read_record(const QJsonField *field, JsonObject *object)
{
    void *record =
        field->is_shared ? g_rc_box_alloc0(field->record_size) : g_malloc0(field->record_size);

    q_json_fields_read(field->fields, object, record);
    return record;
}

static GPtrArray *
read_records(const QJsonField *field, JsonObject *object)
{
    GPtrArray *records = q_json_objects(object, field->name);

    for (guint i = 0; i < records->len; i++) {
        records->pdata[i] = read_record(field, records->pdata[i]);
    }
    g_ptr_array_set_free_func(records, field->free);
    return records;
}

/* Room for a field of any type. */
typedef union {
    void *pointer;
    int64_t integers[4];
} Value;

static void
read_value(const QJsonField *field, JsonObject *object, void *value)
{
    JsonNode *member = json_object_get_member(object, field->name);
    JsonObject *nested =
        member != NULL && JSON_NODE_HOLDS_OBJECT(member) ? json_node_get_object(member) : NULL;

    switch (field->type) {
    case Q_FIELD_STRING:
    case Q_FIELD_TEXT:
        *(char **)value = g_strdup(
            q_json_string(object, field->name, field->type == Q_FIELD_TEXT ? "" : field->fallback));
        break;
    case Q_FIELD_INT:
        read_int(field, object, value);
        break;
    case Q_FIELD_NUMBER:
        *(double *)value =
            member != NULL && JSON_NODE_HOLDS_VALUE(member) ? json_node_get_double(member) : 0;
        break;
    case Q_FIELD_ID:
        *(uint32_t *)value = (uint32_t)q_json_int(object, field->name, 0);
        break;
    case Q_FIELD_BOOL:
    case Q_FIELD_FLAG:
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
    case Q_FIELD_CODED:
        g_assert(field->size <= sizeof(Value));
        field->coding->parse(q_json_string(object, field->name, ""), memset(value, 0, field->size));
        break;
    case Q_FIELD_STRV:
        *(char ***)value = read_strv(q_json_array(object, field->name));
        break;
    case Q_FIELD_STRINGS:
        *(GPtrArray **)value = q_json_strings_of(q_json_array(object, field->name));
        break;
    case Q_FIELD_OBJECT:
        *(JsonObject **)value = nested != NULL ? json_object_ref(nested) : NULL;
        break;
    case Q_FIELD_TABLE:
        *(JsonObject **)value = nested != NULL ? q_json_object_copy(nested) : json_object_new();
        break;
    case Q_FIELD_RECORD:
        *(void **)value = nested != NULL ? read_record(field, nested) : NULL;
        break;
    case Q_FIELD_RECORDS:
        *(GPtrArray **)value = read_records(field, object);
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
    } else if (field->type == Q_FIELD_STRV) {
        g_clear_pointer((char ***)value, g_strfreev);
    } else if (field->type == Q_FIELD_STRINGS || field->type == Q_FIELD_RECORDS) {
        g_clear_pointer((GPtrArray **)value, g_ptr_array_unref);
    } else if (field->type == Q_FIELD_OBJECT || field->type == Q_FIELD_TABLE) {
        g_clear_pointer((JsonObject **)value, json_object_unref);
    } else if (field->type == Q_FIELD_RECORD) {
        g_clear_pointer((void **)value, field->free);
    }
}

/* Returns: @pointer itself for a type whose value is not a pointer */
static void *
copy_pointer(const QJsonField *field, void *pointer)
{
    switch (field->type) {
    case Q_FIELD_STRING:
    case Q_FIELD_TEXT:
        return g_strdup(pointer);
    case Q_FIELD_IDS:
        return g_array_copy(pointer);
    case Q_FIELD_STRV:
        return g_strdupv(pointer);
    case Q_FIELD_STRINGS:
        return q_strings_copy(pointer);
    case Q_FIELD_OBJECT:
        return json_object_ref(pointer);
    case Q_FIELD_TABLE:
        return q_json_object_copy(pointer);
    default:
        g_assert(field->fields == NULL);
        return pointer;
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

static JsonNode *
coded_node(const QJsonField *field, const void *value)
{
    bool is_absent = memcmp(value, &(Value){}, field->size) == 0;
    g_autofree char *text = !is_absent || field->is_required ? field->coding->format(value) : NULL;

    return word_node(text);
}

/* Returns: (transfer full): NULL for an absent member */
static JsonNode *
value_node(const QJsonField *field, const void *value)
{
    switch (field->type) {
    case Q_FIELD_STRING:
        return *(char *const *)value != NULL ? q_json_node_string(*(char *const *)value) : NULL;
    case Q_FIELD_TEXT:
        return field->is_required ? q_json_node_string(*(char *const *)value ?: "")
                                  : word_node(*(char *const *)value);
    case Q_FIELD_INT:
        return int_node(field, q_json_field_int(field, value));
    case Q_FIELD_NUMBER:
        return *(const double *)value != 0 || field->is_required
                   ? json_node_init_double(json_node_alloc(), *(const double *)value)
                   : NULL;
    case Q_FIELD_FLAG:
        return *(const bool *)value || field->is_required
                   ? json_node_init_boolean(json_node_alloc(), *(const bool *)value)
                   : NULL;
    case Q_FIELD_CODED:
        return coded_node(field, value);
    case Q_FIELD_STRV:
        return *(char **const *)value != NULL
                   ? q_json_node_array(q_json_strv(*(char **const *)value))
                   : NULL;
    case Q_FIELD_STRINGS:
        return q_json_node_array(q_json_strings(*(GPtrArray *const *)value));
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
    case Q_FIELD_TABLE:
        return field->is_required || json_object_get_size(*(JsonObject *const *)value) > 0
                   ? q_json_node_object(json_object_ref(*(JsonObject *const *)value))
                   : NULL;
    case Q_FIELD_RECORD:
        return *(void *const *)value != NULL
                   ? q_json_node_object(q_json_fields_write(field->fields, *(void *const *)value))
                   : NULL;
    case Q_FIELD_RECORDS:
        return q_json_node_array(q_json_fields_rows(field->fields, *(GPtrArray *const *)value));
    }
    g_assert_not_reached();
}

static bool
is_unchanged(const QJsonField *field, JsonObject *stored, const void *value, JsonNode *node)
{
    Value old;

    if (field->type == Q_FIELD_ENUM || field->type == Q_FIELD_RECORDS) {
        return field->type == Q_FIELD_ENUM && read_word(field, stored) == *(const int *)value;
    }
    read_value(field, stored, &old);
    g_autoptr(JsonNode) old_node = value_node(field, &old);
    clear_value(field, &old);
    return old_node == NULL || node == NULL ? old_node == node : json_node_equal(old_node, node);
}

static bool
keeps_stored(const QJsonField *fields)
{
    return *fields->name == '\0';
}

void
q_json_fields_read(const QJsonField *fields, JsonObject *object, void *record)
{
    g_autoptr(JsonObject) source = object != NULL ? json_object_ref(object) : json_object_new();

    if (keeps_stored(fields)) {
        G_STRUCT_MEMBER(JsonObject *, record, fields->offset) =
            object != NULL ? json_object_ref(object) : NULL;
    }
    for (const QJsonField *field = fields + keeps_stored(fields); field->name != NULL; field++) {
        read_value(field, source, (char *)record + field->offset);
    }
}

JsonObject *
q_json_fields_write(const QJsonField *fields, const void *record)
{
    JsonObject *stored =
        keeps_stored(fields) ? G_STRUCT_MEMBER(JsonObject *, record, fields->offset) : NULL;
    JsonObject *object = stored != NULL ? q_json_object_copy(stored) : json_object_new();

    for (const QJsonField *field = fields + keeps_stored(fields); field->name != NULL; field++) {
        const void *value = (const char *)record + field->offset;
        g_autoptr(JsonNode) node = value_node(field, value);
        bool omits_word = field->type == Q_FIELD_ENUM && !field->is_required;

        if ((stored != NULL || omits_word) && is_unchanged(field, object, value, node)) {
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

char *
q_json_fields_text(const QJsonField *fields, const void *record)
{
    g_autoptr(JsonObject) object = q_json_fields_write(fields, record);

    return q_json_object_text(object, Q_JSON_COMPACT);
}

JsonArray *
q_json_fields_rows(const QJsonField *fields, const GPtrArray *records)
{
    JsonArray *rows = json_array_new();

    for (guint i = 0; i < records->len; i++) {
        json_array_add_object_element(rows, q_json_fields_write(fields, records->pdata[i]));
    }
    return rows;
}

void
q_json_fields_clear(const QJsonField *fields, void *record)
{
    for (const QJsonField *field = fields; field->name != NULL; field++) {
        clear_value(field, (char *)record + field->offset);
    }
}

void
q_json_fields_free(const QJsonField *fields, void *record)
{
    if (record != NULL) {
        q_json_fields_clear(fields, record);
        g_free(record);
    }
}

void *
q_json_fields_new(const QJsonField *fields, JsonObject *object, size_t size)
{
    void *record = g_malloc0(size);

    q_json_fields_read(fields, object, record);
    return record;
}

void *
q_json_fields_parse(const QJsonField *fields, const char *text, size_t size)
{
    g_autoptr(JsonObject) object = text != NULL ? q_json_parse_object(text, -1, NULL) : NULL;

    return object != NULL ? q_json_fields_new(fields, object, size) : NULL;
}

void
q_json_fields_copy(const QJsonField *fields, const void *from, void *to)
{
    for (const QJsonField *field = fields; field->name != NULL; field++) {
        void **value =
            memcpy((char *)to + field->offset, (const char *)from + field->offset, field->size);

        if (field->size == sizeof *value && *value != NULL) {
            *value = copy_pointer(field, *value);
        }
    }
}

void *
q_json_fields_dup(const QJsonField *fields, const void *record, size_t size)
{
    void *copy = g_memdup2(record, size);

    if (copy != NULL) {
        q_json_fields_copy(fields, record, copy);
    }
    return copy;
}

GPtrArray *
q_json_strings_of(JsonArray *array)
{
    GPtrArray *strings = g_ptr_array_new_with_free_func(g_free);

    for (guint i = 0; array != NULL && i < json_array_get_length(array); i++) {
        g_ptr_array_add(strings, g_strdup(q_json_string_at(array, i)));
    }
    return strings;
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

JsonObject *
q_json_object_at(JsonArray *array, guint index)
{
    JsonNode *node = array != NULL && index < json_array_get_length(array)
                         ? json_array_get_element(array, index)
                         : NULL;

    return node != NULL && JSON_NODE_HOLDS_OBJECT(node) ? json_node_get_object(node) : NULL;
}

JsonObject *
q_json_parse_or_empty(const char *text)
{
    JsonObject *object = text != NULL ? q_json_parse_object(text, -1, NULL) : NULL;

    return object != NULL ? object : json_object_new();
}
