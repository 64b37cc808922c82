#include "replication/core/sync.h"

static const char in_sync[] =
    "{\"in-sync\":1,\"since\":50,\"job\":\"100-0\",\"source\":\"a\",\"target\":\"b\","
    "\"start-id\":\"start\",\"session\":\"s1\"}";

static void
test_record_holds(void)
{
    static const struct {
        SyncFacts facts;
        bool holds;
    } cases[] = {
        { { "a", "start", "b", "s1" }, true },
        { { "a", NULL, "b", "s1" }, true }, /* the VM has stopped, or its node is fenced */
        { { "a", "second", "b", "s1" }, false },
        { { "b", "start", "b", "s1" }, false },
        { { "a", "start", "c", "s1" }, false },
        { { "a", "start", "b", "s2" }, false },
        { { "a", "start", "b", NULL }, false },
    };
    g_autoptr(SyncRecord) record = sync_record_parse(in_sync);

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_assert_cmpint(sync_record_holds(record, &cases[i].facts), ==, cases[i].holds);
    }
}

static void
test_damaged_record(void)
{
    static const char *const texts[] = {
        NULL, "", "{", "[]", "{\"in-sync\":1}", "{\"in-sync\":1,\"source\":\"a\",\"target\":\"b\"}",
    };

    for (size_t i = 0; i < G_N_ELEMENTS(texts); i++) {
        g_autoptr(SyncRecord) record = sync_record_parse(texts[i]);

        g_assert_false(record->in_sync);
    }
}

static void
test_record_end(void)
{
    g_autoptr(SyncRecord) record = sync_record_parse(in_sync);

    sync_record_end(record, "first", 60);
    sync_record_end(record, "second", 70);
    g_autofree char *text = sync_record_text(record);
    g_autoptr(SyncRecord) stored = sync_record_parse(text);
    g_assert_false(stored->in_sync);
    g_assert_null(stored->session);
    g_assert_cmpstr(stored->reason, ==, "second");
    g_assert_cmpint(stored->since_s, ==, 60);
}

static void
test_write_waits_for_commit(void)
{
    SyncSource source = sync_source_new(false);
    SyncView view = { .timeout_ms = 5000 };

    g_assert_cmpint(sync_source_next(&source, &view), ==, SYNC_WAIT);
    g_assert_cmpuint(sync_source_send(&source), ==, 0);
    sync_source_caught_up(&source);
    g_assert_cmpint(sync_source_next(&source, &view), ==, SYNC_COMMIT_IN_SYNC);
    uint64_t first = sync_source_send(&source), second = sync_source_send(&source);
    g_assert_false(sync_source_acknowledge(&source, second + 1));
    g_assert_true(sync_source_acknowledge(&source, first));
    g_assert_true(sync_source_may_complete(&source, first));

    view.waited_ms = view.timeout_ms;
    g_assert_cmpint(sync_source_next(&source, &view), ==, SYNC_COMMIT_ALONE);
    view.waited_ms = 0;
    g_assert_cmpint(sync_source_next(&source, &view), ==, SYNC_COMMIT_ALONE);
    g_assert_false(sync_source_may_complete(&source, second));
    sync_source_left(&source);
    g_assert_cmpint(sync_source_next(&source, &view), ==, SYNC_RELEASE);
    g_assert_true(sync_source_may_complete(&source, second));
    g_assert_cmpuint(sync_source_send(&source), ==, 0);
}

static void
test_successor_commits_first(void)
{
    SyncSource source = sync_source_new(true);

    g_assert_cmpint(sync_source_next(&source, &(SyncView){ .timeout_ms = 5000 }), ==,
                    SYNC_COMMIT_ALONE);
    g_assert_false(sync_source_may_complete(&source, sync_source_send(&source)));
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/replication/sync/record-holds", test_record_holds);
    g_test_add_func("/replication/sync/damaged-record", test_damaged_record);
    g_test_add_func("/replication/sync/record-end", test_record_end);
    g_test_add_func("/replication/sync/write-waits-for-commit", test_write_waits_for_commit);
    g_test_add_func("/replication/sync/successor-commits-first", test_successor_commits_first);
    return g_test_run();
}
