#include "cluster/spin_guard.h"
#include <fcntl.h>
#include <sched.h>
#include <stdio.h>
#include <sys/resource.h>
#include <unistd.h>
#include "sys/log.h"
#include "sys/realtime.h"

enum {
    PRIORITY = 99, /* Corosync's: a lower one would never get a CPU that it occupies */
    POLL_MS = 50,
    CALM_MS = 500,
};

/* Times of a thread since its start. */
typedef struct {
    int64_t at_us;
    int64_t running_us;
    int64_t waiting_us; /* for a CPU */
} Sample;

struct SpinGuard {
    char *state_path;
    GThread *thread;
    GMutex mutex;
    GCond stop_requested;
    bool stop;

    pid_t pid;
    int schedstat;    /* of its main thread */
    Sample since;     /* the start of the interval being measured */
    int taken;        /* the real-time priority that was taken away; 0: none */
    cpu_set_t pinned; /* its CPUs before that */
    cpu_set_t freed;  /* and after */
};

static bool
take_sample(const SpinGuard *guard, Sample *sample)
{
    char text[96], *next;
    ssize_t length = pread(guard->schedstat, text, sizeof text - 1, 0);

    if (length <= 0) {
        return false;
    }
    text[length] = '\0';
    sample->at_us = g_get_monotonic_time();
    sample->running_us = g_ascii_strtoll(text, &next, 10) / 1000;
    sample->waiting_us = g_ascii_strtoll(next, NULL, 10) / 1000;
    return true;
}

/* Returns: the priority that an earlier guard took from the same process, or 0 */
static int
read_state(const SpinGuard *guard)
{
    g_autofree char *text = NULL;
    char *next;

    if (!g_file_get_contents(guard->state_path, &text, NULL, NULL)
        || g_ascii_strtoll(text, &next, 10) != guard->pid) {
        return 0;
    }
    int64_t priority = g_ascii_strtoll(next, NULL, 10);
    return priority >= 1 && priority <= PRIORITY ? (int)priority : 0;
}

/* If this fails, the thread only stays at nice -20 should we exit before we restore it. */
static void
write_state(const SpinGuard *guard)
{
    int fd = open(guard->state_path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);

    if (fd >= 0) {
        dprintf(fd, "%d %d\n", (int)guard->pid, guard->taken);
        close(fd);
    }
}

/* Returns: whether the thread had real-time priority */
static bool
demote(SpinGuard *guard)
{
    struct sched_param param;

    if (sched_getparam(guard->pid, &param) != 0 || param.sched_priority == 0) {
        return false;
    }
    guard->taken = param.sched_priority;
    write_state(guard);
    sched_getaffinity(guard->pid, sizeof guard->pinned, &guard->pinned);
    for (int cpu = 0; cpu < CPU_SETSIZE; cpu++) {
        CPU_SET(cpu, &guard->freed);
    }
    sched_setaffinity(guard->pid, sizeof guard->freed, &guard->freed);
    sched_getaffinity(guard->pid, sizeof guard->freed, &guard->freed);
    q_session_prioritize(guard->pid, true); /* a nice value counts only within an autogroup */
    return q_realtime_demote(guard->pid);
}

static void
restore(SpinGuard *guard)
{
    cpu_set_t current;

    if (sched_getaffinity(guard->pid, sizeof current, &current) == 0
        && CPU_EQUAL(&current, &guard->freed)) { /* else it was pinned again meanwhile */
        sched_setaffinity(guard->pid, sizeof guard->pinned, &guard->pinned);
    }
    sched_setscheduler(guard->pid, SCHED_RR,
                       &(struct sched_param){ .sched_priority = guard->taken });
    unlink(guard->state_path);
    guard->taken = 0;
}

/* Returns: false if the process has exited */
static bool
check(SpinGuard *guard)
{
    Sample now;

    if (!take_sample(guard, &now)) {
        return false;
    }
    int64_t elapsed_us = now.at_us - guard->since.at_us;
    int64_t running_us = now.running_us - guard->since.running_us;
    int64_t awake_us = running_us + now.waiting_us - guard->since.waiting_us;

    if (guard->taken == 0) {
        /* A thread that only waited behind another one does not busy-wait itself. */
        if (awake_us * 10 >= elapsed_us * 9 && running_us * 4 >= elapsed_us && demote(guard)) {
            q_info("Corosync is busy-waiting: it runs without real-time priority until it sleeps");
        }
    } else if (elapsed_us < CALM_MS * G_TIME_SPAN_MILLISECOND) {
        return true;
    } else if (awake_us * 2 < elapsed_us) {
        restore(guard);
    }
    guard->since = now;
    return true;
}

static gpointer
guard_thread(gpointer data)
{
    SpinGuard *guard = data;

    q_realtime_thread(PRIORITY);
    g_mutex_lock(&guard->mutex);
    while (!guard->stop) {
        g_cond_wait_until(&guard->stop_requested, &guard->mutex,
                          g_get_monotonic_time() + POLL_MS * G_TIME_SPAN_MILLISECOND);
        guard->stop = guard->stop || !check(guard);
    }
    g_mutex_unlock(&guard->mutex);
    return NULL;
}

SpinGuard *
spin_guard_start(pid_t pid, const char *state_path)
{
    g_autofree char *path = g_strdup_printf("/proc/%d/task/%d/schedstat", (int)pid, (int)pid);
    SpinGuard *guard = g_new0(SpinGuard, 1);

    guard->pid = pid;
    guard->state_path = g_strdup(state_path);
    guard->schedstat = open(path, O_RDONLY | O_CLOEXEC);
    guard->taken = read_state(guard);
    if (sysconf(_SC_NPROCESSORS_ONLN) > 1 && take_sample(guard, &guard->since)) {
        guard->thread = g_thread_new("spin-guard", guard_thread, guard);
    } else if (demote(guard)) {
        /* Even a short busy-wait on the only CPU would starve watchdogd and ksoftirqd. */
        q_notice("Corosync's main thread now runs at nice -20 instead of real-time priority: %s",
                 guard->schedstat < 0 ? "the kernel has no scheduler statistics"
                                      : "this host has one CPU");
    }
    return guard;
}

void
spin_guard_stop(SpinGuard *guard)
{
    Sample sample;

    if (guard == NULL) {
        return;
    }
    if (guard->thread != NULL) {
        g_mutex_lock(&guard->mutex);
        guard->stop = true;
        g_cond_signal(&guard->stop_requested);
        g_mutex_unlock(&guard->mutex);
        g_thread_join(guard->thread);
    }
    if (take_sample(guard, &sample)) { /* the pid is still that process's */
        demote(guard);
    }
    if (guard->schedstat >= 0) {
        close(guard->schedstat);
    }
    g_free(guard->state_path);
    g_free(guard);
}
