#pragma once
#include "base/disk_history.h"
#include "replication/core/replica.h"

/* Whether a replica is of the VM and the volumes that have its names today, and what it misses. */

/* The current state of a VM ID, as a replica on @node is compared with it. */
typedef struct {
    DiskHistory *history;
    int64_t created_s; /* guest_created_s() of the VM; 0: unknown, or there is no such VM */
    const char *node;  /* that holds the replica; borrowed */
} ReplicaContext;

void replica_context_clear(ReplicaContext *context);
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(ReplicaContext, replica_context_clear)

typedef enum {
    REPLICA_OF_THIS_VM,
    REPLICA_OF_DESTROYED_VM, /* its images may be deleted */
    REPLICA_OF_EARLIER_VM,   /* no destroy is on record: they may be the only data left of it */
} ReplicaOrigin;

ReplicaOrigin replica_origin(const Replica *replica, const ReplicaContext *context);

/** replica_is_stale: @replica has an image named @volid, but it is of another VM, or of an earlier
 *  volume with that name. No VM may start from it. */
bool replica_is_stale(const Replica *replica, const ReplicaContext *context, const char *volid);

/** replica_drop_stale: takes stale images out of the complete generation, so that replica_has() and
 *  replica_usable() count only valid ones. They become partial.
 *  Returns: whether the record has changed */
bool replica_drop_stale(Replica *replica, const ReplicaContext *context);

/** replica_outdated_by: the change that a VM with @volumes (element-type utf8) loses when it starts
 *  from @replica, to follow "the replica is older than ": "the rollback to snapshot 's1'", "the
 *  resize of 'tank:vm-100-disk-0'", "the replacement of 'tank:vm-100-disk-1'". Call it before
 *  replica_drop_stale(). Returns: (transfer full) (nullable) */
char *replica_outdated_by(const Replica *replica, const ReplicaContext *context,
                          GPtrArray *volumes);

/** replica_has_stale_snapshot: the snapshot @name was deleted on another node after @replica was
 *  made: if the images have one of that name, it is not the snapshot that the VM has now.
 *  @name: NULL: the snapshot that was deleted last */
bool replica_has_stale_snapshot(const Replica *replica, const ReplicaContext *context,
                                const char *name);

/* What the record of a replica says about the volumes that a VM needs. Strings are borrowed. */
typedef struct {
    bool complete;       /* its complete generation has them all */
    const char *lacking; /* (nullable): the first that it does not have */
    const char *faulty;  /* (nullable): the first that the last check has found a fault in */
    const char *fault;   /* REPLICA_FAULT_… of @faulty */
} ReplicaVerdict;

/** replica_judge: other volumes do not count, whatever has become of them or of their storages.
 *  @needed: (element-type utf8) */
ReplicaVerdict replica_judge(const Replica *replica, GPtrArray *needed);
