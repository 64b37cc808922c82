#include "sys/cluster_time.h"
#include <errno.h>
#include <fcntl.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>
#include "sys/paths.h"

#define PAGE_FILE Q_RUN_DIR "/cluster-time"

enum { NS_PER_MS = 1000 * 1000, READ_TRIES = 5 };

static int64_t
read_ns(clockid_t id)
{
    struct timespec now;

    clock_gettime(id, &now);
    return ((int64_t)now.tv_sec * 1000 * NS_PER_MS) + now.tv_nsec;
}

int64_t
q_clock_system_s(void)
{
    return time(NULL);
}

/* Retries if the thread was preempted between the two clocks. */
int64_t
q_clock_system_base_ms(void)
{
    for (int tries = 1;; tries++) {
        int64_t before_ns = read_ns(CLOCK_BOOTTIME);
        int64_t wall_ns = read_ns(CLOCK_REALTIME);
        int64_t after_ns = read_ns(CLOCK_BOOTTIME);

        if (after_ns - before_ns < NS_PER_MS || tries == READ_TRIES) {
            return (wall_ns - after_ns) / NS_PER_MS;
        }
    }
}

/* Preserves errno, as callers of a clock expect. */
static QClusterTime *
map_for_reading(void)
{
    int saved_errno = errno;
    int fd = open(PAGE_FILE, O_RDONLY | O_CLOEXEC);
    void *page = MAP_FAILED;
    struct stat info;

    if (fd >= 0) {
        if (fstat(fd, &info) == 0 && info.st_size >= (off_t)sizeof(QClusterTime)) {
            page = mmap(NULL, sizeof(QClusterTime), PROT_READ, MAP_SHARED, fd, 0);
        }
        close(fd);
    }
    errno = saved_errno;
    return page != MAP_FAILED ? page : NULL;
}

bool
q_cluster_time_base_ms(int64_t *base_ms)
{
    static QClusterTime *mapped;
    QClusterTime *page = __atomic_load_n(&mapped, __ATOMIC_ACQUIRE);

    if (page == NULL) {
        page = map_for_reading(); /* threads that race here leak one page each */
        if (page == NULL) {
            return false;
        }
        __atomic_store_n(&mapped, page, __ATOMIC_RELEASE);
    }
    if (__atomic_load_n(&page->published, __ATOMIC_ACQUIRE) == 0) {
        return false;
    }
    *base_ms = __atomic_load_n(&page->base_ms, __ATOMIC_RELAXED);
    return true;
}

QClusterTime *
q_cluster_time_open(GError **error)
{
    int fd = open(PAGE_FILE, O_RDWR | O_CREAT | O_CLOEXEC, 0644);
    /* Allocated now: a write to a hole in a full file system raises SIGBUS. */
    int failure =
        fd < 0 || fchmod(fd, 0644) != 0 ? errno : posix_fallocate(fd, 0, sizeof(QClusterTime));
    void *page = MAP_FAILED;

    if (failure == 0) {
        page = mmap(NULL, sizeof(QClusterTime), PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
        failure = errno;
    }
    if (fd >= 0) {
        close(fd);
    }
    if (page == MAP_FAILED) {
        q_set_error_errno(error, failure, "cannot map " PAGE_FILE);
        return NULL;
    }
    return page;
}

void
q_cluster_time_publish(QClusterTime *page, int64_t base_ms)
{
    __atomic_store_n(&page->base_ms, base_ms, __ATOMIC_RELAXED);
    __atomic_store_n(&page->published, 1, __ATOMIC_RELEASE);
}
