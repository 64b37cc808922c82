#include "base/key.h"
#include <string.h>

static bool
is_even(const char *text)
{
    return q_matches("[0-9]*[02468]", text);
}

/* clang-format off */
static const QKey keys[] = {
    { "server", Q_KEY_STRING, "smtp", "smtp", .pattern = "[a-z]+", .doc = "Host: mail." },
    { "server", Q_KEY_STRING, "gotify" },
    { "token",  Q_KEY_STRING, .pattern = "t.*", .secret = true, .doc = "Token." },
    { "flag",   Q_KEY_BOOL },
    { "count",  Q_KEY_INT },
    { "port",   Q_KEY_INT, Q_MIN(1), .max = 65535 },
    { "delay",  Q_KEY_NUMBER, Q_MIN(0.5) },
    { "mode",   Q_KEY_ENUM, Q_VALUES("all", "any") },
    { "word",   Q_KEY_STRING, .words = "on off" },
    { "list",   Q_KEY_LIST, .is_valid = is_even, .expected = "an even number" },
    { "lines",  Q_KEY_LINES, .is_valid = is_even, .expected = "an even number" },
    { 0 },
};
/* clang-format on */

static void
test_types(void)
{
    g_assert_true(q_key_find(keys, "gotify", "server") == &keys[1]);
    g_assert_true(q_key_find(keys, nullptr, "server") == &keys[0]);
    g_assert_null(q_key_find(keys, "webhook", "server"));
    g_assert_nonnull(q_key_find(keys, "webhook", "flag"));
    g_assert_true(q_key_is_required(&keys[0], "smtp"));
    g_assert_false(q_key_is_required(&keys[1], "gotify"));
}

static void
test_values(void)
{
    static const struct {
        const char *key, *good, *bad;
    } cases[] = {
        { "server", "mail", "mail2" }, { "flag", "Yes", "2" },       { "count", "0", "-1" },
        { "port", "1", "0" },          { "port", "65535", "65536" }, { "delay", "0.5", "0.4" },
        { "delay", "2", "nan" },       { "mode", "any", "all any" }, { "word", "off", "" },
        { "list", "2; 4", "2,3" },     { "list", "2", "," },         { "lines", "2\n4", "2,4" },
        { "token", "thush", "hush" },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        const QKey *key = q_key_find(keys, nullptr, cases[i].key);
        g_autoptr(GError) error = nullptr;

        g_test_message("%s '%s'", key->name, cases[i].bad);
        g_assert_true(q_key_check(key, cases[i].good, nullptr));
        g_assert_false(q_key_check(key, cases[i].bad, &error));
        g_assert_error(error, Q_ERROR, Q_ERROR_INVALID);
        g_assert_null(strstr(error->message, "hush"));
    }
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, nullptr);
    g_test_add_func("/key/types", test_types);
    g_test_add_func("/key/values", test_values);
    return g_test_run();
}
