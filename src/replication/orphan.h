#pragma once
#include "cfs/client.h"
#include "replication/core/job.h"
#include "replication/core/replica.h"

/* Copies on this node that nobody wants any more. */

/** orphan_is_wanted: one of @jobs (element-type ReplicationJob) copies it to @node. */
bool orphan_is_wanted(const Replica *replica, GPtrArray *jobs, const char *node);

/** orphan_is_destroyed: the VM that @replica is of has been destroyed. */
bool orphan_is_destroyed(CfsClient *cfs, const Replica *replica);

/** orphan_remove: deletes @seen if it is nobody's. @over: whoever made it for a migration is known
 * to be done with it; else its task is given time to remove it. The caller does not have the lock.
 */
void orphan_remove(CfsClient *cfs, const Replica *seen, GPtrArray *jobs, bool over);
