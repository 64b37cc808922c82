#include <string.h>
#include "api/methods.h"
#include "api/method.h"
#include "api/param.h"
#include "sys/file.h"

/* Rows against the published facts of the existing API (tests/golden/api): what a client of it
 * sends is taken here, and means the same. More parameters and columns than published are fine. */

static const char *const verbs[] = { "GET", "POST", "PUT", "DELETE" };

static const ApiMethod *
find_row(const char *verb, const char *path)
{
    const ApiMethod *method;

    for (size_t n = 0; (method = api_method_at(n)) != NULL; n++) {
        if (g_strcmp0(method->path, path) == 0 && strcmp(verbs[method->verb], verb) == 0) {
            return method;
        }
    }
    return NULL;
}

static const char *
type_of(const ApiParam *param)
{
    return param->kind == API_BOOLEAN ? "boolean"
           : param->kind == API_INTEGER || param->kind == API_VMID || param->kind == API_KIB_S
               ? "integer"
           : param->kind == API_NUMBER ? "number"
                                       : "string";
}

/* A default of another form is the same one: 1, "1", "started". */
static char *
value_text(JsonNode *node)
{
    return json_node_get_value_type(node) == G_TYPE_STRING ? json_node_dup_string(node)
                                                           : q_json_text(node, Q_JSON_COMPACT);
}

static void
check_param(const ApiParam *param, bool needed, JsonObject *published)
{
    JsonArray *words = q_json_array(published, "enum");
    JsonNode *standard = json_object_get_member(published, "default");

    g_assert_cmpstr(type_of(param), ==, q_json_string(published, "type", ""));
    if (q_json_bool(published, "optional", false) && !needed) {
        g_assert_true(param->optional);
    }
    if (standard != NULL) {
        g_autofree char *text = value_text(standard);
        g_assert_cmpstr(param->def, ==, text);
    }
    if (json_object_has_member(published, "min")) {
        g_assert_true(param->has_min);
        g_assert_cmpfloat(param->min, ==, (double)q_json_int(published, "min", -1));
    }
    if (json_object_has_member(published, "max")) {
        g_assert_true(param->has_max);
        g_assert_cmpfloat(param->max, ==, (double)q_json_int(published, "max", -1));
    }
    for (guint i = 0; words != NULL && i < json_array_get_length(words); i++) {
        g_assert_nonnull(param->values);
        g_test_message("    %s", json_array_get_string_element(words, i));
        g_assert_true(g_strv_contains(param->values, json_array_get_string_element(words, i)));
    }
}

static void
check_method(JsonObject *published)
{
    const char *verb = q_json_string(published, "verb", ""),
               *path = q_json_string(published, "path", "");
    JsonObject *parameters = q_json_object(published, "parameters");
    g_autoptr(GList) names = json_object_get_members(parameters);

    g_test_message("%s %s", verb, path);
    const ApiMethod *method = find_row(verb, path);
    g_assert_nonnull(method);
    if (json_object_has_member(published, "access")) {
        g_assert_cmpstr(method->access, ==, q_json_string(published, "access", ""));
        g_assert_cmpint(method->as_root, ==, q_json_bool(published, "root", false));
    }
    for (GList *item = names; item != NULL; item = item->next) {
        ApiParam param;
        g_test_message("  %s", (char *)item->data);
        g_assert_true(api_param_for(method->params, item->data, &param));
        /* Published as optional, of which nobody can make use: a rule without an id. */
        bool needed = strcmp(item->data, "rule") == 0;
        check_param(&param, needed, q_json_object(parameters, item->data));
    }
    /* What we add may be left out. */
    for (const ApiParam *param = method->params; param != NULL && param->field != NULL; param++) {
        ApiParam row;
        for (size_t n = 0; api_param_row(param, n, &row); n++) {
            g_assert_true(row.optional || json_object_has_member(parameters, api_param_name(&row)));
        }
    }
}

static void
test_area(gconstpointer file)
{
    g_autofree char *path =
        g_build_filename(g_getenv("QUORATE_SOURCE"), "tests/golden/api", file, NULL);
    g_autofree char *text = q_file_read(path, 1024 * 1024, NULL, NULL);
    g_autoptr(JsonParser) parser = json_parser_new();

    g_assert_nonnull(text);
    g_assert_true(json_parser_load_from_data(parser, text, -1, NULL));
    JsonArray *methods = json_node_get_array(json_parser_get_root(parser));
    g_assert_cmpuint(json_array_get_length(methods), >, 20);
    for (guint i = 0; i < json_array_get_length(methods); i++) {
        check_method(json_array_get_object_element(methods, i));
    }
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_data_func("/api/published/ha", "ha.json", test_area);
    g_test_add_data_func("/api/published/qemu", "qemu.json", test_area);
    return g_test_run();
}
