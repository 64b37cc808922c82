#pragma once
#include "base/error.h"

typedef struct {
    const char *socket_path;    /* made, mode 0600 */
    const char *deadlines_path; /* "/run/quorate/deadlines" */
    const char *device_path;
    const char *holder_path;      /* watchdog_holder.h */
    const char *report_path;      /* watchdog_report.h */
    const char *measurement_path; /* watchdog_measure.h */
    int timeout_s;                /* a fixed H; 0: it follows the LRM's wish */
    int granularity_ms;           /* -1: from the driver or the measurement */
    bool accept_virtual;
} WatchdogSettings;

/**
 * watchdog_server_run:
 * @stop_fd: readable when the daemon shall end (a signalfd)
 *
 * The whole of quorate-watchdogd: serves owners and feeds the device as far as they promised, four
 * times a second. Knows nothing of the cluster and waits for nothing but its sockets and the
 * device.
 *
 * At its end the device is closed in order only if nobody's promise is open; else it goes on,
 * unfed, until a new watchdogd has read the deadlines. If closing the device would feed it beyond a
 * deadline, its holder keeps it open.
 *
 * Errors: the socket cannot be made
 */
bool watchdog_server_run(const WatchdogSettings *settings, int stop_fd, GError **error);
