#pragma once
#include "cfs/daemon/daemon.h"

/*
 * The part of quorate-cfsd that raises the cluster version, and logs the nodes that are too old.
 * Every member of corosync.conf has to be online with a newer release at the same time, because
 * nothing is known about the release that an offline node will start.
 */
typedef struct CfsVersionKeeper CfsVersionKeeper;

CfsVersionKeeper *cfs_version_keeper_new(CfsDaemon *daemon);
void cfs_version_keeper_stop(CfsVersionKeeper *keeper); /* before the host is freed; NULL is fine */
void cfs_version_keeper_free(CfsVersionKeeper *keeper); /* after it; NULL is fine */

void cfs_version_keeper_check(CfsVersionKeeper *keeper);   /* the tree or the quorum has changed */
void cfs_version_keeper_members(CfsVersionKeeper *keeper); /* a node has come or gone */

/** cfs_version_keeper_can_raise: the version is about to rise */
bool cfs_version_keeper_can_raise(const CfsVersionKeeper *keeper);

void cfs_op_cluster_version(CfsRequest *request, gpointer data); /* @data: CfsDaemon */
