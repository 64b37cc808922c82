#include <string.h>
#include "backup/core/age.h"
#include "backup/core/job_state.h"
#include "backup/core/selection.h"

static void
test_coverage(void)
{
    g_autoptr(BackupCoverage) none = backup_coverage_new(NULL);
    g_autoptr(BackupCoverage) coverage =
        backup_coverage_new("vzdump: list\n\tvmid 102,100\n\tenabled 0\n\n"
                            "vzdump: pool\n\tpool web\n\n"
                            "vzdump: node\n\texclude 201\n\tnode node2\n\n"
                            "realm-sync: other\n\tall 1\n");

    g_assert_false(backup_coverage_has(none, 100, "node1", NULL));
    g_assert_true(backup_coverage_has(coverage, 100, "node1", NULL));
    g_assert_false(backup_coverage_has(coverage, 101, "node1", "db"));
    g_assert_true(backup_coverage_has(coverage, 101, "node1", "web"));
    g_assert_true(backup_coverage_has(coverage, 200, "node2", NULL));
    g_assert_false(backup_coverage_has(coverage, 201, "node2", NULL));
}

static void
test_selection_conflicts(void)
{
    static const struct {
        const char *keys;
        bool valid;
    } cases[] = {
        { "", false },
        { "\tall 0\n", false },
        { "\tvmid 100\n\tall 1\n", false },
        { "\tvmid 100\n\texclude 101\n", false },
        { "\tvmid 100\n\tpool a\n", false },
        { "\tall 1\n\tpool a\n", false },
        { "\tvmid 100\n\tall 0\n", true },
        { "\texclude 100\n", true },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autofree char *text = g_strconcat("vzdump: job\n", cases[i].keys, NULL);
        g_autoptr(QSectionConfig) config = q_section_config_parse(text);
        g_autoptr(GHashTable) options = backup_job_options(q_section_config_find(config, "job"));

        g_test_message("%s", text);
        g_assert_cmpint(backup_selection_check(options, NULL), ==, cases[i].valid);
    }
}

static int64_t
every_hour(int64_t after_s, gpointer data)
{
    return (after_s / 3600 + 1) * 3600;
}

static BackupJobStep
advance(BackupJobState *state, int64_t now_s, int64_t quorate_since_s, bool repeat_missed)
{
    BackupJobClock clock = { "hourly", repeat_missed, every_hour, NULL, now_s, quorate_since_s };

    return backup_job_state_advance(state, &clock);
}

static void
test_due(void)
{
    g_autoptr(BackupJobState) state = backup_job_state_parse(NULL);

    g_assert_cmpint(advance(state, 4000, 0, true), ==, BACKUP_JOB_CHANGED); /* new: not missed */
    g_assert_cmpint(advance(state, 7199, 0, false), ==, BACKUP_JOB_WAITS);
    g_assert_cmpint(advance(state, 7200, 0, false), ==, BACKUP_JOB_DUE);
    g_assert_cmpint(advance(state, 7201, 0, false), ==, BACKUP_JOB_WAITS);
    /* A node that has just booted does not skip a run that the others are about to begin. */
    g_assert_cmpint(advance(state, 10801, 10801, false), ==, BACKUP_JOB_DUE);
    g_assert_cmpint(advance(state, 14500, 14499, false), ==, BACKUP_JOB_MISSED);
    g_assert_nonnull(strstr(state->result, "missed"));
    g_assert_cmpint(advance(state, 14501, 14499, true), ==, BACKUP_JOB_WAITS);
    g_assert_cmpint(advance(state, 90100, 90099, true), ==, BACKUP_JOB_DUE);
    g_assert_cmpint(advance(state, 90101, 90099, true), ==, BACKUP_JOB_WAITS); /* only once */
    g_assert_cmpint(advance(state, 100, 0, true), ==, BACKUP_JOB_WAITS);       /* a wrong clock */
    g_assert_cmpint(advance(state, 3600, 0, true), ==, BACKUP_JOB_DUE);
}

/* Returns: whether a run began */
static bool
tick(BackupJobState *state, int64_t now_s)
{
    bool due = advance(state, now_s, 0, false) == BACKUP_JOB_DUE;

    state->run_s = due ? now_s : state->run_s;
    return due;
}

