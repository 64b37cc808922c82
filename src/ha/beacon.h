#pragma once
#include "cfs/client/client.h"

/*
 * Renews the status key by which a CRM or an LRM shows that it works (core/readiness.h). The LRM's
 * also has quorate-watchdogd check the device without opening it: an open would start it, and some
 * devices cannot be stopped again. Never waits.
 */
typedef struct HaBeacon HaBeacon;

/** ha_beacon_new: @cfs is borrowed, and must be freed first. @watchdog_socket: NULL in the CRM */
HaBeacon *ha_beacon_new(CfsClient *cfs, const char *watchdog_socket);
void ha_beacon_free(HaBeacon *beacon);

/** ha_beacon_step: call it from the daemon's main loop at least once a second.
 *  Returns: whether ha_beacon_watchdog_fault() has changed */
bool ha_beacon_step(HaBeacon *beacon);
void ha_beacon_connected(HaBeacon *beacon); /* a new cfsd has no keys */

/** ha_beacon_watchdog_fault: (nullable): why the watchdog could not be armed now. */
const char *ha_beacon_watchdog_fault(const HaBeacon *beacon);
