#include "setup/watchdogs.h"
#include <string.h>

static bool
is_better(const SetupWatchdog *a, const SetupWatchdog *b)
{
    bool a_is_soft = strcmp(a->driver, SETUP_SOFTDOG) == 0;

    if (a_is_soft != (strcmp(b->driver, SETUP_SOFTDOG) == 0)) {
        return !a_is_soft;
    }
    return a->timeout_ms != b->timeout_ms ? a->timeout_ms < b->timeout_ms : a->is_current;
}

const SetupWatchdog *
setup_watchdog_choose(const SetupWatchdog *devices, size_t count, bool keeps_current)
{
    const SetupWatchdog *best = NULL;

    for (size_t i = 0; i < count; i++) {
        const SetupWatchdog *device = &devices[i];

        if (device->problem == NULL && device->is_current && keeps_current) {
            return device;
        }
        if (device->problem == NULL && (best == NULL || is_better(device, best))) {
            best = device;
        }
    }
    return best;
}

char *
setup_watchdog_rule(const char *driver, const char *link)
{
    /* '?' matches any character, and so also those that udev would interpret. */
    g_autofree char *pattern = g_strdelimit(g_strdup(driver), "\"\\*[]|\n", '?');

    return g_strdup_printf("# The watchdog that 'pvecm setup' has chosen for HA.\n"
                           "SUBSYSTEM==\"watchdog\", ATTR{identity}==\"%s\", SYMLINK+=\"%s\"\n",
                           pattern, link);
}
