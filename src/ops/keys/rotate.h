#pragma once
#include "ops/ops.h"

/* `pvecm rotate-keys`: docs/internals/key-rotation.md. core/step.h decides. */

#define ROTATION_API_PATH "/cluster/config/rotate-keys"

/** rotation_run: replaces the keys, or completes an interrupted rotation, and logs the result. */
bool rotation_run(Ops *ops, GError **error);

/** rotation_complete_switch: completes the change of Corosync's key, if a task was interrupted
 *  in it. Errors: Q_ERROR_BUSY if a task is running */
bool rotation_complete_switch(Ops *ops, GError **error);
