#include <pthread.h>
#include <time.h>
#include "ha/host_priv.h"
#include "sys/clock.h"

/*
 * The CRM renews its lease between its steps. With thousands of resources on a busy host, two steps
 * can take longer than the lease lives, and the next master would be just as slow. So the lease
 * thread renews it while the main thread is computing. A main thread that is blocked uses no CPU
 * time, and loses the lease as soon as it would without this file.
 */

enum {
    CHECK_MS = 250,
    IDLE_CHECK_MS = 1000,
    BUSY_MAX_MS = 20000, /* a longer step is taken for an endless loop */
};

static int64_t
main_cpu_ns(const HaHost *host)
{
    struct timespec used = { 0 };

    clock_gettime(host->busy.clock, &used);
    return ((int64_t)used.tv_sec * 1000000000) + used.tv_nsec;
}

static int64_t
renew_if_busy(gpointer data)
{
    HaHost *host = data;
    HaBusy *busy = &host->busy;
    int64_t now_ms = q_clock_boot_ms();
    HaGeneration generation;
    HaTime heard;

    if (busy->held_ms == 0 || now_ms - busy->held_ms >= BUSY_MAX_MS
        || !ha_keeper_heard(host->own, &generation, &heard)) {
        return now_ms + IDLE_CHECK_MS;
    }
    int64_t due_ms = MAX(busy->held_ms + host->timing.renew_ms, busy->checked_ms) + CHECK_MS;
    if (now_ms < due_ms) {
        return due_ms;
    }
    int64_t cpu_ns = main_cpu_ns(host);
    if (busy->checked_ms > busy->held_ms && cpu_ns > busy->cpu_ns) {
        ha_keeper_hold(host->own, &host->timing, &(HaLease){ .renew = true });
    }
    busy->checked_ms = now_ms;
    busy->cpu_ns = cpu_ns;
    return now_ms + CHECK_MS;
}

void
ha_host_start_renewals(HaHost *host)
{
    pthread_getcpuclockid(pthread_self(), &host->busy.clock);
    ha_lease_thread_start(host->thread, renew_if_busy, host);
}

void
ha_host_end_renewals(HaHost *host, int64_t step_began_ms)
{
    g_autoptr(HaLeaseLock) lock = ha_lease_lock(host->thread);

    if (host->busy.held_ms < step_began_ms) {
        host->busy.held_ms = 0;
    }
}
