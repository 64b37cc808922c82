#include "../cfs/socket_world.h"
#include "runner/runner.h"
#include "sys/wait.h"

/* A runner with a real quorate-cfsd. */

constexpr int64_t WAIT_MS = 60000;

#define assert_soon(condition)                                                                     \
    for (QWait wait = q_wait_begin(WAIT_MS, 5); !(condition);) {                                   \
        g_assert_true(q_wait_pause(&wait, nullptr));                                               \
    }

typedef struct {
    _Atomic int running, runs, resumed, last_runs, failures_left;
    _Atomic bool blocks;
} Probe;

static bool
run_probe(JobRun *run, GError **error)
{
    Probe *probe = run->data;

    g_assert_cmpint(++probe->running, ==, 1);
    assert_soon(!probe->blocks);
    probe->resumed += run->is_resumed;
    probe->last_runs += run->is_last;
    probe->running--;
    probe->runs++;
    return probe->failures_left-- <= 0 || q_set_error(error, Q_ERROR_IO, "as requested");
}

static bool
is_late(CfsClient *cfs, const char *name)
{
    g_autofree char *text = cfs_status_get(cfs, nullptr, RUNNER_LATE_KEY "test", nullptr);
    g_autoptr(JsonObject) late = text != nullptr ? q_json_parse_object(text, -1, nullptr) : nullptr;

    return late != nullptr && q_json_int(late, name, 0) > 0;
}

static void
test_blocked_job(const char *socket)
{
    static const JobRow hung_row = { "hung", "hang", run_probe, .deadline_ms = 50 };
    static const JobRow other_row = { "other", "run", run_probe, .interval_ms = 10 };
    static Probe hung = { .blocks = true }, other;
    g_autoptr(CfsClient) cfs = socket_connect(socket);
    Runner *runner = runner_new("test", g_intern_string(socket));
    RunnerJob *job = runner_add(runner, &hung_row, &hung);

    runner_add(runner, &other_row, &other);
    runner_start(runner);
    assert_soon(other.runs > 0);
    runner_wake(job, 0);
    assert_soon(is_late(cfs, "hung"));
    runner_wake(job, 0);
    runner_wake(job, 0);
    int runs = other.runs;
    assert_soon(other.runs > runs + 3);

    socket_restart_daemon(); /* which loses the status key */
    assert_soon(other.resumed >= 2 && is_late(cfs, "hung"));
    hung.blocks = false;
    assert_soon(hung.runs == 2 && !is_late(cfs, "hung"));
    runs = other.runs;
    assert_soon(other.runs > runs + 3);
    g_assert_cmpint(hung.runs, ==, 2);
    runner_stop(runner);
}

static void
test_watch_and_retry(const char *socket)
{
    static const JobRow row = { "watcher", "watch", run_probe, JOB_NEEDS_QUORUM,
                                .paths = { "watched" } };
    static const JobRow exit_row = { "exit", "exit", run_probe, .runs_at_exit = true };
    static Probe watcher, at_exit;
    g_autoptr(CfsClient) cfs = socket_connect(socket);
    Runner *runner = runner_new("test", g_intern_string(socket));

    runner_add(runner, &row, &watcher);
    runner_add(runner, &exit_row, &at_exit);
    runner_start(runner);
    assert_soon(watcher.failures_left < 0); /* it runs at the start */
    watcher.failures_left = 2;
    g_assert_true(cfs_write(cfs, "watched", "1", CFS_ANY, nullptr));
    assert_soon(watcher.failures_left < 0);

    g_assert_cmpint(at_exit.runs, ==, 0);
    runner_stop(runner);
    g_assert_cmpint(at_exit.last_runs, ==, 1);
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, nullptr);
    socket_test("runner/blocked-job", test_blocked_job);
    socket_test("runner/watch-and-retry", test_watch_and_retry);
    return g_test_run();
}
