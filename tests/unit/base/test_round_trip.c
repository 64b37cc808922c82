#include "base/round_trip.h"
#include <string.h>

static void
test_lines(void)
{
    static const struct {
        const char *line, *cause; /* cause NULL: accepted */
    } cases[] = {
        { "", NULL },
        { "key: caf\xc3\xa9\tx", NULL },
        { "a\nb", "line break" },
        { "a\r", "line break" },
        { "a ", "ends with a space" },
        { "a\xe2\x80\x8bz", "U+200B" },
        { "a\xe2\x80\xa8z", "U+2028" },
        { "a\xe4", "not UTF-8" },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(GError) error = NULL;

        g_test_message("case %zu", i);
        g_assert_true(q_line_round_trips("key", cases[i].line, &error) == (cases[i].cause == NULL));
        g_assert_true(cases[i].cause == NULL || strstr(error->message, cases[i].cause) != NULL);
    }
}

static void
test_secret_is_not_quoted(void)
{
    g_autoptr(GError) error = NULL;

    q_round_trip_refuse(&error, "password", "hunter2\n");
    g_assert_cmpstr(error->message, ==, "cannot store 'password': it contains a line break");
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/round-trip/lines", test_lines);
    g_test_add_func("/round-trip/secret", test_secret_is_not_quoted);
    return g_test_run();
}
