#pragma once
#include "sys/paths.h"

/*
 * What quorate-watchdogd reports about its device, as a JSON object in /run. The LRM publishes it
 * under a status key, and the next watchdogd of the same boot reads it.
 *
 *   driver      the driver's identity; "" if there is no device
 *   timeout_ms  H; 0 while the device is closed
 *   shortest_ms the least H that the device and the settings allow
 *   late_ms     g at the present timeout, or at the base timeout while it is closed
 *   source      of late_ms: "driver", "configured" or "measured"
 *   check_ms    f
 *   assumed_ms  the g with which the device is fed: that of an earlier watchdogd, until the
 *               deadlines leave room for late_ms
 *   test        the last measurement, if there is one (watchdog_measure.h)
 */
#define WATCHDOG_DEADLINES_PATH Q_RUN_DIR "/deadlines" /* empty while it is not armed */
#define WATCHDOG_REPORT_PATH Q_RUN_DIR "/watchdog-report"
#define WATCHDOG_REPORT_KEY "ha-watchdog"
