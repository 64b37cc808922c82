/*
 * Preloaded into the QEMU of an emulated host: its monotonic clock, and with it every timer and
 * watchdog of the host, runs SLOWDOWN times slower. An emulated host then meets the product's real
 * time limits, and its periodic work leaves CPU time for the test.
 */
#include <dlfcn.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdint.h>
#include <time.h>

#ifndef SLOWDOWN
#define SLOWDOWN 1
#endif
#define NS_PER_S 1000000000
#define YEAR_2001_S 978307200

static __typeof__(clock_gettime) *real_gettime;
static __typeof__(ppoll) *real_ppoll;

static void __attribute__((constructor)) find_real_functions(void)
{
    real_gettime = dlsym(RTLD_NEXT, "clock_gettime");
    real_ppoll = dlsym(RTLD_NEXT, "ppoll");
}

static struct timespec
scaled(struct timespec time, int multiplier, int divisor)
{
    int64_t ns = (time.tv_sec * NS_PER_S + time.tv_nsec) * multiplier / divisor;

    return (struct timespec){ ns / NS_PER_S, ns % NS_PER_S };
}

/* NOLINTBEGIN(readability-inconsistent-declaration-parameter-name): glibc's are reserved names */
int
clock_gettime(clockid_t clock, struct timespec *now)
{
    if (real_gettime == NULL) {
        find_real_functions(); /* another library's constructor runs first */
    }
    int status = real_gettime(clock, now);
    if (status == 0 && clock == CLOCK_MONOTONIC) {
        *now = scaled(*now, 1, SLOWDOWN);
    }
    return status;
}

int
ppoll(struct pollfd *fds, nfds_t count, const struct timespec *timeout, const sigset_t *mask)
{
    struct timespec real = timeout != NULL ? scaled(*timeout, SLOWDOWN, 1) : (struct timespec){ 0 };

    return real_ppoll(fds, count, timeout != NULL ? &real : NULL, mask);
}

/* Depending on its version, QEMU takes deadlines from the monotonic clock or the time of day. */
int
pthread_cond_timedwait(pthread_cond_t *condition, pthread_mutex_t *mutex,
                       const struct timespec *deadline)
{
    if (deadline->tv_sec > YEAR_2001_S) {
        return pthread_cond_clockwait(condition, mutex, CLOCK_REALTIME, deadline);
    }
    struct timespec real = scaled(*deadline, SLOWDOWN, 1);
    return pthread_cond_clockwait(condition, mutex, CLOCK_MONOTONIC, &real);
}
/* NOLINTEND(readability-inconsistent-declaration-parameter-name) */
