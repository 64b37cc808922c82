#pragma once
#include "backup/core/arrivals.h"

/* The plan of `pvesm recover`: which backups are restored, in which order, and on which nodes. */

/* What has the VM's ID in this cluster. */
typedef enum {
    RECOVERY_ID_FREE,
    RECOVERY_ID_RESTORED,   /* this backup */
    RECOVERY_ID_UNFINISHED, /* this backup, whose restore still holds its lock */
    RECOVERY_ID_RUNS,       /* another backup of the same VM, which is running */
    RECOVERY_ID_STALE,      /* the same, but stopped */
    RECOVERY_ID_ORIGINAL,   /* the VM that was backed up */
    RECOVERY_ID_TAKEN,      /* any other VM */
} RecoveryId;

typedef enum { RECOVERY_SKIP, RECOVERY_RESTORE, RECOVERY_CONTINUE } RecoveryAction;

typedef struct {
    uint32_t vmid;
    const SiteBackup *backup;
    RecoveryAction action;

    /* The caller fills these in, for recovery_place(). */
    bool starts;          /* it was running */
    int64_t order, up_s;  /* of its option `startup`; order -1: none */
    int64_t memory_bytes; /* that it needs to run */
    GArray *disks;        /* RecoveryDisk */
    GPtrArray *bridges;   /* char *: of this site */
    GPtrArray *nics;      /* QPropertyString: with those bridges */

    const char *node; /* (nullable): borrowed from its RecoveryNode */
} RecoveryVm;

typedef struct {
    const char *storage; /* of this site; interned */
    int64_t bytes;
} RecoveryDisk;

typedef struct {
    char *name;
    int64_t memory_bytes; /* that is available */
    GHashTable *space;    /* storage for images -> int64_t *: one value for a shared one */
    GHashTable *bridges;  /* a set */
} RecoveryNode;

typedef struct {
    /* The options. */
    const GArray *vmids; /* (nullable) (element-type uint32_t): only these, even if destroyed */
    int64_t before_s;    /* later backups and destructions are ignored */
    bool rehearses;

    GPtrArray *vms; /* RecoveryVm */

    /* Messages. Nothing may be changed if there is a problem. */
    GPtrArray *notes, *warnings, *problems;
} RecoveryPlan;

/** recovery_plan_new: chooses the newest backup of each VM ID.
 *  @backups: (element-type SiteBackup): of one cluster; must outlive the plan */
RecoveryPlan *recovery_plan_new(const GArray *backups, const GArray *vmids, int64_t before_s,
                                bool rehearses);
void recovery_plan_free(RecoveryPlan *plan);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(RecoveryPlan, recovery_plan_free)

/** recovery_judge: sets the action of @vm, whose member @starts is filled in. */
void recovery_judge(RecoveryPlan *plan, RecoveryVm *vm, RecoveryId id);

/** recovery_place: removes the skipped VMs, sorts the others by their start order, and gives each
 *  that is restored the first of @nodes that has room. @nodes: (element-type RecoveryNode): their
 *  memory and space are used up */
void recovery_place(RecoveryPlan *plan, GPtrArray *nodes);
