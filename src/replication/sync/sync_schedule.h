#pragma once
#include "cfs/client/client.h"

/**
 * sync_schedule:
 * @jobs: (element-type ReplicationJob): all of the cluster
 * @here: (element-type uint32_t): the VMs of this node
 * @online: a set of node names
 *
 * Each second: starts a session (sync_session.h) for each synchronous job that needs one, and
 * removes the records of jobs that are gone. Sessions outlive the scheduler.
 */
void sync_schedule(CfsClient *cfs, GPtrArray *jobs, GArray *here, GHashTable *online);

/** sync_schedule_orphans: starts a session for each VM whose writes wait for one that was killed.
 *  Also publishes that this node supports synchronous replication. */
void sync_schedule_orphans(CfsClient *cfs, GPtrArray *jobs);

/** sync_schedule_listen: in the main loop: starts the sessions that sync_schedule_request() asks
 * for. */
void sync_schedule_listen(void);
bool sync_schedule_request(const char *job); /* Returns: false if the scheduler does not listen */
