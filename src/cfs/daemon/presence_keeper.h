#pragma once
#include "cfs/daemon/daemon.h"

/*
 * The part of quorate-cfsd that keeps this node's record of base/presence.h, and publishes it. It
 * is in this daemon because no lease renewal is heard without it. It does nothing while the cluster
 * has no replication job.
 */
typedef struct CfsPresenceKeeper CfsPresenceKeeper;

CfsPresenceKeeper *cfs_presence_keeper_new(CfsDaemon *daemon);
void cfs_presence_keeper_free(CfsPresenceKeeper *keeper);  /* before the host; NULL is fine */
void cfs_presence_keeper_check(CfsPresenceKeeper *keeper); /* the tree has changed; NULL is fine */
