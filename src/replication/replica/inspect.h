#pragma once
#include "cfs/client/client.h"
#include "replication/core/replica.h"
#include "replication/replica/foreign_locks.h"
#include "storage/storage.h"

/*
 * The scheduler's inspection of the copies on this node against their labels. It asks the storages,
 * so each VM has its turn only once a minute, or when something suggests a change.
 */
typedef struct Inspection Inspection;

/* Why the disks of a stopped VM on this node are not usable. */
typedef struct {
    char *why;
    uint64_t version; /* of the data history that they were judged by */
    Replica *record;  /* (nullable): describes them, unless they are lost */
    bool replaced;    /* as in OwnDisks */
} OwnFault;

Inspection *inspection_new(void);

/** inspection_step: each second. @jobs: (element-type ReplicationJob): all of the cluster */
void inspection_step(Inspection *inspection, CfsClient *cfs, GPtrArray *jobs);

/** inspection_step_without_quorum: only marks the images of dead sessions, as after a blackout. */
void inspection_step_without_quorum(CfsClient *cfs);

/** inspection_watch_durability: each second: see durability_watch(). */
void inspection_watch_durability(Inspection *inspection, StorageSet *set, GPtrArray *replicas,
                                 GPtrArray *jobs);

ForeignLocks *inspection_foreign_locks(const Inspection *inspection); /* borrowed */

GHashTable *inspection_faults(const Inspection *inspection); /* borrowed: VMID -> OwnFault */

/** inspection_usable: (transfer full) (element-type uint32_t): this node's VMs without a fault. */
GArray *inspection_usable(const Inspection *inspection);

/** inspection_request: from any process: the next step inspects @vmid.
 *  @refused: its start was refused, so neither a task nor a hook script will provide the disks */
void inspection_request(uint32_t vmid, bool refused);

/** inspection_record_found: if this node has labelled disks of a VM that is on node @owner, and no
 *  record of a replica, they become the replica of @job. They are the VM's former disks, or have
 *  outlived the system disk. The caller has the replica lock. */
bool inspection_record_found(CfsClient *cfs, const char *owner, uint32_t vmid, const char *job,
                             GError **error);
