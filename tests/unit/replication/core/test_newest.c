#include "replication/core/newest.h"

#define AT data_position_parse

/* Node a has begun the head, 20, in its boot "first". 30 is reserved. */
static const char recorded[] = "{\"branches\":[{\"id\":10},{\"id\":20,\"from\":\"10.3.0.p\"},"
                               "{\"id\":30,\"from\":\"20.2.0.w\",\"reserved\":true}],"
                               "\"owner\":\"a\",\"writer\":\"first\"}";

static void
assert_position(DataPosition position, const char *expected)
{
    g_autofree char *text = data_position_text(position);

    g_assert_cmpstr(text, ==, expected);
}

static OwnVerdict
judge(const DataHistory *history, const char *node, const char *own, const char *on_c)
{
    return newest_judge(history, &(OwnDisks){ .node = node, .position = AT(own) },
                        &(OtherCopy){ "c", AT(on_c) }, on_c != NULL, NULL);
}

static void
test_judge(void)
{
    g_autoptr(DataHistory) history = data_history_parse(recorded);

    g_assert_cmpint(judge(history, "a", "20.2.0.w", "20.2.0.p"), ==, OWN_USABLE);
    g_assert_cmpint(judge(history, "a", "20.2.0.w", "10.9.0.w"), ==, OWN_USABLE);
    g_assert_cmpint(judge(history, "a", "20.2.0.w", "20.3.0.p"), ==, OWN_OUTRANKED);
    g_assert_cmpint(judge(history, "a", "10.0.0.f", NULL), ==, OWN_BEHIND);
    g_assert_cmpint(judge(history, "a", "", NULL), ==, OWN_REPLACED);
    g_assert_cmpint(judge(history, "b", "", NULL), ==, OWN_USABLE); /* of an older release */
    g_assert_cmpint(judge(history, "b", "20.2.0.p", "20.1.0.p"), ==, OWN_BEHIND);
    g_assert_cmpint(judge(history, "b", "20.2.5.p", "20.2.4.m"), ==, OWN_OUTRANKED);
    g_assert_cmpint(judge(history, "b", "20.2.0.p", "20.1.0.w"), ==, OWN_OUTRANKED);
}

static void
test_approval(void)
{
    g_autoptr(DataHistory) history = data_history_parse(recorded);

    data_history_approve(history, "b", AT("20.2.0.p"), (const char *[]){ "c", NULL });
    g_assert_cmpint(judge(history, "b", "20.2.0.p", "20.3.0.p"), ==, OWN_USABLE);
    g_assert_cmpint(judge(history, "b", "20.1.0.p", NULL), ==, OWN_BEHIND);
    g_assert_cmpint(judge(history, "a", "20.2.0.p", NULL), ==, OWN_BEHIND);
    data_history_approve(history, "b", AT("20.2.0.p"), NULL);
    g_assert_cmpint(judge(history, "b", "20.2.0.p", "20.3.0.p"), ==, OWN_OUTRANKED);
}

static void
test_may_start(void)
{
    g_autoptr(DataHistory) history = data_history_parse(recorded);

    g_assert_true(newest_may_start(history, OWN_BEHIND, false));
    g_assert_false(newest_may_start(history, OWN_BEHIND, true));
    g_assert_false(newest_may_start(history, OWN_OUTRANKED, false));
    history->shutdown = true;
    g_assert_false(newest_may_start(history, OWN_BEHIND, false));
    g_assert_true(newest_may_start(history, OWN_USABLE, true));
}

static void
test_arrive(void)
{
    g_autoptr(DataHistory) history = data_history_parse(recorded);
    g_autoptr(SyncRecord) record =
        sync_record_parse("{\"in-sync\":1,\"source\":\"a\",\"target\":\"b\","
                          "\"target-boot\":\"first\",\"start-id\":\"1\",\"session\":\"s\"}");
    OwnDisks own = { .node = "b", .boot = "first", .position = AT("20.2.4.m"), .is_replica = true };

    assert_position(newest_arrive(history, &own, record, "s"), "20.0.0.f");
    assert_position(newest_arrive(history, &own, record, "another"), "20.2.4.m");
    own.boot = "second";
    assert_position(newest_arrive(history, &own, record, "s"), "20.2.4.m");
}

