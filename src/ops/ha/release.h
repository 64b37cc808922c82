#pragma once
#include "cfs/client.h"
#include "ha/core/status.h"

/** ha_node_is_outdated: @node runs release 0.4.0 or an older one, or its LRM has never reported */
bool ha_node_is_outdated(CfsClient *cfs, const char *node);

/**
 * ha_check_master_release:
 * @request: for the message, e.g. "recover vm:100"
 * @error: Q_ERROR_CONFLICT if the master is outdated, and so would drop the request
 */
bool ha_check_master_release(CfsClient *cfs, const HaStatus *status, const char *request,
                             GError **error);
