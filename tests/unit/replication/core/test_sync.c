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
    g_autoptr(SyncRecord) missing = sync_record_parse(NULL), damaged = sync_record_parse("");
    g_assert_null(missing->reason);
    g_assert_true(g_str_has_suffix(damaged->reason, "was damaged"));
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
    SyncSource source = sync_source_new(SYNC_BEGIN_BEHIND);
    SyncView view = { .timeout_ms = 5000 };

    g_assert_cmpint(sync_source_next(&source, &view), ==, SYNC_WAIT);
    g_assert_cmpuint(sync_source_send(&source), ==, 0);
    sync_source_copied(&source);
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
    SyncSource source = sync_source_new(SYNC_BEGIN_INHERITED);

    g_assert_cmpint(sync_source_next(&source, &(SyncView){ .timeout_ms = 5000 }), ==,
                    SYNC_COMMIT_ALONE);
    g_assert_false(sync_source_may_complete(&source, sync_source_send(&source)));
}

static void
test_writes_wait_behind_copy(void)
{
    SyncSource source = sync_source_new(SYNC_BEGIN_BEHIND);
    SyncView view = { .timeout_ms = 5000 };

    g_assert_true(sync_source_forwards(&source));
    g_assert_true(sync_source_may_complete(&source, sync_source_send(&source)));
    sync_source_caught_up(&source);
    g_assert_cmpint(sync_source_next(&source, &view), ==, SYNC_WAIT);
    sync_source_copied(&source);
    uint64_t number = sync_source_send(&source);
    g_assert_false(sync_source_may_complete(&source, number));

    view.waited_ms = view.timeout_ms;
    g_assert_cmpint(sync_source_next(&source, &view), ==, SYNC_RELEASE);
    sync_source_caught_up(&source);
    g_assert_cmpint(sync_source_next(&source, &view), ==, SYNC_RELEASE);
    g_assert_true(sync_source_may_complete(&source, number));
    g_assert_false(sync_source_forwards(&source));
}

static void
test_hold_until_commit(void)
{
    SyncSource source = sync_source_new(SYNC_BEGIN_HOLDING);
    SyncView view = { .waited_ms = 14999, .timeout_ms = 5000, .hold_ms = 15000 };
    uint64_t early = sync_source_send(&source);

    g_assert_cmpint(sync_source_next(&source, &view), ==, SYNC_WAIT);
    sync_source_copied(&source);
    uint64_t late = sync_source_send(&source);
    sync_source_caught_up(&source);
    g_assert_true(sync_source_acknowledge(&source, late));
    g_assert_cmpint(sync_source_next(&source, &view), ==, SYNC_COMMIT_IN_SYNC);
    g_assert_false(sync_source_may_complete(&source, early));
    g_assert_false(sync_source_may_complete(&source, late));
    sync_source_committed(&source);
    g_assert_true(sync_source_may_complete(&source, early));
    g_assert_true(sync_source_may_complete(&source, late));
}

static void
test_hold_expires(void)
{
    SyncSource source = sync_source_new(SYNC_BEGIN_HOLDING);
    SyncView view = { .waited_ms = 15000, .timeout_ms = 5000, .hold_ms = 15000 };
    uint64_t early = sync_source_send(&source);

    sync_source_copied(&source);
    uint64_t late = sync_source_send(&source);
    g_assert_cmpint(sync_source_next(&source, &view), ==, SYNC_STOP_HOLDING);
    g_assert_true(sync_source_may_complete(&source, early));
    g_assert_false(sync_source_may_complete(&source, late));
    view.waited_ms = 0;
    g_assert_cmpint(sync_source_next(&source, &view), ==, SYNC_WAIT);
}

static void
test_copy_parts(void)
{
    static const QRange expected[] = { { 120, 150 }, { 160, 200 } };
    g_autoptr(GArray) written = q_ranges_new();

    q_ranges_add(written, 90, 120);
    q_ranges_add(written, 150, 160);
    q_ranges_add(written, 200, 300);
    g_autoptr(GArray) parts = sync_copy_parts(100, 100, written);
    g_assert_cmpmem(parts->data, parts->len * sizeof(QRange), expected, sizeof expected);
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
    g_test_add_func("/replication/sync/writes-wait-behind-copy", test_writes_wait_behind_copy);
    g_test_add_func("/replication/sync/hold-until-commit", test_hold_until_commit);
    g_test_add_func("/replication/sync/hold-expires", test_hold_expires);
    g_test_add_func("/replication/sync/copy-parts", test_copy_parts);
    return g_test_run();
}
