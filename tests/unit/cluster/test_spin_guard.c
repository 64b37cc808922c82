#include <glib/gstdio.h>
#include <sched.h>
#include <signal.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>
#include "cluster/spin_guard.h"

enum { PRIORITY = 1, WAIT_S = 30, SPIN_MAX_S = 5 };

/* A pinned real-time process that busy-waits while *spin is set. */
typedef struct {
    char *directory, *state_path;
    volatile bool *spin;
    pid_t pid;
} Watched;

[[noreturn]] static void
run_watched(const Watched *watched)
{
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    for (;;) {
        int64_t limit_us = g_get_monotonic_time() + SPIN_MAX_S * G_TIME_SPAN_SECOND;

        while (*watched->spin) {
            if (g_get_monotonic_time() > limit_us && sched_getscheduler(0) == SCHED_RR) {
                _exit(1); /* a failing test must not starve the machine */
            }
        }
        g_usleep(20000);
    }
}

static bool
start_watched(Watched *watched)
{
    cpu_set_t one;

    watched->pid = fork();
    if (watched->pid == 0) {
        run_watched(watched);
    }
    CPU_ZERO(&one);
    CPU_SET(sched_getcpu(), &one);
    return sched_setaffinity(watched->pid, sizeof one, &one) == 0
           && sched_setscheduler(watched->pid, SCHED_RR,
                                 &(struct sched_param){ .sched_priority = PRIORITY })
                  == 0;
}

static void
stop_watched(const Watched *watched)
{
    kill(watched->pid, SIGKILL);
    waitpid(watched->pid, NULL, 0);
}

static void
set_up(Watched *watched, gconstpointer data)
{
    watched->directory = g_dir_make_tmp("spin-guard-XXXXXX", NULL);
    watched->state_path = g_build_filename(watched->directory, "state", NULL);
    watched->spin = mmap(NULL, 1, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    if (!start_watched(watched) || g_get_num_processors() < 2) {
        g_test_skip("needs real-time priority and two CPUs");
    }
}

static void
tear_down(Watched *watched, gconstpointer data)
{
    stop_watched(watched);
    g_unlink(watched->state_path);
    g_rmdir(watched->directory);
    g_free(watched->state_path);
    g_free(watched->directory);
}

static int
priority_of(const Watched *watched)
{
    struct sched_param param;

    g_assert_cmpint(sched_getparam(watched->pid, &param), ==, 0);
    return param.sched_priority;
}

static int
cpus_of(const Watched *watched)
{
    cpu_set_t cpus;

    g_assert_cmpint(sched_getaffinity(watched->pid, sizeof cpus, &cpus), ==, 0);
    return CPU_COUNT(&cpus);
}

static void
await_priority(const Watched *watched, int priority)
{
    for (int i = 0; i < WAIT_S * 100 && priority_of(watched) != priority; i++) {
        g_usleep(10000);
    }
    g_assert_cmpint(priority_of(watched), ==, priority);
}

static void
assert_guarded(const Watched *watched)
{
    *watched->spin = true;
    await_priority(watched, 0);
    g_assert_cmpint(cpus_of(watched), >, 1);
    *watched->spin = false;
    await_priority(watched, PRIORITY);
    g_assert_cmpint(cpus_of(watched), ==, 1);
}

static void
test_spin(Watched *watched, gconstpointer data)
{
    if (g_test_failed()) {
        return;
    }
    g_autoptr(SpinGuard) guard = spin_guard_start(watched->pid, watched->state_path);
    assert_guarded(watched);
    assert_guarded(watched);
}

static void
test_next_guard(Watched *watched, gconstpointer data)
{
    if (g_test_failed()) {
        return;
    }
    SpinGuard *first = spin_guard_start(watched->pid, watched->state_path);
    assert_guarded(watched);
    spin_guard_stop(first);
    g_assert_cmpint(priority_of(watched), ==, 0);

    g_autoptr(SpinGuard) second = spin_guard_start(watched->pid, watched->state_path);
    await_priority(watched, PRIORITY);
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add("/cluster/spin-guard/spin", Watched, NULL, set_up, test_spin, tear_down);
    g_test_add("/cluster/spin-guard/next-guard", Watched, NULL, set_up, test_next_guard, tear_down);
    return g_test_run();
}