static void
test_source(void)
{
    /* clang-format off */
    static const struct { const char *at, *boot; bool modified, writing; SourceStep step; } cases[] = {
        { "20.2.0.w", "first",  false, true,  SOURCE_READY },
        { "20.2.0.w", "first",  false, false, SOURCE_FINISH },
        { "20.2.0.w", "second", false, false, SOURCE_BRANCH },
        { "20.0.0.f", "second", false, false, SOURCE_READY },
        { "20.0.0.f", "first",  true,  false, SOURCE_BRANCH },
        { "20.2.0.p", "first",  false, false, SOURCE_REFUSE },
        { "10.3.0.w", "first",  false, false, SOURCE_REFUSE },
        { "",         "first",  false, true,  SOURCE_BRANCH },
    };
    /* clang-format on */
    g_autoptr(DataHistory) history = data_history_parse(recorded);

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        OwnDisks own = { .node = "a",
                         .boot = cases[i].boot,
                         .position = AT(cases[i].at),
                         .modified = cases[i].modified };

        g_test_message("case %zu", i);
        g_assert_cmpint(newest_source_step(history, &own, cases[i].writing), ==, cases[i].step);
    }
    DataPosition own = AT("20.2.0.w");
    assert_position(newest_advance(&own, true), "20.2.1.p");
    assert_position(newest_advance(&own, false), "20.3.0.p");
    assert_position(own, "20.3.0.w");
}

static void
test_target(void)
{
    g_autoptr(DataHistory) history = data_history_parse(recorded);
    DataPosition source = AT("20.2.0.w");

    g_assert_cmpint(newest_target_action(history, AT("20.2.0.p"), false, source), ==,
                    TARGET_OVERWRITE);
    g_assert_cmpint(newest_target_action(history, AT("20.2.0.p"), true, source), ==,
                    TARGET_SET_ASIDE);
    g_assert_cmpint(newest_target_action(history, AT("10.3.0.w"), false, source), ==,
                    TARGET_SET_ASIDE);
    g_assert_cmpint(newest_target_action(history, AT("20.3.0.p"), false, source), ==,
                    TARGET_REFUSE);
}

static void
test_combine(void)
{
    /* clang-format off */
    static const char *const cases[][3] = {
        { "20.3.0.w", "20.2.7.w", "20.2.7.w" },
        { "20.2.0.w", "20.0.0.f", "20.2.0.w" },
        { "30.0.0.w", "20.2.0.w", "20.2.0.w" },
        { "20.2.0.w", "20.4.0.w", "" },
        { "20.2.0.p", "20.3.0.p", "" },
        { "10.3.0.w", "20.0.0.w", "" },
        { "20.2.0.w", "",         "" },
    };
    /* clang-format on */
    g_autoptr(DataHistory) history = data_history_parse(recorded);

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        DataPosition volumes[] = { AT(cases[i][0]), AT(cases[i][1]) };

        g_test_message("'%s' and '%s'", cases[i][0], cases[i][1]);
        assert_position(newest_combine(history, volumes, 2), cases[i][2]);
    }
}

static void
test_damaged_history(void)
{
    g_autoptr(DataHistory) missing = data_history_parse(NULL), damaged = data_history_parse("{");

    g_assert_true(newest_may_start(missing, OWN_BEHIND, false));
    g_assert_false(newest_may_start(damaged, OWN_BEHIND, false));
    g_assert_cmpint(judge(missing, "a", "", NULL), ==, OWN_USABLE);
    g_assert_cmpint(judge(damaged, "a", "", NULL), ==, OWN_REPLACED);
    g_assert_true(newest_may_start(damaged, judge(damaged, "a", "20.2.0.w", "20.2.0.p"), true));
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/newest/judge", test_judge);
    g_test_add_func("/newest/approval", test_approval);
    g_test_add_func("/newest/may-start", test_may_start);
    g_test_add_func("/newest/arrive", test_arrive);
    g_test_add_func("/newest/source", test_source);
    g_test_add_func("/newest/target", test_target);
    g_test_add_func("/newest/combine", test_combine);
    g_test_add_func("/newest/damaged-history", test_damaged_history);
    return g_test_run();
}