static void
test_clock_jumps(void)
{
    const int64_t hour_s = 3600, noon_s = 1000 * hour_s;
    g_autoptr(BackupJobState) state = backup_job_state_parse(NULL);

    g_assert_false(tick(state, noon_s - 100));
    g_assert_true(tick(state, noon_s));
    for (int i = 20; i < 60; i++) { /* a clock that flaps */
        g_assert_false(tick(state, noon_s - 2 * hour_s + i));
        g_assert_false(tick(state, noon_s + i));
    }
    state->since_s = noon_s - 2 * hour_s; /* as an earlier release with a slow clock stores it */
    g_assert_false(tick(state, noon_s + 100));
    g_assert_true(tick(state, noon_s + hour_s));

    /* Set back by ten minutes: the scheduled time passes again. */
    for (int64_t now_s = noon_s + hour_s - 600; now_s < noon_s + 2 * hour_s; now_s++) {
        g_assert_false(tick(state, now_s));
    }
    g_assert_true(tick(state, noon_s + 2 * hour_s));

    /* A year ahead and back: one run for the jump, then the usual times. */
    g_assert_true(tick(state, noon_s + 8760 * hour_s + 100));
    g_assert_false(tick(state, noon_s + 8760 * hour_s + 101));
    g_assert_false(tick(state, noon_s + 2 * hour_s + 200));
    g_assert_true(tick(state, noon_s + 3 * hour_s));
    g_assert_false(tick(state, noon_s + 3 * hour_s + 1));
}

/* Returns: the number of overdue VMs */
static guint
begin(BackupJobState *state, const char *list)
{
    g_autoptr(GArray) vmids = backup_vmid_list(list);
    g_autoptr(GHashTable) online = g_hash_table_new(g_str_hash, g_str_equal);

    g_hash_table_add(online, (char *)"node1");
    g_autoptr(GArray) overdue = backup_job_state_begin(state, vmids, online, 1000);
    return overdue->len;
}

static void
store_and_load(BackupJobState **state)
{
    g_autofree char *text = backup_job_state_text(*state);

    backup_job_state_free(*state);
    *state = backup_job_state_parse(text);
}

static void
test_tries(void)
{
    g_autoptr(BackupJobState) state = backup_job_state_parse("damaged");
    g_autoptr(GError) error = NULL;

    begin(state, "101,100,100,102");
    g_assert_true(backup_job_state_claim(state, 100, "node1", NULL));
    backup_job_state_finish(state, 100, NULL);
    g_assert_false(backup_job_state_claim(state, 100, "node2", NULL)); /* only once */
    for (int i = 0; i < BACKUP_TRIES_MAX; i++) {
        g_assert_true(backup_job_state_claim(state, 101, "node2", NULL)); /* the node dies */
        g_assert_true(backup_job_state_claim(state, 102, "node2", NULL));
        g_assert_null(state->result);
        backup_job_state_interrupt(state, 102, "cancelled");
        store_and_load(&state);
    }
    g_assert_false(backup_job_state_claim(state, 101, "node1", &error));
    g_assert_error(error, Q_ERROR, Q_ERROR_FULL);
    g_assert_cmpstr(state->result, ==, "2 of 3 backups failed; VM 102: cancelled");
}

static void
test_overdue(void)
{
    g_autoptr(BackupJobState) state = backup_job_state_parse(NULL);

    begin(state, "100,101,102");
    backup_job_state_claim(state, 100, "node1", NULL);
    backup_job_state_claim(state, 101, "offline", NULL);
    g_assert_cmpuint(begin(state, "100,101"), ==, 2);
    g_assert_nonnull(strstr(state->result, "VM 101: not backed up before"));
    g_assert_cmpint(backup_job_state_find(state, 101)->tries, ==, 0);
    backup_job_state_finish(state, 100, NULL);
    backup_job_state_drop(state, 101);
    g_assert_cmpstr(state->result, ==, "OK");
}

static void
test_missed_vms(void)
{
    enum { RUN = 1000, LATE = RUN + BACKUP_GRACE_S + 1 };
    static const struct {
        BackupVmNode node;
        int64_t now_s;
        bool missed;
    } cases[] = {
        { { .online = false }, RUN, true },
        { { .online = false }, RUN + 60, false }, /* it may be rebooting */
        { { .online = false }, LATE, true },
        { { .fails_over = true }, RUN, false },
        { { .fails_over = true }, LATE, false },
        { { .online = true, .online_since_s = 1 }, LATE, false }, /* a long run */
        { { .online = true, .online_since_s = RUN + 60 }, LATE, false },
        { { .online = true, .online_since_s = LATE }, LATE, true },
    };
    BackupJobState state = { .run_s = RUN };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_test_message("case %zu", i);
        g_assert_cmpint(backup_job_state_is_missed(&state, &cases[i].node, cases[i].now_s), ==,
                        cases[i].missed);
    }
}

