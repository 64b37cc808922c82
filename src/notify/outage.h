#pragma once
#include "cfs/client/client.h"

/*
 * The `quorum` condition. Without quorum nothing can be queued, so the node with the lowest ID in
 * its partition sends the event straight from its spool, and notes there which targets have it.
 * When quorum returns, the event takes the usual way, to the history and the remaining targets.
 */
typedef struct NotifyOutage NotifyOutage;

NotifyOutage *notify_outage_new(void); /* lives as long as the process */

/** notify_outage_tick: @quorum, @members: the responses to these requests */
bool notify_outage_tick(NotifyOutage *outage, CfsClient *cfs, JsonObject *quorum,
                        JsonObject *members, GError **error);

/** notify_outage_is_sending: the spool must stay as it is until this is false */
bool notify_outage_is_sending(const NotifyOutage *outage);
