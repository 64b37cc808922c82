#include "api/value.h"
#include <math.h>
#include <string.h>
#include "api/format.h"
#include "api/param.h"

/* Characters, for a parameter without .max_length (docs/reference/limits.md). */
enum { TEXT_MAX_LENGTH = 8192, LIST_MAX_LENGTH = 65536 };

static bool
takes_list(const ApiParam *param)
{
    return param->kind == API_LIST
           || (param->format != NULL && g_str_has_suffix(param->format, "-list"));
}

static uint32_t
max_length(const ApiParam *param)
{
    if (param->max_length > 0) {
        return param->max_length;
    }
    return takes_list(param) || param->kind == API_ARRAY ? LIST_MAX_LENGTH : TEXT_MAX_LENGTH;
}

/* ------------------------------------------------------------------ checks of a text */

static bool
boolean_text(const char *text, ApiOrigin origin, const char **normal)
{
    static const char *const yes[] = { "1", "on", "yes", "true", NULL };
    static const char *const no[] = { "0", "off", "no", "false", NULL };

    for (size_t i = 0; yes[i] != NULL; i++) {
        bool is_yes = g_ascii_strcasecmp(text, yes[i]) == 0;
        if (is_yes || g_ascii_strcasecmp(text, no[i]) == 0) {
            *normal = is_yes ? "1" : "0";
            return i == 0 || origin == API_FROM_COMMAND;
        }
    }
    return false;
}

static bool
is_integer(const char *text)
{
    const char *digits = text + (*text == '+' || *text == '-');
    size_t length = strlen(digits);

    return length > 0 && length <= 18 && strspn(digits, "0123456789") == length;
}

static bool
is_number(const char *text, double *value)
{
    char *end;

    if (*text == '\0' || strspn(text, "+-0123456789.eE") != strlen(text)) {
        return false;
    }
    *value = g_ascii_strtod(text, &end);
    return *end == '\0' && isfinite(*value);
}

static bool
type_fits(const ApiParam *param, ApiOrigin origin, char **text, double *number)
{
    const char *normal;

    switch (param->kind) {
    case API_BOOLEAN:
        if (!boolean_text(*text, origin, &normal)) {
            return false;
        }
        g_free(*text);
        *text = g_strdup(normal);
        return true;
    case API_INTEGER:
    case API_VMID:
    case API_KIB_S:
        if (!is_integer(*text)) {
            return false;
        }
        /* One way to write a number: permissions are looked up by the text of an id. */
        int64_t value = g_ascii_strtoll(*text, NULL, 10);
        g_free(*text);
        *text = g_strdup_printf("%" G_GINT64_FORMAT, value);
        *number = (double)value;
        return true;
    case API_NUMBER:
        return is_number(*text, number);
    default:
        return true;
    }
}

static char *
bounds_complaint(const ApiParam *param, double number)
{
    bool vmid = param->kind == API_VMID;
    bool numeric =
        vmid || param->kind == API_INTEGER || param->kind == API_NUMBER || param->kind == API_KIB_S;
    double min = param->has_min ? param->min : vmid ? 100 : 0;
    double max = param->has_max ? param->max : 999999999;
    char text[G_ASCII_DTOSTR_BUF_SIZE];

    if (numeric && (param->has_min || vmid || param->kind == API_KIB_S) && number < min) {
        return g_strdup_printf("value must have a minimum value of %s",
                               g_ascii_formatd(text, sizeof text, "%.10g", min));
    }
    if (numeric && (param->has_max || vmid) && number > max) {
        return g_strdup_printf("value must have a maximum value of %s",
                               g_ascii_formatd(text, sizeof text, "%.10g", max));
    }
    return NULL;
}

static char *
length_complaint(const ApiParam *param, const char *text)
{
    glong length = g_utf8_strlen(text, -1);

    if (length > max_length(param)) {
        return g_strdup_printf("value may only be %u characters long", max_length(param));
    }
    if (param->min_length > 0 && length < param->min_length) {
        return g_strdup_printf("value must be at least %u characters long", param->min_length);
    }
    return NULL;
}

static char *
pattern_complaint(const ApiParam *param, const char *text)
{
    if (param->pattern == NULL) {
        return NULL;
    }
    g_autofree char *whole = g_strdup_printf("^(?:%s)$", param->pattern);
    bool fits = g_regex_match_simple(whole, text, G_REGEX_DOLLAR_ENDONLY, 0);
    if (fits) {
        return NULL;
    }
    GString *why = g_string_new("value does not match the regex pattern");
    if (!param->secret) {
        g_string_append_printf(why, ": '%s'", text);
    }
    if (param->doc != NULL) {
        g_string_append_printf(why, " (%s)", param->doc);
    }
    return g_string_free(why, FALSE);
}

static char *
values_complaint(const ApiParam *param, const char *text)
{
    g_auto(GStrv) values = api_param_values(param);

    if (values == NULL || g_strv_contains((const char *const *)values, text)) {
        return NULL;
    }
    g_autofree char *all = g_strjoinv(", ", values);
    return g_strdup_printf("value '%s' does not have a value in the enumeration '%s'", text, all);
}

