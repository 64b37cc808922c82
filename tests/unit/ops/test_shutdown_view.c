#include "ops/shutdown/core/view.h"

/* Node a has shut down alone, in its boot "old". Node b was off. */
static ShutdownView *
view_of(const char *node, const char *boot_of_a)
{
    ShutdownView *view = shutdown_view_new(shutdown_record_parse(NULL));

    view->record->state = SHUTDOWN_RECORD_STOPPING;
    view->record->request = shutdown_request_new("id", "root@pam", 0, 900, 0);
    shutdown_record_add_node(view->record, "a", "old", false);
    view->node = node;
    view->quorate = true;
    view->now_s = 60;
    g_hash_table_insert(view->boots, g_strdup("a"), g_strdup(boot_of_a));
    g_hash_table_insert(view->boots, g_strdup("b"), g_strdup("new"));
    shutdown_view_add_online(view, "a", NULL);
    shutdown_view_add_online(view, "b", NULL);
    return view;
}

static void
test_recorded_node(void)
{
    g_autoptr(ShutdownView) before = view_of("a", "old"), after = view_of("a", "new");

    g_assert_nonnull(shutdown_in_progress(before));
    g_assert_false(shutdown_allows_startup(before));
    g_assert_null(shutdown_in_progress(after));
    g_assert_true(shutdown_allows_startup(after));
}

/* Both are powered on before the deadline, and b has quorum before a has published its boot. */
static void
test_unrecorded_node(void)
{
    g_autoptr(ShutdownView) before = view_of("b", "old"), after = view_of("b", "new");

    g_assert_null(shutdown_in_progress(before));
    g_assert_false(shutdown_allows_startup(before));
    g_assert_true(shutdown_allows_startup(after));
    before->now_s = 900;
    g_assert_true(shutdown_allows_startup(before));
}

/* Node b was cut off, and still stops its VMs when a has been powered on again. */
static void
test_late_node(void)
{
    g_autoptr(ShutdownView) view = view_of("a", "new");
    ShutdownReport *report = shutdown_report_from_list(NULL);

    report->phase = SHUTDOWN_STOPPING;
    report->request = shutdown_request_ref(view->record->request);
    g_hash_table_insert(view->reports, g_strdup("b"), report);
    g_assert_nonnull(shutdown_in_progress(view));
    view->record->state = SHUTDOWN_RECORD_STARTING;
    g_assert_null(shutdown_in_progress(view));
    g_assert_true(shutdown_allows_startup(view));

    shutdown_request_unref(report->request);
    report->request = shutdown_request_new("next", "root@pam", 50, 900, 0);
    g_assert_nonnull(shutdown_in_progress(view));

    view->record->state = SHUTDOWN_RECORD_STOPPING;
    view->off_s = 49;
    g_assert_nonnull(shutdown_in_progress(view));
    view->off_s = 55; /* b has had its own request since before a was powered off */
    g_assert_true(shutdown_allows_startup(view));
    view->off_s = 5000; /* a wrong clock must not prevent a shutdown */
    g_assert_nonnull(shutdown_in_progress(view));
}

/* The clocks are set back after the power-on, and pass the time of the power-off again. */
static void
test_clocks_set_back(void)
{
    g_autoptr(ShutdownView) view = view_of("a", "new");
    g_autoptr(ShutdownRequest) made = shutdown_request_new("next", "root@pam", 50, 900, 0);

    made->known_off_s = view->off_s = 55;
    g_autofree char *text = shutdown_request_format(made);
    g_autoptr(ShutdownRequest) request = shutdown_request_parse(text);
    g_assert_false(shutdown_is_over(view, request));
    view->off_s = 58;
    g_assert_true(shutdown_is_over(view, request));
}

/* A new shutdown includes a node that still carries out the previous one. */
static void
test_new_request(void)
{
    g_autoptr(ShutdownView) view = view_of("b", "new");
    g_autoptr(ShutdownRequest) later = shutdown_request_new("next", "root@pam", 60, 900, 0);
    const ShutdownRequest *known = view->record->request;

    g_assert_true(shutdown_replaces(view, later, NULL));
    g_assert_true(shutdown_replaces(view, known, later));
    g_assert_false(shutdown_replaces(view, later, known));
    view->off_s = 30;
    g_assert_true(shutdown_replaces(view, later, known));
}

/* The startup has ended, and no node publishes its power-off. Node b has its own old request. */
static void
test_recorded_power_off(void)
{
    g_autoptr(ShutdownView) view = view_of("a", "new");
    g_autoptr(ShutdownRequest) other = shutdown_request_new("other", "root@pam", 20, 900, 0);

    view->record->request->started_at_s = 10;
    g_assert_cmpint(shutdown_recorded_off_s(view), ==, 60);
    view->off_s = 5000;
    g_assert_cmpint(shutdown_recorded_off_s(view), ==, 60);
    view->off_s = 30;
    view->record->off_s = shutdown_recorded_off_s(view);
    g_assert_cmpint(view->record->off_s, ==, 30);

    g_autofree char *text = shutdown_record_format(view->record);
    g_autoptr(ShutdownView) later = shutdown_view_new(shutdown_record_parse(text));
    later->now_s = 100;
    g_assert_true(shutdown_is_over(later, other));
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/shutdown-view/recorded-node", test_recorded_node);
    g_test_add_func("/shutdown-view/unrecorded-node", test_unrecorded_node);
    g_test_add_func("/shutdown-view/late-node", test_late_node);
    g_test_add_func("/shutdown-view/clocks-set-back", test_clocks_set_back);
    g_test_add_func("/shutdown-view/new-request", test_new_request);
    g_test_add_func("/shutdown-view/recorded-power-off", test_recorded_power_off);
    return g_test_run();
}