static void
test_failed_run(void)
{
    g_autoptr(BackupJobState) state = backup_job_state_parse(NULL);

    begin(state, "");
    backup_job_state_fail_run(state, "no pool");
    g_assert_cmpstr(state->result, ==, "no pool");
    begin(state, "100");
    backup_job_state_finish(state, 100, NULL);
    g_assert_cmpstr(state->result, ==, "OK");
}

static void
test_failed_steps(void)
{
    g_autoptr(BackupJobState) state = backup_job_state_parse(nullptr);

    begin(state, "100,101");
    backup_job_state_fail_step(state, BACKUP_STEP_RETENTION);
    backup_job_state_finish(state, 100, nullptr);
    g_assert_null(state->failed_steps); /* the run is not complete */
    g_autofree char *text = backup_job_state_text(state);
    g_autoptr(BackupJobState) next = backup_job_state_parse(text);
    backup_job_state_fail_step(next, BACKUP_STEP_RETENTION);
    backup_job_state_finish(next, 101, nullptr);
    g_assert_cmpstr(next->result, ==, "OK");
    g_assert_cmpstr(next->failed_steps, ==, "retention");

    backup_job_state_fail_step(next, BACKUP_STEP_CONFIGURATION);
    backup_job_state_fail_run(next, "no directory");
    g_assert_cmpstr(next->failed_steps, ==, "configuration retention");
    begin(next, "100");
    g_assert_nonnull(next->failed_steps); /* until another run has succeeded */
    backup_job_state_finish(next, 100, nullptr);
    g_assert_null(next->failed_steps);
}

static int64_t
every_thousand(int64_t after_s, gpointer data)
{
    return (after_s / 1000 + 1) * 1000;
}

static void
test_age(void)
{
    static const struct {
        int64_t last_s, created_s, now_s;
        const char *state;
        bool is_overdue;
    } cases[] = {
        { 1050, 0, 1999, "{\"run\":1000}", false },
        { 1050, 0, 2005, "{\"run\":1000}", false }, /* the run has not begun */
        { 1050, 0, 2500, "{\"run\":2000,\"pending\":[100]}", false },
        { 1050, 0, 2500, "{\"run\":2000}", true },                   /* its backup has failed */
        { 1050, 0, 2500, "{\"run\":1000}", true },                   /* the run was missed */
        { 1050, 0, 3500, "{\"run\":3000,\"pending\":[100]}", true }, /* it never gets its turn */
        { 0, 500, 900, "{}", false },
        { 0, 500, 1500, "{\"run\":1000,\"pending\":[100]}", false },
        { 0, 500, 1500, "{\"run\":1000}", true },
        { 0, 1200, 1500, "{\"run\":1000}", false }, /* newer than the last run */
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(BackupJobState) state = backup_job_state_parse(cases[i].state);
        BackupJobClock clock = { .next = every_thousand, .now_s = cases[i].now_s };
        BackupVmTimes vm = { 100, cases[i].last_s, cases[i].created_s };

        g_test_message("case %zu", i);
        g_assert_cmpint(backup_is_overdue(&vm, state, &clock), ==, cases[i].is_overdue);
    }
}

static void
test_success_at_size_limit(void)
{
    static const char whole[] = "{\"100\":5,\"101\":6,\"102\":7,\"places\":{"
                                "\"100\":{\"found\":0,\"storage\":\"nas\"},"
                                "\"101\":{\"storage\":\"nas\"},\"102\":{\"storage\":\"nas\"}}}";
    g_autoptr(JsonObject) times = q_json_parse_object(whole, -1, NULL);
    g_autofree char *fitting = backup_success_text(times, strlen(whole));
    g_autofree char *shortened = backup_success_text(times, strlen(whole) - 1);

    g_assert_cmpstr(fitting, ==, whole);
    g_assert_cmpstr(shortened, ==,
                    "{\"100\":5,\"101\":6,\"102\":7,\"places\":{"
                    "\"100\":{\"found\":0,\"storage\":\"nas\"},\"102\":{\"storage\":\"nas\"}}}");
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/backup/coverage", test_coverage);
    g_test_add_func("/backup/selection-conflicts", test_selection_conflicts);
    g_test_add_func("/backup/due", test_due);
    g_test_add_func("/backup/jobs/clock-jumps", test_clock_jumps);
    g_test_add_func("/backup/tries", test_tries);
    g_test_add_func("/backup/overdue", test_overdue);
    g_test_add_func("/backup/missed-vms", test_missed_vms);
    g_test_add_func("/backup/failed-run", test_failed_run);
    g_test_add_func("/backup/failed-steps", test_failed_steps);
    g_test_add_func("/backup/age", test_age);
    g_test_add_func("/backup/success-at-size-limit", test_success_at_size_limit);
    return g_test_run();
}
