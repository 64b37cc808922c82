#pragma once
#include "base/error.h"

#define SETUP_SOFTDOG "Software Watchdog" /* the identity of that driver */

/* One watchdog device of the host. Strings are borrowed. */
typedef struct {
    const char *path;
    const char *driver;
    const char *problem; /* (nullable): why HA cannot use it */
    bool is_busy;        /* that is because another program has started it */
    bool is_current;     /* quorate-watchdogd is set to use it */
    int timeout_ms;      /* the shortest that it has accepted; 0: it was not armed */
} SetupWatchdog;

/**
 * setup_watchdog_choose:
 * @keeps_current: if that is usable, because HA may arm it at any time
 *
 * Prefers hardware to softdog, then the shorter timeout, then the current device.
 *
 * Returns: (nullable): the best usable one of @devices
 */
const SetupWatchdog *setup_watchdog_choose(const SetupWatchdog *devices, size_t count,
                                           bool keeps_current);

/** setup_watchdog_rule: (transfer full): a udev rule that links /dev/@link to the device of
 *  @driver. The numbers of the devices depend on the order in which their drivers load. */
char *setup_watchdog_rule(const char *driver, const char *link);
