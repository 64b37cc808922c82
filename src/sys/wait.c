#include "sys/wait.h"
#include <poll.h>
#include "base/error.h"
#include "sys/clock.h"
#include "sys/stop.h"

QWait
q_wait_begin(int64_t timeout_ms, int64_t interval_ms)
{
    int64_t now_ms = q_clock_mono_ms();

    g_assert(interval_ms > 0 && interval_ms <= INT_MAX);
    return (QWait){
        .deadline_ms = timeout_ms > Q_WAIT_FOREVER - now_ms ? Q_WAIT_FOREVER : now_ms + timeout_ms,
        .interval_ms = interval_ms,
        .expired = timeout_ms <= 0,
    };
}

static bool
check_cancelled(const QWait *wait, GError **error)
{
    if (wait->stop_on_signal && q_stop_take())
        return q_set_error(error, Q_ERROR_BUSY, "interrupted by signal");
    if (g_cancellable_is_cancelled(wait->cancellable))
        return q_set_error(error, Q_ERROR_BUSY, "cancelled");
    return true;
}

bool
q_wait_pause(QWait *wait, GError **error)
{
    int64_t until_ms = MIN(q_clock_mono_ms() + wait->interval_ms, wait->deadline_ms);
    int64_t left_ms;

    if (!check_cancelled(wait, error))
        return false;
    if (wait->expired)
        return q_set_error(error, Q_ERROR_TIMEOUT, "timed out");
    while ((left_ms = until_ms - q_clock_mono_ms()) > 0) {
        /* Without a cancellable the descriptor is -1, which poll() ignores. */
        struct pollfd cancel = { .fd = g_cancellable_get_fd(wait->cancellable), .events = POLLIN };

        poll(&cancel, 1, (int)left_ms);
        if (cancel.fd >= 0)
            g_cancellable_release_fd(wait->cancellable);
        if (!check_cancelled(wait, error))
            return false;
    }
    wait->expired = q_clock_mono_ms() >= wait->deadline_ms;
    return true;
}
