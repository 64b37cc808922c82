#include "base/regex_cache.h"

static void
test_reuse(void)
{
    g_autoptr(GRegex) first = q_regex("^a+$", G_REGEX_DEFAULT);
    g_autoptr(GRegex) again = q_regex("^a+$", G_REGEX_DEFAULT);
    g_autoptr(GRegex) caseless = q_regex("^a+$", G_REGEX_CASELESS);
    g_autoptr(GRegex) invalid = q_regex("(", G_REGEX_DEFAULT);

    g_assert_true(first == again);
    g_assert_false(g_regex_match(first, "AA", G_REGEX_MATCH_DEFAULT, nullptr));
    g_assert_true(g_regex_match(caseless, "AA", G_REGEX_MATCH_DEFAULT, nullptr));
    g_assert_null(invalid);
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, nullptr);
    g_test_add_func("/regex-cache/reuse", test_reuse);
    return g_test_run();
}
