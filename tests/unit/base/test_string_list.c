#include "base/string_list.h"

static void
test_lists(void)
{
    g_autoptr(GPtrArray) list = g_ptr_array_new();
    g_autofree char *string = g_strdup("vm:100");

    g_ptr_array_add(list, string);
    g_autoptr(GPtrArray) copy = q_strings_copy(list);
    q_string_replace(&string, string + 3);
    g_assert_cmpstr(string, ==, "100");
    g_assert_true(q_strings_contain(copy, "vm:100"));
    g_assert_false(q_strings_contain(copy, "100"));
    g_assert_false(q_strings_contain(nullptr, "100"));
}

static void
test_tables(void)
{
    g_autoptr(GHashTable) set = q_string_set_new(), table = q_string_table_new();

    g_assert_true(q_string_tables_equal(set, table));
    g_assert_false(q_string_tables_equal(set, nullptr));
    g_assert_true(q_string_tables_equal(nullptr, nullptr));
    g_hash_table_add(set, g_strdup("a"));
    g_assert_false(q_string_tables_equal(table, set));
    g_hash_table_insert(table, g_strdup("a"), g_strdup("b"));
    g_assert_false(q_string_tables_equal(table, set));
    g_hash_table_insert(table, g_strdup("a"), g_strdup("a"));
    g_assert_true(q_string_tables_equal(table, set));
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, nullptr);
    g_test_add_func("/string-list/lists", test_lists);
    g_test_add_func("/string-list/tables", test_tables);
    return g_test_run();
}
