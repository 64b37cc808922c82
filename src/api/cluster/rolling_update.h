#pragma once
#include "api/method.h"

/* Rolling updates, and emptying one node for maintenance. */
extern const ApiMethod *const api_rolling_update_methods[];
extern const ApiMethod api_rolling_update_start, api_rolling_update_status,
    api_rolling_update_cancel, api_rolling_update_resume;

/**
 * api_move_all_vms:
 * @away: empties @node; else its VMs return
 *
 * Starts a task on @node with the caller's rights. A command waits for its end.
 */
bool api_move_all_vms(ApiCall *call, const char *node, bool away, bool allow_shutdown,
                      GError **error);
