#pragma once
#include "guest/core/config.h"
#include "replication/core/validity.h"
#include "storage/storage.h"

/* Replicas on this node that are of an earlier VM, volume or snapshot with the same name. */

/** replica_context_read: for the replicas of @vmid on this node. @config: (nullable): of the VM;
 *  NULL: it is read here, from whichever node has it */
bool replica_context_read(CfsClient *cfs, uint32_t vmid, const GuestConfig *config,
                          ReplicaContext *context, GError **error);

/** replica_purge: before a replica of @vmid is received. Deletes the replicas of a destroyed VM,
 *  forgets those of an earlier one, and records replaced volumes as partial. The caller has the
 *  replica lock, and reads its record again afterwards. */
bool replica_purge(CfsClient *cfs, StorageSet *set, uint32_t vmid, const ReplicaContext *context,
                   GError **error);

/** replica_check_not_stale: for a VM on this node that names @volumes (element-type utf8).
 *  Errors: Q_ERROR_CONFLICT: the image of one of them is stale */
[[nodiscard]] bool replica_check_not_stale(const Replica *replica, const ReplicaContext *context,
                                           GPtrArray *volumes, GError **error);

/** replica_remove_stale_snapshots: for a VM with @config that is now on this node. Removes from the
 *  images the snapshots that were deleted after the last run. It fails only for one whose name the
 *  VM has reused. The caller has the replica lock. */
bool replica_remove_stale_snapshots(CfsClient *cfs, Replica *replica, const ReplicaContext *context,
                                    StorageSet *set, const GuestConfig *config, GError **error);

/** replica_invalidate_all: VM @vmid is being destroyed. Removes its replication jobs and makes its
 *  replicas invalid on every node, also on those that are offline. */
bool replica_invalidate_all(CfsClient *cfs, uint32_t vmid, GError **error);
