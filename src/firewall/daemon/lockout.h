#pragma once
#include "cfs/client/client.h"
#include "firewall/core/inputs.h"

/* Protection against a lock-out: starts the timer of an edit by hand that refuses all clients of
 * this node, and undoes every change whose timer runs out (netd/firewall_revert.h). */
typedef struct FwLockout FwLockout;

FwLockout *fw_lockout_new(CfsClient *cfs);
void fw_lockout_free(FwLockout *lockout);

/** fw_lockout_check: after each compilation. @inputs: those of @ruleset; changed only meanwhile */
void fw_lockout_check(FwLockout *lockout, FwInputs *inputs, const FwRuleset *ruleset);

/** fw_lockout_read_timers: @just_written: new timers start now, not when their files say */
bool fw_lockout_read_timers(FwLockout *lockout, bool just_written, GError **error);

/** fw_lockout_revert_at_s: Returns: the Unix time at which the next change is undone, or 0 */
int64_t fw_lockout_revert_at_s(const FwLockout *lockout);
