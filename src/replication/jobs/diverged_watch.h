#pragma once
#include "cfs/client/client.h"

/* What quorate-schedd does with this node's diverged data (diverged.h). Both need quorum. */

/** diverged_watch_report: publishes the sets, and sends a notification for each new one. */
void diverged_watch_report(CfsClient *cfs);

/** diverged_watch_expire: once every REPLICA_LOOK_S: announces and deletes expired sets. */
void diverged_watch_expire(CfsClient *cfs);
