#pragma once
#include "cfs/daemon/daemon.h"

/*
 * The tree's corosync.conf to the host, where Corosync reads it: written when it is newer than the
 * host's. The node that made the change then has all nodes reload; if it dies before, whoever finds
 * its Corosync behind some seconds later does. Files and child processes are the business of a
 * helper thread: nothing here holds the main loop up.
 */

/** cfs_propagate_new: looks at once, then after cfs_propagate_visible(). @path: of the host's file
 */
CfsPropagate *cfs_propagate_new(CfsHost *host, const char *path);
/** cfs_propagate_free: runs the main loop until a copy in progress ends. NULL is fine. */
void cfs_propagate_free(CfsPropagate *propagate);

/** cfs_propagate_look: compares once more. Corosync is gone, perhaps, since its file was damaged.
 */
void cfs_propagate_look(CfsPropagate *propagate);
void cfs_propagate_visible(CfsPropagate *propagate, const ReplicaEffect *effect);
