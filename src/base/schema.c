#include "base/schema.h"
#include <string.h>
#include "base/json_write.h"

static void
put_name(const QKey *field, GString *out)
{
    g_string_append(out, out->str[out->len - 1] == '{' ? "\"" : ",\"");
    g_string_append(out, field->json);
    g_string_append(out, "\":");
}

static void
put_number(const QKey *field, int value, int standard, GString *out)
{
    if (value != standard) {
        put_name(field, out);
        g_string_append_printf(out, "%d", value);
    }
}

/* The default of a boolean or a count. That of a switch is a word, and so 0. */
static int
standard_number(const QKey *field)
{
    return field->standard != NULL ? (int)g_ascii_strtoll(field->standard, NULL, 10) : 0;
}

/* ------------------------------------------------------------------ strings */

static char *
string_parse(const QKey *field, const char *text, void *member)
{
    *(char **)member = g_strdup(text);
    return NULL;
}

static void
string_put(const QKey *field, const void *member, GString *out)
{
    const char *text = *(char *const *)member;

    if (text != NULL) {
        put_name(field, out);
        q_json_write_string(out, text);
    }
}

static void
string_get(const QKey *field, JsonObject *object, void *member)
{
    *(char **)member = g_strdup(q_json_string(object, field->json, field->standard));
}

static void
string_duplicate(void *member)
{
    *(char **)member = g_strdup(*(char **)member);
}

static void
string_clear(void *member)
{
    g_clear_pointer((char **)member, g_free);
}

const QKeyCodec q_field_string = {
    sizeof(char *),        string_parse, string_put, string_get, .duplicate = string_duplicate,
    .clear = string_clear,
};

/* ------------------------------------------------------------------ booleans and switches */

static char *
bool_parse(const QKey *field, const char *text, void *member)
{
    if (q_parse_bool(text, member)) {
        return NULL;
    }
    *(bool *)member = standard_number(field);
    return g_strdup_printf("%s '%s' is neither 0 nor 1; using %d", field->name, text,
                           standard_number(field));
}

static char *
switch_parse(const QKey *field, const char *text, void *member)
{
    bool is_known = g_strv_contains(field->values, text);

    *(bool *)member = is_known && strcmp(text, field->standard) != 0;
    return is_known ? NULL
                    : g_strdup_printf("%s '%s' is unknown; using %s", field->name, text,
                                      field->standard);
}

static void
bool_put(const QKey *field, const void *member, GString *out)
{
    put_number(field, *(const bool *)member, standard_number(field), out);
}

static void
bool_get(const QKey *field, JsonObject *object, void *member)
{
    *(bool *)member = q_json_bool(object, field->json, standard_number(field));
}

const QKeyCodec q_field_bool = { sizeof(bool), bool_parse, bool_put, bool_get };
const QKeyCodec q_field_switch = { sizeof(bool), switch_parse, bool_put, bool_get };

/* ------------------------------------------------------------------ counts */

static char *
count_parse(const QKey *field, const char *text, void *member)
{
    gint64 number;
    bool is_number = g_ascii_string_to_signed(text, 10, G_MININT64, G_MAXINT64, &number, NULL);

    *(int *)member = is_number ? (int)CLAMP(number, 0, Q_FIELD_COUNT_MAX) : standard_number(field);
    return is_number && number >= 0
               ? NULL
               : g_strdup_printf("%s '%s' is %s; using %d", field->name, text,
                                 is_number ? "negative" : "not a number", *(int *)member);
}

static void
count_put(const QKey *field, const void *member, GString *out)
{
    put_number(field, *(const int *)member, standard_number(field), out);
}

static void
count_get(const QKey *field, JsonObject *object, void *member)
{
    *(int *)member = (int)q_json_int(object, field->json, standard_number(field));
}

const QKeyCodec q_field_count = { sizeof(int), count_parse, count_put, count_get };

/* ------------------------------------------------------------------ lists */

static char *
list_parse(const QKey *field, const char *text, void *member)
{
    *(char ***)member = q_split_list(text);
    return NULL;
}

static void
list_put(const QKey *field, const void *member, GString *out)
{
    char *const *items = *(char **const *)member;

    if (items == NULL) {
        return;
    }
    put_name(field, out);
    g_string_append_c(out, '[');
    for (size_t i = 0; items[i] != NULL; i++) {
        g_string_append(out, i > 0 ? "," : "");
        q_json_write_string(out, items[i]);
    }
    g_string_append_c(out, ']');
}

static void
list_get(const QKey *field, JsonObject *object, void *member)
{
    JsonArray *array = q_json_array(object, field->json);
    guint count = array != NULL ? json_array_get_length(array) : 0;
    char **items = array != NULL ? g_new0(char *, count + 1) : NULL;

    for (guint i = 0; i < count; i++) {
        items[i] = g_strdup(q_json_string_at(array, i));
    }
    *(char ***)member = items;
}

static void
list_duplicate(void *member)
{
    *(char ***)member = g_strdupv(*(char ***)member);
}

static void
list_clear(void *member)
{
    g_clear_pointer((char ***)member, g_strfreev);
}

const QKeyCodec q_field_list = {
    sizeof(char **),     list_parse, list_put, list_get, .duplicate = list_duplicate,
    .clear = list_clear,
};

/* ------------------------------------------------------------------ sections */

void
q_schema_parse(const QKey *schema, const QSection *section, void *record, GPtrArray *warnings)
{
    g_autoptr(GPtrArray) keys = q_section_keys(section);

    for (const QKey *field = schema; field->name != NULL; field++) {
        const char *text = q_section_get(section, field->name, field->standard);
        char *warning = text != NULL && field->size > 0
                            ? field->codec->parse(field, text, (char *)record + field->offset)
                            : NULL;

        if (warning != NULL) {
            g_ptr_array_add(warnings, warning);
        }
    }
    for (guint i = 0; i < keys->len; i++) {
        const char *key = keys->pdata[i];

        if (q_key_find(schema, NULL, key) == NULL) {
            g_ptr_array_add(warnings, g_strdup_printf("unknown setting '%s' is ignored", key));
        }
    }
}

/* ------------------------------------------------------------------ records */

void
q_schema_put_json(const QKey *schema, const void *record, GString *out)
{
    for (const QKey *field = schema; field->name != NULL; field++) {
        if (field->json != NULL) {
            field->codec->put_json(field, (const char *)record + field->offset, out);
        }
    }
}

void
q_schema_get_json(const QKey *schema, JsonObject *object, void *record)
{
    for (const QKey *field = schema; field->name != NULL; field++) {
        if (field->json != NULL) {
            field->codec->get_json(field, object, (char *)record + field->offset);
        }
    }
}

void
q_schema_duplicate(const QKey *schema, void *copy)
{
    for (const QKey *field = schema; field->name != NULL; field++) {
        if (field->size > 0 && field->codec->duplicate != NULL) {
            field->codec->duplicate((char *)copy + field->offset);
        }
    }
}

void
q_schema_clear(const QKey *schema, void *record)
{
    for (const QKey *field = schema; field->name != NULL; field++) {
        if (field->size > 0 && field->codec->clear != NULL) {
            field->codec->clear((char *)record + field->offset);
        }
    }
}
