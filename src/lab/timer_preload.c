/*
 * Preloaded into Corosync on a lab host. Its event loop, from libqb, rounds each timeout down to
 * whole milliseconds and busy-waits for the rest. Lab hosts share their CPUs, so this rounds up.
 */
#include <limits.h>
#include <sys/epoll.h>

/* NOLINTBEGIN(readability-inconsistent-declaration-parameter-name): libc's names are reserved */

__attribute__((visibility("default"))) int
epoll_wait(int fd, struct epoll_event *events, int count, int timeout_ms)
{
    bool is_timer = timeout_ms > 0 && timeout_ms < INT_MAX;

    return epoll_pwait(fd, events, count, is_timer ? timeout_ms + 1 : timeout_ms, nullptr);
}

/* NOLINTEND(readability-inconsistent-declaration-parameter-name) */
