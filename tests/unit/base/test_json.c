#include "base/json.h"
#include "base/json_write.h"
#include "base/sorted.h"
#include <string.h>

static void
test_text(void)
{
    /* clang-format off */
    static const struct {
        const char *in;
        const char *out;
    } cases[] = {
        { "{\"b\":1,\"a\":[true,null,\"x\\n\\u0001\"]}", "{\"a\":[true,null,\"x\\n\\u0001\"],\"b\":1}" },
        { "18446744073709551615", "-1" }, /* keeps its bits; json-glib 1.10 clamps it */
        { "[]", "[]" }, { "{}", "{}" }, { "0.25", "0.25" }, { "\"\"", "\"\"" },
        { "[\"/*\\\"#'[[\"]", "[\"/*\\\"#'[[\"]" },
    };
    /* clang-format on */
    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(GError) error = NULL;
        g_autoptr(JsonNode) node = q_json_parse(cases[i].in, -1, &error);
        g_assert_no_error(error);
        g_autofree char *text = q_json_text(node, Q_JSON_COMPACT);
        g_assert_cmpstr(text, ==, cases[i].out);
    }
}

static void
test_pretty(void)
{
    g_autoptr(JsonObject) object = q_json_parse_object("{\"b\":[1],\"a\":{}}", -1, NULL);
    g_autofree char *text = q_json_object_text(object, Q_JSON_PRETTY);

    g_assert_cmpstr(text, ==, "{\n   \"a\" : {},\n   \"b\" : [\n      1\n   ]\n}");
}

/* We read what json-glib's parser reads: values, and the order of members. */
static void
test_as_json_glib(void)
{
    static const char *const cases[] = {
        "{}",
        "[]",
        "7",
        "-0",
        "null",
        "\"\"",
        " [ 1 , -2,3.5 ,-0.25, true,false,null ]\n",
        "{\"b\":{\"c\":[{},[]]},\"a\":\"\\\"\\\\\\/\\b\\f\\n\\r\\t\",\"b\":2}",
        "123456789012345678",
        "\"\xc3\xa4\"",
        "[1234567890123456789, -9223372036854775808]",
        "[1.5e3, 2.0E-2, 1.0e+2]",
        "\"\\u00e4\\u20AC\\ud83d\\ude00\"",
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_test_message("'%s'", cases[i]);
        g_autoptr(JsonNode) ours = q_json_parse(cases[i], -1, NULL);
        g_autoptr(JsonNode) theirs = json_from_string(cases[i], NULL);
        g_autofree char *a = json_to_string(ours, FALSE);
        g_autofree char *b = json_to_string(theirs, FALSE);
        g_assert_cmpstr(a, ==, b);
        g_assert_true(json_node_equal(ours, theirs));
    }
}

static void
test_replaced(void)
{
    g_autoptr(JsonNode) node = q_json_parse("\xef\xbb\xbf\"a\\u0000\\ud83dz\\ude00\"", -1, NULL);

    g_assert_cmpstr(json_node_get_string(node), ==, "a\uFFFD\uFFFDz\uFFFD");
}

static void
test_refused(void)
{
    /* A parser that calls itself for each level would not live to say so. */
    g_autofree char *deep = g_strnfill(500000, '[');
    g_autofree char *hidden = g_strconcat("[/*\"*/", deep, NULL);
    const char *const cases[] = { "",          "{",    "[1,]x",       "{\"a\"}", "nul",
                                  "'a'",       deep,   "[\"]\"/**/]", hidden,    "01",
                                  "1.",        "1e",   "-",           "1e999",   "truex",
                                  "\"\\u12\"", "\"\\", "\"\xff\"",    "\"\n\"",  "{} {}" };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_test_message("case %zu", i);
        g_autoptr(GError) error = NULL;
        g_assert_null(q_json_parse(cases[i], -1, &error));
        g_assert_error(error, Q_ERROR, Q_ERROR_INVALID);
    }
    g_autoptr(GError) error = NULL;
    g_assert_null(q_json_parse_object("[1]", -1, &error));
    g_assert_error(error, Q_ERROR, Q_ERROR_INVALID);
    g_clear_error(&error);
    g_assert_null(q_json_parse("{\n \"a\": x}", -1, &error));
    g_assert_cmpstr(error->message, ==, "not JSON: error at line 2, column 7");
}

