#pragma once
#include "guest/config/file.h"
#include "replication/core/newest.h"
#include "replication/core/validity.h"
#include "storage/storage.h"

/*
 * The position of the disks of a replicated VM on its own node (G1, G2). It is stored in their
 * labels and in /var/lib/quorate/disks/VMID.json, which has the format of a replica's record. Until
 * the VM has used a replica that it was recovered from, that replica's record takes its place.
 *
 * The replica lock (store.h) protects both. The caller holds it for every function with an OwnCopy.
 */
typedef struct {
    CfsClient *cfs;
    StorageSet *set;
    GuestFile *file;
    ReplicaContext context;
    DataHistory *history;
    uint64_t version;  /* of the history */
    Replica *record;   /* as the labels confirm it */
    bool is_recorded;  /* @record was on the system disk */
    bool is_unclaimed; /* @record is that of a replica */
    OwnDisks disks;
    char *fault; /* why disks.lost */
} OwnCopy;

/** own_disks_are_tracked: whether the VM has a job or a data history. In doubt it has. */
bool own_disks_are_tracked(CfsClient *cfs, uint32_t vmid);

/** own_copy_read: of the volumes on this node. @node: that has the VM; NULL: this one
 *  Errors: a storage does not respond, which says nothing about the disks */
OwnCopy *own_copy_read(CfsClient *cfs, const char *node, uint32_t vmid, GError **error);
void own_copy_free(OwnCopy *own);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(OwnCopy, own_copy_free)

/** own_copy_lose: sets disks.lost, and `fault` unless there is one. It overrides disks.replaced. */
void own_copy_lose(OwnCopy *own, const char *format, ...) G_GNUC_PRINTF(2, 3);

bool own_copy_store(OwnCopy *own, DataPosition position, GError **error) Q_MUST_CHECK;

/** own_copy_branch: makes the disks the head, on a new branch from their position.
 *  @start_id: (nullable): of the VM's run record, which is a condition
 *  @writes: a new writer follows. That ends the record of being in sync, and a planned stop. */
bool own_copy_branch(OwnCopy *own, const char *start_id, bool writes, GError **error);

/** own_copy_arrived: after a migration to this node: updates the labels and the history's owner. */
bool own_copy_arrived(OwnCopy *own, GError **error);

/* These take the lock themselves. */

/** own_disks_replace: makes the volumes that now have the names in the configuration the head, on a
 *  branch from @from. Forgets this node's replicas of the VM, which must be stopped. */
bool own_disks_replace(CfsClient *cfs, uint32_t vmid, DataPosition from, GError **error);
DataPosition own_disks_position(CfsClient *cfs, uint32_t vmid); /* unknown on any error */

/** own_disks_advance: stores the next sync point of @branch. @point: (out): its position
 *  Errors: Q_ERROR_CONFLICT: the disks are not being written on that branch any more */
bool own_disks_advance(CfsClient *cfs, uint32_t vmid, int64_t branch, bool mirrored,
                       DataPosition *point, GError **error);

/** own_disks_finish: the QEMU that wrote @branch has exited, so a later change is a tool's edit. */
void own_disks_finish(CfsClient *cfs, uint32_t vmid, int64_t branch);

/* The record alone. */
[[nodiscard]] bool own_record_check_not_newer(uint32_t vmid, GError **error);
Replica *own_record_read(uint32_t vmid); /* (nullable) */
bool own_record_write(const Replica *record, GError **error) Q_MUST_CHECK;
void own_record_forget(uint32_t vmid);
GArray *own_record_list(void); /* (transfer full) (element-type uint32_t) */
