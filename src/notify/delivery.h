#pragma once
#include "cfs/client/client.h"

/* The sender's work on the queue: routes new events, starts what is due, stores the results. */
typedef struct NotifyDeliverer NotifyDeliverer;

NotifyDeliverer *notify_deliverer_new(void); /* lives as long as the process */

/** notify_deliverer_tick: needs quorum. Unless @is_sender, it only stores the results of attempts
 *  that this node began while it was the sender. */
bool notify_deliverer_tick(NotifyDeliverer *deliverer, CfsClient *cfs, bool is_sender,
                           GError **error);

/** notify_deliverer_invalidate: the next tick reads the notices, the queue and the ledger again */
void notify_deliverer_invalidate(NotifyDeliverer *deliverer);
