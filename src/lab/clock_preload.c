/*
 * Preloaded into every program of a lab host that was made with `up --clocks`. Adds the host's
 * offset to CLOCK_REALTIME, which namespaces cannot do.
 */
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <semaphore.h>
#include <stdint.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>
#include "lab/clock_paths.h"

#define EXPORTED __attribute__((visibility("default")))

/* An absolute time below this is on a monotonic clock. */
enum { UPTIME_MAX_S = 100 * 1000 * 1000 };

static const volatile int64_t *shared_offset_s;

/* Corosync keeps the true time: its libraries pass absolute times to the kernel in other ways too.
 */
__attribute__((constructor)) static void
map_offset(void)
{
    int saved_errno = errno;
    int fd = strcmp(program_invocation_short_name, "corosync") != 0
                 ? open(LAB_CLOCK_DIR "/" LAB_CLOCK_OFFSET, O_RDONLY | O_CLOEXEC)
                 : -1;

    if (fd >= 0) {
        void *page = mmap(NULL, sizeof(int64_t), PROT_READ, MAP_SHARED, fd, 0);

        shared_offset_s = page != MAP_FAILED ? page : NULL;
        close(fd);
    }
    errno = saved_errno;
}

static int64_t
offset_s(void)
{
    return shared_offset_s != NULL ? *shared_offset_s : 0;
}

/* NOLINTBEGIN(readability-inconsistent-declaration-parameter-name): libc's names are reserved */

EXPORTED int
clock_gettime(clockid_t id, struct timespec *now)
{
    static int (*next)(clockid_t, struct timespec *);

    if (next == NULL) {
        next = dlsym(RTLD_NEXT, "clock_gettime");
    }
    int result = next(id, now);
    if (result == 0 && (id == CLOCK_REALTIME || id == CLOCK_REALTIME_COARSE)) {
        now->tv_sec += offset_s();
    }
    return result;
}

EXPORTED time_t
time(time_t *copy)
{
    struct timespec now;

    clock_gettime(CLOCK_REALTIME, &now);
    if (copy != NULL) {
        *copy = now.tv_sec;
    }
    return now.tv_sec;
}

EXPORTED int
gettimeofday(struct timeval *restrict value, void *restrict zone)
{
    struct timespec now;

    clock_gettime(CLOCK_REALTIME, &now);
    TIMESPEC_TO_TIMEVAL(value, &now);
    return 0;
}

static struct timespec
for_kernel(struct timespec deadline)
{
    deadline.tv_sec -= deadline.tv_sec > UPTIME_MAX_S ? offset_s() : 0;
    return deadline;
}

EXPORTED int
pthread_cond_timedwait(pthread_cond_t *condition, pthread_mutex_t *mutex,
                       const struct timespec *deadline)
{
    struct timespec shifted = for_kernel(*deadline);
    clockid_t id = deadline->tv_sec > UPTIME_MAX_S ? CLOCK_REALTIME : CLOCK_MONOTONIC;

    return pthread_cond_clockwait(condition, mutex, id, &shifted);
}

EXPORTED int
sem_timedwait(sem_t *semaphore, const struct timespec *deadline)
{
    struct timespec shifted = for_kernel(*deadline);

    return sem_clockwait(semaphore, CLOCK_REALTIME, &shifted);
}

/* NOLINTEND(readability-inconsistent-declaration-parameter-name) */
