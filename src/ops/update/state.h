#pragma once
#include "cfs/client/client.h"
#include "ops/update/core/state.h"

/* The state of the rolling update in the cluster filesystem. */

/** update_state_read: (transfer full). Errors: Q_ERROR_INVALID if it is damaged */
UpdateState *update_state_read(CfsClient *cfs, GError **error);

/** UpdateEdit: changes @state. It may be called again if another node was faster. */
typedef bool (*UpdateEdit)(UpdateState *state, int64_t now_s, gconstpointer data, GError **error);

/** update_state_change: Returns: (transfer full): the committed state */
UpdateState *update_state_change(CfsClient *cfs, UpdateEdit edit, gconstpointer data,
                                 GError **error);

/** update_notify_failure: queues a notification; a failure to do so is logged. */
void update_notify_failure(const char *node, const char *why);
