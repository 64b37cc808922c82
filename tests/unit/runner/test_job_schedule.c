#include <glib.h>
#include "runner/core/job_schedule.h"

static void
test_next_run(void)
{
    /* clang-format off */
    static const struct {
        const char *name;
        int64_t interval_ms, began_ms, ended_ms, again_ms;
        JobOutcome outcome;
        int64_t due_ms;
    } cases[] = {
        { "no interval",                    0,     5,     9,     0,    JOB_SUCCEEDED, JOB_NEVER },
        { "a multiple of the interval",     1000,  1003,  1020,  0,    JOB_SUCCEEDED, 2000 },
        { "also after a wake",              60000, 61000, 61500, 0,    JOB_SUCCEEDED, 120000 },
        { "a run that takes no time",       1000,  1000,  1000,  0,    JOB_SUCCEEDED, 2000 },
        { "a slow run pauses",              1000,  1000,  1990,  0,    JOB_SUCCEEDED, 2990 },
        { "missed runs are not repeated",   1000,  1000,  90500, 0,    JOB_SUCCEEDED, 91500 },
        { "its own pause, longer",          1000,  1000,  1010,  9000, JOB_SUCCEEDED, 10010 },
        { "its own pause, after a failure", 0,     1000,  1010,  9000, JOB_FAILED,    10010 },
        { "a failure is retried early",     60000, 60000, 60010, 0,    JOB_FAILED,    60260 },
        { "but not later than usual",       100,   1000,  1010,  0,    JOB_FAILED,    1100 },
        { "a skipped run is not",           60000, 60000, 60010, 0,    JOB_SKIPPED,   120000 },
        { "unless it has no interval",      0,     1000,  1010,  0,    JOB_SKIPPED,   1260 },
    };
    /* clang-format on */

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        JobSchedule job = job_schedule_new(cases[i].interval_ms, 0);

        g_test_message("%s", cases[i].name);
        job_schedule_wake(&job, cases[i].began_ms);
        g_assert_true(job_schedule_begin(&job, cases[i].began_ms));
        job_schedule_end(&job, cases[i].outcome, cases[i].again_ms, cases[i].ended_ms);
        g_assert_cmpint(job.due_ms, ==, cases[i].due_ms);
    }
}

static void
test_wake(void)
{
    JobSchedule job = job_schedule_new(60000, 0);

    g_assert_false(job_schedule_begin(&job, 59999));
    job_schedule_wake(&job, 200);
    job_schedule_wake(&job, 300); /* a stream of changes does not postpone it */
    g_assert_false(job_schedule_begin(&job, 199));
    g_assert_true(job_schedule_begin(&job, 200));

    job_schedule_wake(&job, 210);
    job_schedule_wake(&job, 220);
    g_assert_false(job_schedule_begin(&job, 230)); /* it is running */
    job_schedule_end(&job, JOB_SUCCEEDED, 5000, 240);
    g_assert_true(job_schedule_begin(&job, 240)); /* once for both wakes */
    job_schedule_end(&job, JOB_SUCCEEDED, 0, 250);
    g_assert_cmpint(job.due_ms, ==, 60000);
}

static int64_t
pause_after(JobSchedule *job, JobOutcome outcome, int64_t now_ms)
{
    job_schedule_wake(job, now_ms);
    g_assert_true(job_schedule_begin(job, now_ms));
    job_schedule_end(job, outcome, 0, now_ms);
    return job->due_ms - now_ms;
}

static void
test_backoff(void)
{
    static const int64_t pauses_ms[] = { 250, 500, 1000, 2000, 4000, 8000, 16000, 30000, 30000 };
    JobSchedule job = job_schedule_new(0, 0);
    int64_t now_ms = 0;

    for (size_t i = 0; i < G_N_ELEMENTS(pauses_ms); now_ms += pauses_ms[i++]) {
        g_assert_cmpint(pause_after(&job, JOB_FAILED, now_ms), ==, pauses_ms[i]);
    }
    pause_after(&job, JOB_SUCCEEDED, now_ms);
    g_assert_cmpint(pause_after(&job, JOB_FAILED, now_ms), ==, 250);
}

static void
test_deadline(void)
{
    JobSchedule job = job_schedule_new(1000, 30000), endless = job_schedule_new(1000, 0);

    g_assert_cmpint(job_schedule_late_ms(&job), ==, JOB_NEVER);
    g_assert_true(job_schedule_begin(&job, 1500) && job_schedule_begin(&endless, 1500));
    g_assert_cmpint(job_schedule_late_ms(&job), ==, 31500);
    g_assert_cmpint(job_schedule_late_ms(&endless), ==, JOB_NEVER);
    job_schedule_end(&job, JOB_FAILED, 0, 40000);
    g_assert_cmpint(job_schedule_late_ms(&job), ==, JOB_NEVER);
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, nullptr);
    g_test_add_func("/runner/schedule/next-run", test_next_run);
    g_test_add_func("/runner/schedule/wake", test_wake);
    g_test_add_func("/runner/schedule/backoff", test_backoff);
    g_test_add_func("/runner/schedule/deadline", test_deadline);
    return g_test_run();
}