static void
test_members(void)
{
    g_autoptr(JsonObject) object =
        q_json_parse_object("{\"s\":\"7\",\"i\":7,\"t\":true,\"n\":null,\"o\":{}}", -1, NULL);

    g_assert_cmpint(q_json_int(object, "s", 0), ==, 7);
    g_assert_cmpint(q_json_int(object, "i", 0), ==, 7);
    g_assert_cmpint(q_json_int(object, "n", 3), ==, 3);
    g_assert_cmpint(q_json_int(object, "o", 3), ==, 3);
    g_assert_true(q_json_bool(object, "t", false));
    g_assert_true(q_json_bool(object, "s", false));
    g_assert_false(q_json_bool(object, "absent", false));
    g_assert_cmpstr(q_json_string(object, "i", "none"), ==, "none");
    g_assert_nonnull(q_json_object(object, "o"));
    g_assert_null(q_json_array(object, "o"));
}

static void
test_sorted(void)
{
    g_autoptr(GHashTable) table = g_hash_table_new(g_str_hash, g_str_equal);

    static const char *const sids[] = { "vm:101", "ct:9", "vm:1000" };

    for (size_t i = 0; i < G_N_ELEMENTS(sids); i++) {
        g_hash_table_add(table, (char *)sids[i]);
    }
    g_autoptr(GPtrArray) keys = q_sorted_keys(table);
    g_assert_cmpstr(keys->pdata[0], ==, "ct:9");
    g_assert_cmpstr(keys->pdata[1], ==, "vm:1000");
    g_assert_cmpstr(keys->pdata[2], ==, "vm:101");
}

/* Many are sorted another way: short and long ones, alike in their first bytes, beyond ASCII. */
static void
test_sorted_many(void)
{
    static const char *const fronts[] = { "", "vm:", "resource-", "\xc3\xa4", "z\xff" };
    g_autoptr(GHashTable) table = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);

    for (int i = 0; i < 500; i++) {
        g_hash_table_add(table, g_strdup_printf("%s%d", fronts[i % G_N_ELEMENTS(fronts)], i * i));
    }
    g_autoptr(GPtrArray) keys = q_sorted_keys(table);
    g_assert_cmpuint(keys->len, ==, 500);
    for (guint i = 1; i < keys->len; i++) {
        g_assert_cmpstr(keys->pdata[i - 1], <, keys->pdata[i]);
    }
}

/* What is written by hand reads back as it was; what was parsed can be changed in a copy. */
static void
test_write(void)
{
    static const char text[] = "a\"b\\c\n\x01 \303\244";
    g_autoptr(GString) out = g_string_new("{\"key\":");

    q_json_write_string(out, text);
    g_string_append_c(out, '}');
    g_autoptr(JsonObject) object = q_json_parse_object(out->str, -1, NULL);
    g_assert_cmpstr(q_json_string(object, "key", ""), ==, text);
    g_autoptr(JsonObject) copy = q_json_object_copy(object);
    json_object_set_int_member(copy, "more", 1);
    g_assert_cmpint((int)json_object_get_size(copy), ==, 2);
    g_assert_cmpint((int)json_object_get_size(object), ==, 1);
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/json/text", test_text);
    g_test_add_func("/json/pretty", test_pretty);
    g_test_add_func("/json/as-json-glib", test_as_json_glib);
    g_test_add_func("/json/replaced", test_replaced);
    g_test_add_func("/json/refused", test_refused);
    g_test_add_func("/json/members", test_members);
    g_test_add_func("/json/write", test_write);
    g_test_add_func("/sorted/bytes", test_sorted);
    g_test_add_func("/sorted/many", test_sorted_many);
    return g_test_run();
}
