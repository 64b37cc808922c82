#pragma once
#include "base/json.h"
#include "ha/core/fencing/watchdog_lateness.h"

/*
 * Measures when the watchdog device fires. After the last feed, the elapsed time is written to
 * disk again and again until the host is reset. The next boot turns the last entry into a result:
 *
 *   result      "fired", or "silent": the device did not reset the host
 *   timeout_ms  to which the device was set
 *   fired_ms    from the last feed to the reset, at most; if silent, how long was waited
 *   time        of the test, in Unix seconds
 *   boot        that the test ended
 *   driver, system   for which it holds
 */
typedef struct WatchdogMeasure WatchdogMeasure;

#define WATCHDOG_MEASURE_STEP_MS 25

/** watchdog_measure_begin: call it right before the last feed. @path: of the result. */
WatchdogMeasure *watchdog_measure_begin(const char *path, const char *driver, int timeout_ms,
                                        GError **error);
void watchdog_measure_fed(WatchdogMeasure *measure); /* counts from now */

/** watchdog_measure_step: writes the elapsed time. Returns: false when the test is over without a
 *  reset: the result is then "silent", or there is none because the disk failed */
bool watchdog_measure_step(WatchdogMeasure *measure);

/** watchdog_measure_free: ends the test; a later reset does not count. NULL is fine. */
void watchdog_measure_free(WatchdogMeasure *measure);

/** watchdog_measure_load: (transfer full) (nullable): the last result, after finishing a test
 *  that the previous boot left. */
JsonObject *watchdog_measure_load(const char *path);

/** watchdog_measure_apply: fills the measured members of @traits from @result (nullable).
 *  Returns: false if this driver's device was found silent */
bool watchdog_measure_apply(JsonObject *result, WatchdogTraits *traits);
