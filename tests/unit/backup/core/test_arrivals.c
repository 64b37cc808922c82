#include "backup/core/arrivals.h"

enum { NOW = 1800000000, MINUTE = 60, HOUR = 3600, YEAR = 365 * 24 * HOUR };

static ArrivalsVerdict
judge(const SiteBackup *rows, guint count, int64_t lock_s, const ArrivalsWatch *watch,
      int64_t now_s)
{
    g_autoptr(GArray) backups = g_array_new(FALSE, FALSE, sizeof(SiteBackup));
    g_autoptr(GArray) locks = g_array_new(FALSE, FALSE, sizeof(int64_t));

    g_array_append_vals(backups, rows, count);
    g_array_append_vals(locks, &lock_s, lock_s != 0);
    return arrivals_judge(backups, locks, watch, now_s);
}

static void
test_quiet_time(void)
{
    /* clang-format off */
    static const struct { const char *name; int64_t period_s, gap_s, took_s, wait_s; } cases[] = {
        { "a manual backup",       0,           24 * HOUR,   0,    MINUTE },
        { "a job every minute",    MINUTE,      MINUTE,      0,    2 * MINUTE },
        { "every 15 minutes",      15 * MINUTE, 24 * HOUR,   0,    20 * MINUTE },
        { "from cron",             0,           15 * MINUTE, 0,    20 * MINUTE },
        { "a daily job",           24 * HOUR,   24 * HOUR,   0,    20 * MINUTE },
        { "a forged period",       G_MAXINT64,  24 * HOUR,   0,    20 * MINUTE },
        { "a backup of an hour",   15 * MINUTE, HOUR,        HOUR, 80 * MINUTE },
    };
    /* clang-format on */

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        int64_t start_s = NOW - 2 * HOUR;
        SiteBackup rows[] = {
            { "a", 100, start_s - cases[i].gap_s },
            { "a", 100, start_s, start_s + cases[i].took_s, cases[i].period_s },
            { "b", 101, start_s - 5 * MINUTE },
        };

        g_test_message("%s", cases[i].name);
        ArrivalsVerdict verdict = judge(rows, 3, 0, &(ArrivalsWatch){ .seen_s = NOW }, NOW);
        g_assert_cmpint(verdict.allowed_s, ==, start_s + cases[i].wait_s);
        g_assert_false(verdict.has_bad_dates);
    }
}

static void
test_future_dates_delay_once(void)
{
    SiteBackup rows[] = { { "a", 100, NOW - HOUR, 0, 15 * MINUTE }, { "a", 100, NOW + YEAR } };
    ArrivalsWatch watch = { 0 };

    for (int64_t now_s = NOW; now_s < NOW + HOUR; now_s += 10 * MINUTE) {
        g_assert_true(arrivals_observe(&watch, 7, 2, 0, now_s) == (now_s == NOW));
        ArrivalsVerdict verdict = judge(rows, 2, NOW + YEAR, &watch, now_s);
        g_assert_cmpint(verdict.allowed_s, ==, NOW + 20 * MINUTE);
        g_assert_true(verdict.has_bad_dates);
    }
}

static void
test_slow_clock_is_observed(void)
{
    SiteBackup row = { "a", 100, NOW - 5 * HOUR, 0, 15 * MINUTE };
    ArrivalsWatch watch = { 0 };

    arrivals_observe(&watch, 1, 3, 0, NOW - HOUR);
    g_assert_cmpint(judge(&row, 1, 0, &watch, NOW).allowed_s, <, NOW);
    arrivals_observe(&watch, 2, 3, NOW - MINUTE, NOW); /* one added, one pruned */
    g_assert_cmpint(judge(&row, 1, 0, &watch, NOW).allowed_s, ==, NOW + 19 * MINUTE);
}

static void
test_other_changes_do_not_delay(void)
{
    SiteBackup row = { "a", 100, NOW - HOUR, 0, 15 * MINUTE };
    ArrivalsWatch watch = { 0 };

    arrivals_observe(&watch, 1, 3, 0, NOW - YEAR);
    arrivals_observe(&watch, 2, 9, 0, NOW); /* at any time since a rehearsal */
    g_assert_cmpint(judge(&row, 1, 0, &watch, NOW).allowed_s, <, NOW);
    g_assert_true(arrivals_observe(&watch, 3, 5, NOW, NOW + 1)); /* the server's retention */
    g_assert_cmpint(judge(&row, 1, 0, &watch, NOW + 1).allowed_s, <, NOW);

    arrivals_observe(&watch, 4, 6, NOW + YEAR, NOW + YEAR);
    arrivals_observe(&watch, 4, 6, 0, NOW); /* our clock was wrong */
    g_assert_cmpint(judge(&row, 1, 0, &watch, NOW).allowed_s, <, NOW);
}

static void
test_locks(void)
{
    SiteBackup row = { "a", 100, NOW - HOUR };
    ArrivalsWatch watch = { .seen_s = NOW };
    ArrivalsVerdict verdict = judge(&row, 1, NOW - 5 * MINUTE, &watch, NOW);

    g_assert_true(verdict.is_locked);
    g_assert_cmpint(verdict.allowed_s, ==, NOW + MINUTE);
    g_assert_cmpint(judge(&row, 1, NOW - 7 * MINUTE, &watch, NOW).allowed_s, <, NOW);
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/arrivals/quiet-time", test_quiet_time);
    g_test_add_func("/arrivals/future-dates-delay-once", test_future_dates_delay_once);
    g_test_add_func("/arrivals/slow-clock-is-observed", test_slow_clock_is_observed);
    g_test_add_func("/arrivals/other-changes-do-not-delay", test_other_changes_do_not_delay);
    g_test_add_func("/arrivals/locks", test_locks);
    return g_test_run();
}
