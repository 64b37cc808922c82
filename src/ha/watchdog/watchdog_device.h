#pragma once
#include "base/error.h"

/*
 * The device that resets this host when nobody feeds it: a Linux watchdog (character device), or
 * the lab's, a SOCK_SEQPACKET socket served from outside the host ("T SECONDS" sets the timeout,
 * "K" feeds, "V" closes in order, "R" resets now, "?" asks; each is answered "T SECONDS LEFT_MS").
 */
typedef struct WatchdogDevice WatchdogDevice;

/**
 * watchdog_device_open:
 * @must_run: a deadline is open, so a failure must not stop the device
 *
 * Opens it, which starts it, sets the timeout and reads it back: the device may have chosen
 * another.
 *
 * Errors: Q_ERROR_NOT_FOUND (no such device), Q_ERROR_BUSY (another program has it),
 *   Q_ERROR_UNSUPPORTED (one that cannot be relied upon, S31 and S32, with the reason)
 */
WatchdogDevice *watchdog_device_open(const char *path, int timeout_s, bool accept_virtual,
                                     bool must_run, GError **error);

/** watchdog_device_check: the errors of watchdog_device_open() that show without opening it. */
[[nodiscard]] bool watchdog_device_check(const char *path, bool accept_virtual, GError **error);

/**
 * watchdog_device_probe:
 * @timeout_ms: (out): the shortest that it accepts, from the base timeout up
 *
 * Arms, feeds and disarms the device, unless it runs or could not be disarmed. HA must not be using
 * it. A virtual host is accepted.
 */
bool watchdog_device_probe(const char *path, int *timeout_ms, GError **error);

bool watchdog_device_feed(WatchdogDevice *device, GError **error);
int watchdog_device_fd(const WatchdogDevice *device); /* borrowed; -1: not connected */
int watchdog_device_timeout_ms(const WatchdogDevice *device);
/** watchdog_device_set_timeout: feeds the device too, and reads the timeout back. */
bool watchdog_device_set_timeout(WatchdogDevice *device, int timeout_s, GError **error);

const char *watchdog_device_driver(const WatchdogDevice *device); /* its identity; "": unknown */
/** watchdog_device_find_driver: (transfer full): the same without opening the device. */
char *watchdog_device_find_driver(const char *path);

/** watchdog_device_close: in order: it stops. */
void watchdog_device_close(WatchdogDevice *device);
/** watchdog_device_abandon: leaves it running. Without a holder (watchdog_holder.h) this feeds it
 * once. */
void watchdog_device_abandon(WatchdogDevice *device);

/** watchdog_device_reset_host: resets the host immediately, as the device at @path would. */
bool watchdog_device_reset_host(const char *path, GError **error);

/** watchdog_device_runs: whether it runs though we have not opened it; false also if nobody can
 * tell. */
bool watchdog_device_runs(const char *path);

/** watchdog_device_may_probe: the part of watchdog_device_probe() that arms nothing */
[[nodiscard]] bool watchdog_device_may_probe(const char *path, GError **error);
