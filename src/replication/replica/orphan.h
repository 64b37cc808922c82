#pragma once
#include "cfs/client/client.h"
#include "replication/core/job.h"
#include "replication/core/replica.h"
#include "storage/storage.h"

/* Copies on this node that nobody wants any more. */

/** orphan_is_wanted: one of @jobs (element-type ReplicationJob) copies it to @node. */
bool orphan_is_wanted(const Replica *replica, GPtrArray *jobs, const char *node);

/** orphan_lacks_job: @jobs have no job @id, and no other that replicates VM @vmid to @node. */
bool orphan_lacks_job(uint32_t vmid, const char *id, GPtrArray *jobs, const char *node);

/** orphan_is_destroyed: the VM that @replica is of has been destroyed. */
bool orphan_is_destroyed(CfsClient *cfs, const Replica *replica);

/** orphan_remove: deletes @seen if it is nobody's. @over: whoever made it for a migration is known
 * to be done with it; else its task is given time to remove it. The caller does not have the lock.
 */
void orphan_remove(CfsClient *cfs, const Replica *seen, GPtrArray *jobs, bool over);

/**
 * orphan_dispose:
 * @source: (nullable): the position of the VM's disks, as text; NULL: its node records none
 * @kept: (out): it was set aside, or it was found and stays in place
 *
 * G4: deletes a replica that no job needs if it is equal to or older than the VM's disks, and
 * otherwise sets it aside as diverged data. The caller has the replica lock.
 */
bool orphan_dispose(CfsClient *cfs, StorageSet *set, Replica *replica, const char *source,
                    bool *kept, GError **error);

/** orphan_volumes: (transfer full) (element-type utf8): the volumes that the position of @replica
 * is known to describe, also those that the VM has replaced since. */
GPtrArray *orphan_volumes(const Replica *replica);

/** orphan_set_aside: adds those of @volids that exist on this node to the diverged data @name.
 *  @kept: (inout): set if there was one */
bool orphan_set_aside(CfsClient *cfs, StorageSet *set, const char *name, GPtrArray *volids,
                      bool *kept, GError **error);