static bool
list_fits(const ApiParam *param, const char *text, char **why)
{
    g_auto(GStrv) parts = g_strsplit_set(text, ",; \t\n", -1);

    for (char **part = parts; param->values != NULL && *part != NULL; part++) {
        if (**part != '\0' && (*why = values_complaint(param, *part)) != NULL) {
            return false;
        }
    }
    return true;
}

bool
api_value_check(const ApiParam *param, const char *name, ApiOrigin origin, char **text, char **why)
{
    const char *format = api_param_format(param);
    double number = 0;

    if (!g_utf8_validate(*text, -1, NULL)) {
        *why = g_strdup("value is not UTF-8");
        return false;
    }
    /* First, so that no pattern runs on an overlong value and no message repeats it. */
    if ((*why = length_complaint(param, *text)) != NULL) {
        return false;
    }
    if (!type_fits(param, origin, text, &number)) {
        *why = g_strdup_printf("type check ('%s') failed - got '%s'", api_kind_name(param->kind),
                               *text);
        return false;
    }
    bool is_list = param->kind == API_LIST;
    if ((*why = bounds_complaint(param, number)) != NULL
        || (*why = pattern_complaint(param, *text)) != NULL
        || (!is_list && (*why = values_complaint(param, *text)) != NULL)) {
        return false;
    }
    if ((is_list && !list_fits(param, *text, why))
        || (format != NULL && !api_format_check(format, *text, why))) {
        return false;
    }
    g_autoptr(GError) cause = NULL;
    if (param->check != NULL && !param->check(name, *text, &cause)) {
        *why =
            g_strdup_printf("invalid format - %s", cause != NULL ? cause->message : "format error");
        return false;
    }
    return true;
}

/* ------------------------------------------------------------------ texts of raw values */

/* The text of a scalar; NULL with @why. */
static char *
scalar_text(const ApiParam *param, JsonNode *node, char **why)
{
    GType type = JSON_NODE_HOLDS_VALUE(node) ? json_node_get_value_type(node) : G_TYPE_NONE;
    char number[G_ASCII_DTOSTR_BUF_SIZE];

    if (type == G_TYPE_STRING) {
        return json_node_dup_string(node);
    }
    if (type == G_TYPE_INT64) {
        return g_strdup_printf("%" G_GINT64_FORMAT, json_node_get_int(node));
    }
    if (type == G_TYPE_DOUBLE) {
        return g_strdup(
            g_ascii_formatd(number, sizeof number, "%.15g", json_node_get_double(node)));
    }
    if (type == G_TYPE_BOOLEAN && param->kind == API_BOOLEAN) {
        return g_strdup(json_node_get_boolean(node) ? "1" : "0");
    }
    *why = g_strdup_printf("type check ('%s') failed - got %s", api_kind_name(param->kind),
                           type == G_TYPE_BOOLEAN         ? "JSON::PP::Boolean"
                           : JSON_NODE_HOLDS_ARRAY(node)  ? "ARRAY"
                           : JSON_NODE_HOLDS_OBJECT(node) ? "HASH"
                                                          : "nothing");
    return NULL;
}

static bool
add_texts(GStrvBuilder *texts, const ApiParam *param, JsonArray *array, char **why)
{
    for (guint i = 0; i < json_array_get_length(array); i++) {
        JsonNode *node = json_array_get_element(array, i);
        if (takes_list(param) && JSON_NODE_HOLDS_ARRAY(node)) { /* http/form.h */
            if (!add_texts(texts, param, json_node_get_array(node), why)) {
                return false;
            }
            continue;
        }
        g_autofree char *text = scalar_text(param, node, why);
        if (text == NULL) {
            return false;
        }
        g_strv_builder_add(texts, text);
    }
    return true;
}

char **
api_value_elements(const ApiParam *param, JsonNode *node, char **why)
{
    g_autoptr(GStrvBuilder) builder = g_strv_builder_new();
    g_autoptr(JsonArray) alone = NULL;

    if (!JSON_NODE_HOLDS_ARRAY(node)) {
        alone = json_array_new();
        json_array_add_element(alone, json_node_copy(node));
    }
    bool ok = add_texts(builder, param, alone != NULL ? alone : json_node_get_array(node), why);
    g_auto(GStrv) texts = g_strv_builder_end(builder);
    glong length = 0; /* of the elements, joined by commas */

    for (size_t i = 0; ok && texts[i] != NULL; i++) {
        length += g_utf8_strlen(texts[i], -1) + (i > 0);
    }
    if (length > max_length(param)) {
        *why = g_strdup_printf("value may only be %u characters long", max_length(param));
        return NULL;
    }
    return ok ? g_steal_pointer(&texts) : NULL;
}

char *
api_value_text(const ApiParam *param, JsonNode *node, char **why)
{
    if (!takes_list(param) || !JSON_NODE_HOLDS_ARRAY(node)) {
        return scalar_text(param, node, why);
    }
    g_auto(GStrv) texts = api_value_elements(param, node, why);
    return texts != NULL ? g_strjoinv(",", texts) : NULL;
}
