#include "notify/core/template_value.h"
#include <inttypes.h>
#include <string.h>
#include "base/property_string.h"

#define SPACE " \t\r\n"
#define NAME_CHARACTERS G_CSET_a_2_z G_CSET_A_2_Z G_CSET_DIGITS "_-."

enum { NESTING_MAX = 16, ARGUMENTS_MAX = 16 };

static JsonNode *argument_at_depth(const TemplateScope *scope, const char **at, int depth);

/* ------------------------------------------------------------------ values */

static JsonNode *
boolean(bool value)
{
    return json_node_init_boolean(json_node_alloc(), value);
}

static bool
holds(JsonNode *value, GType type)
{
    return JSON_NODE_HOLDS_VALUE(value) && json_node_get_value_type(value) == type;
}

static int64_t
length_of(JsonNode *value)
{
    if (JSON_NODE_HOLDS_OBJECT(value)) {
        return json_object_get_size(json_node_get_object(value));
    }
    return holds(value, G_TYPE_STRING) ? (int64_t)strlen(json_node_get_string(value)) : 0;
}

bool
template_is_true(JsonNode *value)
{
    if (holds(value, G_TYPE_BOOLEAN)) {
        return json_node_get_boolean(value);
    }
    return holds(value, G_TYPE_INT64) ? json_node_get_int(value) != 0 : length_of(value) > 0;
}

char *
template_text(JsonNode *value)
{
    if (holds(value, G_TYPE_BOOLEAN)) {
        return g_strdup(json_node_get_boolean(value) ? "true" : "false");
    }
    if (holds(value, G_TYPE_INT64)) {
        return g_strdup_printf("%" PRId64, (int64_t)json_node_get_int(value));
    }
    return g_strdup(holds(value, G_TYPE_STRING) ? json_node_get_string(value) : "");
}

/* With the short escapes, which receivers that are not strict JSON parsers also know. */
char *
template_escape(const char *text)
{
    static const char special[] = "\"\\\n\r\t", letters[] = "\"\\nrt";
    GString *out = g_string_new(NULL);

    for (; *text != '\0'; text++) {
        const char *found = strchr(special, *text);

        if (found != NULL) {
            g_string_append_printf(out, "\\%c", letters[found - special]);
        } else if (g_ascii_iscntrl(*text)) {
            g_string_append_printf(out, "\\u%04x", (unsigned)*text);
        } else {
            g_string_append_c(out, *text);
        }
    }
    return g_string_free(out, FALSE);
}

static JsonNode *
look_up(const TemplateScope *scope, const char *name)
{
    const NotifyEvent *event = scope->event;
    const char *value = NULL;

    if (strcmp(name, "timestamp") == 0) {
        return q_json_node_int(event->time_ms / 1000);
    }
    if (strcmp(name, "fields") == 0) {
        return q_json_node_object(json_object_ref(event->fields));
    }
    if (strcmp(name, "id") == 0) {
        value = event->id;
    } else if (strcmp(name, "title") == 0) {
        value = event->title;
    } else if (strcmp(name, "message") == 0) {
        value = event->message;
    } else if (strcmp(name, "severity") == 0) {
        value = notify_severity_name(event->severity);
    } else if (g_str_has_prefix(name, "fields.")) {
        value = notify_event_field(event, name + strlen("fields."));
    } else if (g_str_has_prefix(name, "secrets.") && scope->secrets != NULL) {
        value = g_hash_table_lookup(scope->secrets, name + strlen("secrets."));
    }
    return q_json_node_string(value != NULL ? value : "");
}

/* ------------------------------------------------------------------ helpers */

static char *
as_json(JsonNode *value)
{
    if (JSON_NODE_HOLDS_OBJECT(value)) {
        return q_json_object_text(json_node_get_object(value), Q_JSON_COMPACT);
    }
    g_autofree char *text = template_text(value);
    g_autofree char *escaped = template_escape(text);
    return holds(value, G_TYPE_STRING) ? g_strdup_printf("\"%s\"", escaped)
                                       : g_steal_pointer(&text);
}

static JsonNode *
apply_unary(const char *helper, JsonNode *value)
{
    if (strcmp(helper, "not") == 0) {
        return boolean(!template_is_true(value));
    }
    if (strcmp(helper, "len") == 0) {
        return q_json_node_int(length_of(value));
    }
    g_autofree char *text = template_text(value);
    g_autofree char *result = NULL;
    if (strcmp(helper, "json") == 0) {
        result = as_json(value);
    } else if (strcmp(helper, "escape") == 0) {
        result = template_escape(text);
    } else {
        result = g_uri_escape_string(text, NULL, FALSE);
    }
    return strlen(result) <= TEMPLATE_OUTPUT_MAX_BYTES ? q_json_node_string(result) : NULL;
}

/* eq and ne also compare types. The others compare integers by value, and any other text bytewise.
 */
