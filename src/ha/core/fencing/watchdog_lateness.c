#include "ha/core/fencing/watchdog_lateness.h"
#include <glib.h>
#include <stdint.h>

enum {
    USUAL_MS = 1000, /* S31; the times of every node allow for this much */
    TICK_MS = 600,   /* of an iTCO, the coarsest known; also the margin of a measurement */
};

static int
scaled_ms(int late_ms, int at_timeout_ms, int timeout_ms)
{
    return (int)((int64_t)MAX(late_ms, 0) * MAX(timeout_ms, at_timeout_ms) / at_timeout_ms);
}

static int
driver_lateness_ms(const char *driver, int timeout_ms)
{
    if (g_str_equal(driver, "Software Watchdog") || g_str_equal(driver, WATCHDOG_LAB_DRIVER)) {
        return USUAL_MS; /* a timer, whose lateness does not grow with its timeout */
    }
    /* Without TCO SMIs the timer must run out twice (Linux commit cb011044e34c, since reverted). */
    if (g_str_equal(driver, "iTCO_wdt")) {
        return timeout_ms + TICK_MS;
    }
    return scaled_ms(USUAL_MS, WATCHDOG_BASE_TIMEOUT_MS, timeout_ms);
}

int
watchdog_lateness_ms(const WatchdogTraits *traits, int timeout_ms, const char **source)
{
    bool configured = traits->configured_ms >= 0;
    const char *from = configured ? "configured" : "driver";
    int late_ms = configured
                      ? scaled_ms(traits->configured_ms, WATCHDOG_BASE_TIMEOUT_MS, timeout_ms)
                      : driver_lateness_ms(traits->driver, timeout_ms);

    if (traits->measured_timeout_ms > 0) {
        int measured_ms =
            scaled_ms(traits->measured_late_ms, traits->measured_timeout_ms, timeout_ms) + TICK_MS;

        if (measured_ms > late_ms || (traits->measured_same_system && !configured)) {
            late_ms = measured_ms;
            from = "measured";
        }
    }
    if (source != NULL) {
        *source = from;
    }
    return late_ms;
}

int
watchdog_longest_timeout_ms(const WatchdogTraits *traits, int wish_ms)
{
    int allowed_ms = MAX(watchdog_lateness_ms(traits, WATCHDOG_BASE_TIMEOUT_MS, NULL), USUAL_MS);
    int timeout_ms = WATCHDOG_BASE_TIMEOUT_MS;

    while (timeout_ms + 1000 <= wish_ms
           && watchdog_lateness_ms(traits, timeout_ms + 1000, NULL) <= allowed_ms) {
        timeout_ms += 1000;
    }
    return timeout_ms;
}
