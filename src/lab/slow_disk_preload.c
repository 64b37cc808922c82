/* Preloaded into the product's daemons on a lab host, for `quorate-lab disk slow`. */
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <stdint.h>
#include <time.h>
#include <unistd.h>
#include "lab/slow_disk_paths.h"

#define EXPORTED __attribute__((visibility("default")))

static void
wait_for_disk(void)
{
    int saved_errno = errno;
    int fd = open(LAB_SLOW_DISK_DIR "/" LAB_SLOW_DISK_DELAY, O_RDONLY | O_CLOEXEC);
    int64_t delay_ms = 0;

    if (fd >= 0) {
        delay_ms = read(fd, &delay_ms, sizeof delay_ms) == sizeof delay_ms ? delay_ms : 0;
        close(fd);
    }
    struct timespec left = { .tv_sec = delay_ms / 1000, .tv_nsec = delay_ms % 1000 * 1000 * 1000 };
    while (delay_ms > 0 && nanosleep(&left, &left) != 0 && errno == EINTR) {
        /* A signal does not interrupt a wait for a disk. */
    }
    errno = saved_errno;
}

static int
sync_slowly(const char *name, int fd)
{
    int (*next)(int) = dlsym(RTLD_NEXT, name);

    wait_for_disk();
    return next(fd);
}

/* NOLINTBEGIN(readability-inconsistent-declaration-parameter-name): libc's names are reserved */

EXPORTED int
fsync(int fd)
{
    return sync_slowly("fsync", fd);
}

EXPORTED int
fdatasync(int fd)
{
    return sync_slowly("fdatasync", fd);
}

/* NOLINTEND(readability-inconsistent-declaration-parameter-name) */
