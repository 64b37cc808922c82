#pragma once
#include <stdint.h>
#include <gio/gio.h>

/*
 * Polling with a deadline on the monotonic clock:
 *
 *     QWait wait = q_wait_begin(EXIT_TIMEOUT_MS, POLL_MS);
 *
 *     while (is_running(pid)) {
 *         if (!q_wait_pause(&wait, error))
 *             return q_prefix_error(error, "process %d is still running: ", pid);
 *     }
 *
 * The condition is checked once more at the deadline. A process that was not scheduled for a long
 * time therefore does not report a timeout for something that has happened in the meantime.
 */
#define Q_WAIT_FOREVER INT64_MAX

typedef struct {
    int64_t deadline_ms;
    int64_t interval_ms;
    bool expired;

    /* The caller may set these. Each ends a pause at once. */
    GCancellable *cancellable;
    bool stop_on_signal; /* takes a signal that q_stop_hold() has deferred */
} QWait;

QWait q_wait_begin(int64_t timeout_ms, int64_t interval_ms);

/**
 * q_wait_pause: sleeps for the interval, or until the deadline if that comes first.
 *
 * Returns: false with Q_ERROR_TIMEOUT if an earlier pause reached the deadline, or with
 *   Q_ERROR_BUSY if the wait was cancelled
 */
bool q_wait_pause(QWait *wait, GError **error) G_GNUC_WARN_UNUSED_RESULT;
