#include "sys/process.h"
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ptrace.h>
#include <sys/wait.h>
#include <unistd.h>
#include "sys/clock.h"

static void
test_output(void)
{
    const char *argv[] = { "sh", "-c", "cat; echo \"$WORD\"; echo bad >&2; exit 3", NULL };
    const char *env[] = { "WORD=here", NULL };
    g_autofree char *out = NULL, *err = NULL;
    g_autoptr(GError) error = NULL;
    int status = q_run(argv, &(QRunOptions){ .input = "in\n", .env = env }, &out, &err, &error);

    g_assert_no_error(error);
    g_assert_cmpint(status, ==, 3);
    g_assert_cmpstr(out, ==, "in\nhere\n");
    g_assert_cmpstr(err, ==, "bad\n");
    g_assert_false(q_run_ok(argv, NULL, NULL, &error));
    g_assert_cmpstr(error->message, ==, "'sh' failed with status 3: bad");

    const char *silent[] = { "false", NULL };
    g_clear_error(&error);
    g_assert_false(q_run_ok(silent, NULL, NULL, &error));
    g_assert_cmpstr(error->message, ==, "'false' failed with status 1");
}

static void
test_timeout(void)
{
    /* The grandchild holds the pipe: only a kill of the whole group ends this in time. */
    const char *argv[] = { "sh", "-c", "sleep 30 & wait", NULL };
    g_autofree char *out = NULL;
    g_autoptr(GError) error = NULL;
    int64_t began = q_clock_mono_ms();

    g_assert_cmpint(q_run(argv, &(QRunOptions){ .timeout_ms = 100 }, &out, NULL, &error), ==, -1);
    g_assert_error(error, Q_ERROR, Q_ERROR_TIMEOUT);
    g_assert_cmpint(q_clock_mono_ms() - began, <, 10000);
}

/* Its child tells its pid in @path and would go on for a minute. */
static pid_t
run_and_die(const char *path, bool outlives)
{
    const char *argv[] = { "sh", "-c", "echo $$ > $FILE.new; mv $FILE.new $FILE; exec sleep 60",
                           NULL };
    g_autofree char *variable = g_strdup_printf("FILE=%s", path);
    const char *env[] = { variable, NULL };
    g_autofree char *text = NULL;
    pid_t parent = fork();

    if (parent == 0) {
        q_run(argv, &(QRunOptions){ .env = env, .outlives = outlives }, NULL, NULL, NULL);
        _exit(0);
    }
    while (!g_file_get_contents(path, &text, NULL, NULL)) {
        g_usleep(2000);
    }
    unlink(path);
    kill(parent, SIGKILL);
    waitpid(parent, NULL, 0);
    return strtol(text, NULL, 10);
}

static void
test_left_behind(void)
{
    g_autofree char *folder = g_dir_make_tmp("quorate-XXXXXX", NULL);
    g_autofree char *path = g_build_filename(folder, "pid", NULL);
    pid_t child = run_and_die(path, false);
    int64_t end_ms = q_clock_mono_ms() + 10000;

    while (q_process_alive(child, q_process_start_ticks(child)) && q_clock_mono_ms() < end_ms) {
        g_usleep(2000);
    }
    g_assert_cmpint(q_clock_mono_ms(), <, end_ms);

    child = run_and_die(path, true);
    g_usleep(50 * 1000);
    g_assert_true(q_process_alive(child, q_process_start_ticks(child)));
    kill(child, SIGKILL);
    rmdir(folder);
}

static void
test_missing(void)
{
    const char *argv[] = { "quorate-no-such-program", NULL };
    g_autoptr(GError) error = NULL;

    g_assert_cmpint(q_run(argv, NULL, NULL, NULL, &error), ==, -1);
    g_assert_error(error, Q_ERROR, Q_ERROR_NOT_FOUND);
}

static void
test_large_output(void)
{
    const char *argv[] = { "head", "-c", "3000000", "/dev/zero", NULL };
    g_autofree char *out = NULL;

    g_assert_cmpint(q_run(argv, NULL, &out, NULL, NULL), ==, 0);
}

static void
test_alive(void)
{
    uint64_t ticks = q_process_start_ticks(getpid());

    g_assert_cmpuint(ticks, >, 0);
    g_assert_true(q_process_alive(getpid(), ticks));
    g_assert_false(q_process_alive(getpid(), ticks + 1));
    g_assert_cmpuint(q_process_start_ticks(-5), ==, 0);
}

static void
test_names(void)
{
    g_autofree char *boot = q_boot_id(), *node = q_node_name();

    g_assert_cmpuint(strlen(boot), >, 37);
    g_assert_null(strchr(node, '.'));
}

typedef struct {
    pid_t child, tracer;
    bool traced;
} Stuck;

