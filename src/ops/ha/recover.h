#pragma once
#include "cfs/client/client.h"

/**
 * ha_request_recovery:
 * @error: Q_ERROR_CONFLICT if @sid is in neither of the two states
 *
 * Asks the master to start @sid again, which is in state error or is frozen on an offline node.
 */
bool ha_request_recovery(CfsClient *cfs, const char *sid, GError **error);

/** ha_requested_state: (transfer full): the state in resources.cfg; NULL: @sid is not in HA */
char *ha_requested_state(CfsClient *cfs, const char *sid);
