#include <glib.h>
#include <malloc.h>
#include <sched.h>
#include <signal.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>
#include "sys/realtime.h"

static void
test_share_processor(void)
{
    cpu_set_t before, own, others;
    pid_t partner = fork();

    if (partner == 0) {
        pause();
        _exit(0);
    }
    g_assert_cmpint(sched_getaffinity(0, sizeof before, &before), ==, 0);
    for (unsigned number = 1; number < 4; number++) {
        q_realtime_share_processor(partner, number);
        g_assert_cmpint(sched_getaffinity(0, sizeof own, &own), ==, 0);
        g_assert_cmpint(sched_getaffinity(partner, sizeof others, &others), ==, 0);
        g_assert_true(CPU_EQUAL(&own, &others));
        /* On hardware they stay where they were; else the first choice is kept. */
        g_assert_true(CPU_EQUAL(&own, &before) || CPU_COUNT(&own) == 1);
    }
    kill(partner, SIGKILL);
    waitpid(partner, NULL, 0);
}

static void
test_demote(void)
{
    pid_t other = fork();

    if (other == 0) {
        pause();
        _exit(0);
    }
    int nice_before = getpriority(PRIO_PROCESS, (id_t)other);
    g_assert_false(q_realtime_demote(other));
    g_assert_cmpint(getpriority(PRIO_PROCESS, (id_t)other), ==, nice_before);
    if (sched_setscheduler(other, SCHED_RR, &(struct sched_param){ .sched_priority = 99 }) == 0) {
        g_assert_true(q_realtime_demote(other));
        g_assert_cmpint(sched_getscheduler(other), ==, SCHED_OTHER);
        g_assert_cmpint(getpriority(PRIO_PROCESS, (id_t)other), ==, -20);
    } else {
        g_test_skip("real-time priority is not permitted");
    }
    kill(other, SIGKILL);
    waitpid(other, NULL, 0);
    g_assert_false(q_realtime_demote(other));
}

static void
assert_session_nice(pid_t pid, const char *expected)
{
    g_autofree char *path = g_strdup_printf("/proc/%d/autogroup", pid);
    g_autofree char *text = NULL;

    g_assert_true(g_file_get_contents(path, &text, NULL, NULL));
    g_assert_cmpstr(strstr(text, "nice"), ==, expected);
}

static void
test_session_prioritize(void)
{
    if (geteuid() != 0 || access("/proc/self/autogroup", W_OK) != 0) {
        g_test_skip("needs root and autogroups");
    } else if (!g_test_subprocess()) {
        g_test_trap_subprocess(NULL, 0, G_TEST_SUBPROCESS_INHERIT_STDERR);
        g_test_trap_assert_passed();
    } else {
        g_assert_cmpint(setsid(), ==, getpid());
        pid_t member = fork();
        if (member == 0) {
            pause();
            _exit(0);
        }
        q_session_prioritize(member, true);
        kill(member, SIGKILL);
        waitpid(member, NULL, 0);
        assert_session_nice(getpid(), "nice 0\n");
        q_session_prioritize(getpid(), true);
        assert_session_nice(getpid(), "nice -7\n");
        q_session_prioritize(getpid(), false);
        assert_session_nice(getpid(), "nice 0\n");
    }
}

enum { BUFFER_BYTES = 1 << 20, BUFFERS = 3, ANSWER_BYTES = 1 << 17, THREADS = 8 };

/* As a connection to Corosync does. Each thread starts the next, so each has a heap of its own.
 * Returns the size of all heaps while all threads exist. */
static gpointer
use_buffers(gpointer threads_left)
{
    int left = GPOINTER_TO_INT(threads_left);
    char *buffers[BUFFERS];

    for (int i = 0; i < BUFFERS; i++) {
        buffers[i] = memset(g_malloc(BUFFER_BYTES), 1, BUFFER_BYTES);
    }
    g_autofree char *answer = g_strnfill(ANSWER_BYTES, 'a'); /* keeps the heap from shrinking */
    g_assert_nonnull(answer);
    for (int i = 0; i < BUFFERS; i++) {
        g_free(buffers[i]);
    }
    if (left == 1) {
        return GSIZE_TO_POINTER(mallinfo2().arena);
    }
    return g_thread_join(g_thread_new("buffers", use_buffers, GINT_TO_POINTER(left - 1)));
}

static void
test_returns_large_buffers(void)
{
    if (!g_test_subprocess()) {
        g_test_trap_subprocess(NULL, 0, G_TEST_SUBPROCESS_INHERIT_STDERR);
        g_test_trap_assert_passed();
        return;
    }
    g_log_set_always_fatal(G_LOG_LEVEL_ERROR); /* it warns about what the machine forbids */
    q_realtime_enter(1);
    size_t before = mallinfo2().arena;
    size_t after = GPOINTER_TO_SIZE(use_buffers(GINT_TO_POINTER(THREADS)));
    g_assert_cmpuint(after, <, before + BUFFERS * (size_t)BUFFER_BYTES);
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/sys/realtime/share-processor", test_share_processor);
    g_test_add_func("/sys/realtime/demote", test_demote);
    g_test_add_func("/sys/realtime/session-prioritize", test_session_prioritize);
    g_test_add_func("/sys/realtime/returns-large-buffers", test_returns_large_buffers);
    return g_test_run();
}
