#pragma once
#include "activity/views/records.h"
#include "api/method.h"

/**
 * api_activity_fetch:
 * @records: initialized; gets decisions, tasks, revisions and notifications, with their gaps
 * @vmid: (optional): only the revisions of this VM
 * @node: (nullable): only the tasks of this node
 *
 * Reads what the routes of those records would show to the caller. It calls all nodes at once, and
 * waits 5 s for them. Those routes exist in the previous release too.
 */
[[nodiscard]] bool api_activity_fetch(ApiCall *call, ActivityRecords *records, uint32_t vmid,
                                      const char *node, GError **error);

/** api_activity_fetch_state: the members for the summary. What cannot be read becomes a gap. */
void api_activity_fetch_state(ApiCall *call, ActivityRecords *records);
