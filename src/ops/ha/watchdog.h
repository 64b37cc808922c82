#pragma once
#include "ops/ops.h"

/** ha_watchdog_is_armed: this node has a lease that guards VMs. Needs no daemon. */
bool ha_watchdog_is_armed(void);

/** ha_watchdog_begin_test: lets the watchdog reset this node, on which no VM may run. */
bool ha_watchdog_begin_test(Ops *ops, GError **error);

/** ha_watchdog_run_test: the same for any node. For another one, it waits for the boot and logs
 *  the result. */
bool ha_watchdog_run_test(Ops *ops, const char *node, GError **error);

/** ha_watchdog_report: (transfer full) (nullable): what @node has published
 * (ha/watchdog/watchdog_report.h)
 */
JsonObject *ha_watchdog_report(CfsClient *cfs, const char *node);

/** ha_watchdog_test_text: (transfer full): the result in @test, a report's member of that name */
char *ha_watchdog_test_text(JsonObject *test);

/** ha_watchdog_enable_softdog: loads softdog and its kernel settings, now and at each boot. */
bool ha_watchdog_enable_softdog(GError **error);
