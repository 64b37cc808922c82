#pragma once
#include "cfs/client/client.h"

/* What quorate-schedd does with this node's diverged data (diverged.h). It needs quorum. */

/** diverged_watch_report: publishes the sets, and sends a notification for each new one. */
void diverged_watch_report(CfsClient *cfs);
