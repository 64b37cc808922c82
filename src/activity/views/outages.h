#pragma once
#include "activity/views/records.h"

/**
 * activity_outages:
 *
 * The outages that reach into the period, oldest first. A member is absent if no record supports
 * it.
 *
 *   kind, node  "node": it was offline; "boot": it has booted, and its absence is not recorded;
 *               "quorum": it had none; "crash", "pause", "start" (that failed): of VMs on it
 *   orderly     "reboot" or "shutdown": the node has not failed
 *   begin, end  with "began-earlier", begin is the time of a notification, which is delayed
 *   ongoing     the node is offline now
 *   partial     which VMs outside HA ran on the node is not recorded
 *   vms         those that it hit, by ID:
 *     outcome   "restarted"; "survived": its process was never restarted; "migrated"; "paused";
 *               "offline": its node still is; "stopped": it does not run now; "unknown"
 *     downtime  seconds; with "at-most", a later stop or an earlier start may not be recorded
 *     lost      seconds of writes at most, which its replica lacked; 0: none
 *
 * Returns: (transfer full)
 */
JsonArray *activity_outages(const ActivityRecords *records);