/* A process cannot be collected while its tracer does not look at it: to its parent that is the
 * same as uninterruptible sleep. */
static bool
make_stuck(const char *out, gpointer data)
{
    Stuck *stuck = data;
    int done[2];

    if (strchr(out, '\n') == NULL) {
        return true;
    }
    stuck->child = (pid_t)g_ascii_strtoll(out, NULL, 10);
    g_assert_cmpint(pipe(done), ==, 0);
    stuck->tracer = fork();
    if (stuck->tracer == 0) {
        bool traced = ptrace(PTRACE_SEIZE, stuck->child, NULL, NULL) == 0;
        _exit(write(done[1], &traced, 1) == 1 ? (int)sleep(600) : 1);
    }
    g_assert_cmpint(read(done[0], &stuck->traced, 1), ==, 1);
    close(done[0]);
    close(done[1]);
    return false;
}

static void
test_unkillable(void)
{
    const char *argv[] = { "sh", "-c", "echo $$; exec sleep 600", NULL };
    Stuck stuck = { 0 };
    QRunOptions options = { .tick = make_stuck, .tick_ms = 10, .data = &stuck };
    g_autofree char *out = NULL;

    g_assert_cmpint(q_run(argv, &options, &out, NULL, NULL), ==, -1);
    bool outlived = kill(stuck.child, 0) == 0;
    kill(stuck.tracer, SIGKILL);
    waitpid(stuck.tracer, NULL, 0);
    if (!stuck.traced) {
        g_test_skip("ptrace is not permitted");
        return;
    }
    g_assert_true(outlived);
    while (kill(stuck.child, 0) == 0) { /* no zombie stays */
        g_usleep(10000);
    }
}

static bool
cancel_when_closed(const char *out, gpointer calls)
{
    enum { CALLS = 20 };

    return *out == '\0' || ++*(int *)calls < CALLS;
}

static void
test_cancel_without_outputs(void)
{
    const char *argv[] = { "sh", "-c", "echo closing; exec sleep 600 >&- 2>&-", NULL };
    int calls = 0;
    QRunOptions options = {
        .timeout_ms = 20000, .tick = cancel_when_closed, .tick_ms = 50, .data = &calls
    };
    g_autoptr(GError) error = NULL;

    g_assert_false(q_run_ok(argv, &options, NULL, &error));
    g_assert_error(error, Q_ERROR, Q_ERROR_BUSY);
}

static uint64_t
count_calls(pid_t child, gpointer data)
{
    return ++*(uint64_t *)data;
}

static uint64_t
count_nothing(pid_t child, gpointer data)
{
    return 1;
}

static void
test_progress_elsewhere(void)
{
    const char *const waiting[] = { "sleep", "5", NULL };
    uint64_t calls = 0;
    QRunOptions options = { .stall_ms = 2000, .progress = count_calls, .data = &calls };

    g_assert_true(q_run_ok(waiting, &options, NULL, NULL));
    options = (QRunOptions){ .stall_ms = 100, .progress = count_nothing };
    g_assert_false(q_run_ok(waiting, &options, NULL, NULL));
}

static void
test_stall(void)
{
    const char *const printing[] = { "sh", "-c",
                                     "for i in 1 2 3 4 5 6 7 8; do echo; sleep 0.5; done", NULL };
    const char *const reading[] = {
        "sh", "-c",
        "for i in 1 2 3 4 5 6 7 8; do head -c 1M /dev/zero > /dev/null; sleep 0.5; done", NULL
    };
    const char *const waiting[] = { "sh", "-c", "echo begun; sleep 600", NULL };
    g_autoptr(GError) error = NULL;

    g_assert_true(q_run_ok(printing, &(QRunOptions){ .stall_ms = 3000 }, NULL, NULL));
    g_assert_true(q_run_ok(reading, &(QRunOptions){ .stall_ms = 3000 }, NULL, NULL));
    g_assert_false(q_run_ok(waiting, &(QRunOptions){ .stall_ms = 100 }, NULL, &error));
    g_assert_error(error, Q_ERROR, Q_ERROR_TIMEOUT);
    g_assert_nonnull(strstr(error->message, "no progress"));
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/process/output", test_output);
    g_test_add_func("/process/timeout", test_timeout);
    g_test_add_func("/process/stall", test_stall);
    g_test_add_func("/process/progress-elsewhere", test_progress_elsewhere);
    g_test_add_func("/process/left-behind", test_left_behind);
    g_test_add_func("/process/unkillable", test_unkillable);
    g_test_add_func("/process/missing", test_missing);
    g_test_add_func("/process/large-output", test_large_output);
    g_test_add_func("/process/cancel-without-outputs", test_cancel_without_outputs);
    g_test_add_func("/process/alive", test_alive);
    g_test_add_func("/process/names", test_names);
    return g_test_run();
}
