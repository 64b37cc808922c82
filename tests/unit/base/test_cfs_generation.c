#include <glib.h>
#include "base/cfs_generation.h"

static void
test_text(void)
{
    static const char *const refused[] = { "", "7", "7.", "1.2.3", "-1.2", "a.b" };
    g_autofree char *text = cfs_generation_text((CfsGeneration){ UINT64_MAX, 7 });
    CfsGeneration parsed = { 0 };

    g_assert_cmpstr(text, ==, "18446744073709551615.7");
    g_assert_true(cfs_generation_parse(text, &parsed));
    for (size_t i = 0; i < G_N_ELEMENTS(refused); i++) {
        g_test_message("'%s'", refused[i]);
        g_assert_false(cfs_generation_parse(refused[i], &parsed));
    }
    g_assert_cmpuint(parsed.epoch, ==, UINT64_MAX);
    g_assert_cmpuint(parsed.sequence, ==, 7);
}

static void
test_order(void)
{
    CfsGeneration first = { 1, 8 }, second = { 1, 9 }, third = { 2, 1 };

    g_assert_cmpint(cfs_generation_compare(first, second), <, 0);
    g_assert_cmpint(cfs_generation_compare(third, second), >, 0);
    g_assert_cmpint(cfs_generation_compare(second, second), ==, 0);
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/cfs-generation/text", test_text);
    g_test_add_func("/cfs-generation/order", test_order);
    return g_test_run();
}
