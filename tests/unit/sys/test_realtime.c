#include <glib.h>
#include <sched.h>
#include <signal.h>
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

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/sys/realtime/share-processor", test_share_processor);
    g_test_add_func("/sys/realtime/demote", test_demote);
    g_test_add_func("/sys/realtime/session-prioritize", test_session_prioritize);
    return g_test_run();
}
