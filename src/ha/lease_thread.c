#include "ha/lease_thread.h"
#include <pthread.h>
#include "sys/clock.h"
#include "sys/realtime.h"

enum {
    PRIORITY = 75, /* above the main loop, below the thread that kills (local_end.c) */
    FDS_MAX = 16,  /* polled: cfsd, watchdogd and the context's own wakeup */
};

struct HaLeaseThread {
    GMainContext *context;
    pthread_mutex_t lock;
    GThread *thread;
    bool stop; /* under lock */
    HaLeaseStep step;
    gpointer data;
};

HaLeaseLock *
ha_lease_lock(HaLeaseThread *thread)
{
    if (thread != NULL) {
        pthread_mutex_lock(&thread->lock);
    }
    return thread;
}

void
ha_lease_unlock(HaLeaseLock *lock)
{
    if (lock != NULL) {
        pthread_mutex_unlock(&lock->lock);
    }
}

/* g_main_context_iteration(), with the lock released during the poll. */
static void
iterate(HaLeaseThread *thread, int64_t wake_ms)
{
    GPollFD fds[FDS_MAX];
    int priority;
    int timeout_ms;

    g_main_context_prepare(thread->context, &priority);
    int count = g_main_context_query(thread->context, priority, &timeout_ms, fds, FDS_MAX);
    int left_ms = (int)MAX(wake_ms - q_clock_boot_ms(), 1);
    g_assert(count <= FDS_MAX);
    ha_lease_unlock(thread);
    g_poll(fds, count, timeout_ms < 0 ? left_ms : MIN(timeout_ms, left_ms));
    ha_lease_lock(thread);
    if (g_main_context_check(thread->context, priority, fds, count)) {
        g_main_context_dispatch(thread->context);
    }
}

static gpointer
run(gpointer data)
{
    HaLeaseThread *thread = data;

    q_realtime_thread(PRIORITY);
    g_main_context_push_thread_default(thread->context);
    ha_lease_lock(thread);
    while (!thread->stop) {
        iterate(thread, thread->step(thread->data));
    }
    ha_lease_unlock(thread);
    g_main_context_pop_thread_default(thread->context);
    return NULL;
}

void
ha_lease_thread_start(HaLeaseThread *thread, HaLeaseStep step, gpointer data)
{
    thread->step = step;
    thread->data = data;
    thread->thread = g_thread_new("lease", run, thread);
}

void
ha_lease_thread_stop(HaLeaseThread *thread)
{
    if (thread == NULL || thread->thread == NULL) {
        return;
    }
    ha_lease_lock(thread);
    thread->stop = true;
    ha_lease_unlock(thread);
    g_main_context_wakeup(thread->context);
    g_thread_join(g_steal_pointer(&thread->thread));
}

GMainContext *
ha_lease_thread_context(HaLeaseThread *thread)
{
    return thread->context;
}

HaLeaseThread *
ha_lease_thread_new(void)
{
    HaLeaseThread *thread = g_new0(HaLeaseThread, 1);
    pthread_mutexattr_t attributes;

    /* Priority inheritance: a holder that is preempted must not keep the lease thread waiting. */
    pthread_mutexattr_init(&attributes);
    pthread_mutexattr_settype(&attributes, PTHREAD_MUTEX_RECURSIVE);
    pthread_mutexattr_setprotocol(&attributes, PTHREAD_PRIO_INHERIT);
    pthread_mutex_init(&thread->lock, &attributes);
    pthread_mutexattr_destroy(&attributes);
    thread->context = g_main_context_new();
    return thread;
}

void
ha_lease_thread_free(HaLeaseThread *thread)
{
    if (thread != NULL) {
        ha_lease_thread_stop(thread);
        g_main_context_unref(thread->context);
        pthread_mutex_destroy(&thread->lock);
        g_free(thread);
    }
}
