#include "base/data_history.h"
#include "base/data_position.h"

#define AT data_position_parse

/* 20 is abandoned, 30 is the head, and 40 is reserved. */
static const char forked[] = "{\"branches\":[{\"id\":10},{\"id\":20,\"from\":\"10.5.0.p\"},"
                             "{\"id\":30,\"from\":\"10.3.0.p\"},"
                             "{\"id\":40,\"from\":\"30.2.0.p\",\"reserved\":true}]}";

static void
test_position_text(void)
{
    static const char *const valid[] = { "1.0.0.f", "7.2.3.m", "1798628693000.4294967295.0.w" };
    static const char *const invalid[] = { NULL,
                                           "",
                                           "1",
                                           "1.2.3",
                                           "1.2.3.",
                                           "1.2.3.x",
                                           "1.2.3.pp",
                                           "0.1.1.p",
                                           "-1.1.1.p",
                                           " 1.1.1.p",
                                           "1.4294967296.0.p",
                                           "99999999999999999999.0.0.p" };

    for (size_t i = 0; i < G_N_ELEMENTS(valid); i++) {
        g_autofree char *text = data_position_text(AT(valid[i]));
        g_assert_cmpstr(text, ==, valid[i]);
    }
    for (size_t i = 0; i < G_N_ELEMENTS(invalid); i++) {
        g_autofree char *text = data_position_text(AT(invalid[i]));
        g_assert_cmpstr(text, ==, "");
    }
}

static void
test_compare(void)
{
    /* clang-format off */
    static const struct { const char *a, *b; DataRelation relation; } cases[] = {
        { "",         "",         DATA_UNKNOWN },
        { "",         "30.1.0.p", DATA_UNKNOWN },
        { "25.1.0.p", "30.1.0.p", DATA_UNKNOWN },
        { "30.1.1.m", "30.1.2.p", DATA_UNKNOWN },
        { "30.1.0.p", "30.1.0.p", DATA_EQUAL },
        { "40.0.0.w", "30.2.0.p", DATA_EQUAL },
        { "30.1.2.p", "30.1.2.m", DATA_OLDER },
        { "30.1.2.m", "30.1.2.w", DATA_OLDER },
        { "30.1.9.m", "30.2.0.p", DATA_OLDER },
        { "30.1.0.w", "30.2.0.p", DATA_OLDER },
        { "30.9.0.w", "30.0.0.f", DATA_OLDER },
        { "10.3.0.p", "30.0.0.w", DATA_OLDER },
        { "10.3.0.w", "30.0.0.w", DATA_DIVERGED },
        { "20.0.0.f", "30.0.0.w", DATA_DIVERGED },
    };
    /* clang-format on */
    g_autoptr(DataHistory) history = data_history_parse(forked);

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        DataRelation relation = cases[i].relation;

        g_test_message("'%s' and '%s'", cases[i].a, cases[i].b);
        g_assert_cmpint(data_compare(history, AT(cases[i].a), AT(cases[i].b)), ==, relation);
        g_assert_cmpint(data_compare(history, AT(cases[i].b), AT(cases[i].a)), ==,
                        relation == DATA_OLDER ? DATA_NEWER : relation);
    }
}

static void
test_rank(void)
{
    static const char *const rising[] = { "",         "25.0.0.f", "10.2.0.p", "10.3.0.p",
                                          "10.5.0.w", "20.0.0.f", "30.1.0.p", "40.0.0.w",
                                          "30.2.0.w", "30.0.0.f" };
    g_autoptr(DataHistory) history = data_history_parse(forked);

    for (size_t i = 0; i < G_N_ELEMENTS(rising); i++) {
        g_test_message("'%s'", rising[i]);
        g_assert_true(data_is_current(history, AT(rising[i])) == (i + 2 >= G_N_ELEMENTS(rising)));
        for (size_t lower = 0; lower < i; lower++) {
            g_assert_cmpint(data_rank(history, AT(rising[i]), AT(rising[lower])), >, 0);
        }
    }
}

static void
test_activate(void)
{
    g_autoptr(DataHistory) history = data_history_parse(forked);
    DataPosition next = data_history_reserve(history, AT("30.4.0.m"), "migration", 1);

    g_assert_cmpint(next.branch, >, 40); /* although the clock is behind */
    g_assert_cmpint(data_compare(history, AT("30.4.0.w"), next), ==, DATA_NEWER);
    data_history_approve(history, "b", next, NULL);
    g_assert_false(data_history_migrated(history, "another", "b", "boot"));
    g_assert_true(data_history_migrated(history, "migration", "b", "boot"));
    g_assert_false(data_history_activate(history, 40, "a", "boot"));

    g_autofree char *text = data_history_text(history);
    g_autoptr(DataHistory) stored = data_history_parse(text);
    g_assert_cmpint(data_compare(stored, AT("30.4.0.w"), next), ==, DATA_OLDER);
    g_assert_cmpstr(stored->owner, ==, "b");
    g_assert_null(stored->approved_node);
}

static void
test_failed_starts_keep_the_head(void)
{
    g_autoptr(DataHistory) history = data_history_parse(forked);
    DataPosition own = AT("30.4.0.w");

    for (int i = 0; i < 3 * DATA_HISTORY_BRANCHES_MAX; i++) {
        own = data_history_reserve(history, own, NULL, 1);
    }
    g_assert_cmpuint(history->branches->len, ==, DATA_HISTORY_BRANCHES_MAX);
    g_assert_true(data_is_current(history, own));
    g_assert_cmpint(data_compare(history, AT("30.4.0.p"), own), ==, DATA_OLDER);
}

static void
test_damaged(void)
{
    static const char *const cases[] = { "",
                                         "{}",
                                         "{",
                                         "[]",
                                         "{\"branches\":7}",
                                         "{\"branches\":[1,{}]}",
                                         "{\"branches\":[{\"id\":5,\"from\":\"5.0.0.f\"}]}" };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(DataHistory) history = data_history_parse(cases[i]);

        g_test_message("%s", cases[i]);
        g_assert_true(history->is_damaged);
        g_assert_cmpint(data_history_head(history), ==, 0);
        g_assert_cmpint(data_compare(history, AT("4.0.0.f"), AT("5.0.0.w")), ==, DATA_UNKNOWN);
    }
}

static void
test_restart(void)
{
    g_autoptr(DataHistory) history = data_history_parse(forked);

    g_assert_cmpint(data_history_restart(history), ==, 0);
    history->replaced = true;
    DataPosition root = data_history_reserve(history, (DataPosition){ 0 }, NULL, 50);
    g_assert_cmpint(data_history_restart(history), ==, 0);
    g_assert_true(data_history_activate(history, root.branch, "a", "boot"));
    g_assert_false(history->replaced);
    DataPosition next = data_history_reserve(history, root, NULL, 60);
    g_assert_true(data_history_activate(history, next.branch, "a", "boot"));
    g_assert_cmpint(data_history_restart(history), ==, root.branch);
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/data-history/position-text", test_position_text);
    g_test_add_func("/data-history/compare", test_compare);
    g_test_add_func("/data-history/rank", test_rank);
    g_test_add_func("/data-history/activate", test_activate);
    g_test_add_func("/data-history/failed-starts", test_failed_starts_keep_the_head);
    g_test_add_func("/data-history/damaged", test_damaged);
    g_test_add_func("/data-history/restart", test_restart);
    return g_test_run();
}