static bool
compare(const char *helper, JsonNode *a, JsonNode *b)
{
    if (q_is_word_of("eq ne", helper)) {
        g_autofree char *json_a = as_json(a), *json_b = as_json(b);
        return (strcmp(json_a, json_b) == 0) == (strcmp(helper, "eq") == 0);
    }
    g_autofree char *text_a = template_text(a), *text_b = template_text(b);
    gint64 x, y;
    int order = strcmp(text_a, text_b);
    if (g_ascii_string_to_signed(text_a, 10, G_MININT64, G_MAXINT64, &x, NULL)
        && g_ascii_string_to_signed(text_b, 10, G_MININT64, G_MAXINT64, &y, NULL)) {
        order = (x > y) - (x < y);
    } else if (!holds(a, G_TYPE_STRING) || !holds(b, G_TYPE_STRING)) {
        return false;
    }
    return order == 0 ? q_is_word_of("gte lte", helper)
                      : q_is_word_of(order > 0 ? "gt gte" : "lt lte", helper);
}

static JsonNode *
apply(const char *helper, const GPtrArray *arguments)
{
    if (q_is_word_of("escape url-encode json not len", helper)) {
        return arguments->len == 1 ? apply_unary(helper, arguments->pdata[0]) : NULL;
    }
    if (q_is_word_of("eq ne gt gte lt lte", helper)) {
        return arguments->len == 2
                   ? boolean(compare(helper, arguments->pdata[0], arguments->pdata[1]))
                   : NULL;
    }
    if (!q_is_word_of("and or", helper) || arguments->len < 2) {
        return NULL;
    }
    guint true_count = 0;
    for (guint i = 0; i < arguments->len; i++) {
        true_count += template_is_true(arguments->pdata[i]);
    }
    return boolean(strcmp(helper, "and") == 0 ? true_count == arguments->len : true_count > 0);
}

/* ------------------------------------------------------------------ syntax */

static void
skip(const char **at, size_t length)
{
    *at += length;
    *at += strspn(*at, SPACE);
}

char *
template_word(const char **at)
{
    size_t length = strspn(*at, NAME_CHARACTERS);
    GString *word = g_string_new_len(*at, (gssize)length);

    /* "fields.[job-id]" is "fields.job-id". */
    if (length > 0 && (*at)[length - 1] == '.' && (*at)[length] == '[') {
        const char *inside = *at + length + 1;
        size_t inside_length = strspn(inside, NAME_CHARACTERS);

        if (inside[inside_length] == ']') {
            g_string_append_len(word, inside, (gssize)inside_length);
            length += inside_length + 2;
        }
    }
    skip(at, length);
    return g_string_free(word, FALSE);
}

/* In double or single quotes, with the escapes of JSON and \'. */
static JsonNode *
quoted(const char **at)
{
    g_autoptr(GString) json = g_string_new("{\"text\":\"");
    const char *c = *at + 1;

    for (; *c != **at; c++) {
        bool escaped = *c == '\\';

        c += escaped;
        if (*c == '\0') {
            return NULL;
        }
        if (escaped && *c != '\'') {
            g_string_append_printf(json, "\\%c", *c);
        } else if (*c == '"' || g_ascii_iscntrl(*c)) {
            g_string_append_printf(json, "\\u%04x", (unsigned)*c);
        } else {
            g_string_append_c(json, *c);
        }
    }
    g_string_append(json, "\"}");
    skip(at, (size_t)(c + 1 - *at));
    g_autoptr(JsonObject) parsed = q_json_parse_object(json->str, -1, NULL);
    return parsed != NULL ? q_json_node_string(q_json_string(parsed, "text", "")) : NULL;
}

/* NOLINTBEGIN(misc-no-recursion): limited by NESTING_MAX */
static JsonNode *
call_at_depth(const TemplateScope *scope, const char *helper, const char **at, int depth)
{
    g_autoptr(GPtrArray) arguments =
        g_ptr_array_new_with_free_func((GDestroyNotify)json_node_unref);

    while (**at != ')' && **at != '}') {
        JsonNode *argument =
            arguments->len < ARGUMENTS_MAX ? argument_at_depth(scope, at, depth) : NULL;

        if (argument == NULL) {
            return NULL;
        }
        g_ptr_array_add(arguments, argument);
    }
    return apply(helper, arguments);
}

static JsonNode *
subexpression(const TemplateScope *scope, const char **at, int depth)
{
    skip(at, 1);
    g_autofree char *helper = template_word(at);
    g_autoptr(JsonNode) result = call_at_depth(scope, helper, at, depth);

    if (result == NULL || **at != ')') {
        return NULL;
    }
    skip(at, 1);
    return g_steal_pointer(&result);
}

static JsonNode *
argument_at_depth(const TemplateScope *scope, const char **at, int depth)
{
    if (**at == '"' || **at == '\'') {
        return quoted(at);
    }
    if (**at == '(') {
        return depth < NESTING_MAX ? subexpression(scope, at, depth + 1) : NULL;
    }
    g_autofree char *word = template_word(at);
    gint64 number;
    if (g_ascii_string_to_signed(word, 10, G_MININT64, G_MAXINT64, &number, NULL)) {
        return q_json_node_int(number);
    }
    if (q_is_word_of("true false", word)) {
        return boolean(strcmp(word, "true") == 0);
    }
    return g_ascii_isalpha(word[0]) && !q_is_word_of("else url-encode escape json", word)
               ? look_up(scope, word)
               : NULL;
}
/* NOLINTEND(misc-no-recursion) */

JsonNode *
template_argument(const TemplateScope *scope, const char **at)
{
    return argument_at_depth(scope, at, 0);
}

JsonNode *
template_call(const TemplateScope *scope, const char *helper, const char **at)
{
    return call_at_depth(scope, helper, at, 0);
}
