#include <string.h>
#include "sys/library.h"

static void
test_load(void)
{
    double (*round_down)(double) = NULL;
    const QLibrarySymbol symbols[] = { { "floor", (void **)&round_down } };
    g_autofree char *problem = q_library_load("libm.so.6", symbols, G_N_ELEMENTS(symbols));

    g_assert_null(problem);
    g_assert_cmpint((int)round_down(-2.5), ==, -3);
}

static void
test_missing(void)
{
    void *address = NULL;
    const QLibrarySymbol symbols[] = { { "no_such_function", &address } };
    g_autofree char *no_library = q_library_load("libno-such.so.1", symbols, 1);
    g_autofree char *no_symbol = q_library_load("libm.so.6", symbols, 1);

    g_assert_nonnull(strstr(no_library, "libno-such.so.1"));
    g_assert_nonnull(strstr(no_symbol, "no_such_function"));
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/sys/library/load", test_load);
    g_test_add_func("/sys/library/missing", test_missing);
    return g_test_run();
}
