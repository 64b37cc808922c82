#pragma once
#include "base/error.h"

/* What each operation on a VM needs, and what happens when it is interrupted. */

typedef enum {
    OPERATION_START,
    OPERATION_STOP,
    OPERATION_REBOOT,
    OPERATION_PAUSE,
    OPERATION_RESET,
    OPERATION_HIBERNATE,
    OPERATION_CONFIGURE,
    OPERATION_DISK_ATTACH,
    OPERATION_DISK_DETACH,
    OPERATION_DISK_IMPORT,
    OPERATION_DISK_RESIZE,
    OPERATION_DISK_MOVE,
    OPERATION_DISK_REASSIGN,
    OPERATION_EFI_KEYS,
    OPERATION_SNAPSHOT,
    OPERATION_SNAPSHOT_IMAGE,
    OPERATION_SNAPSHOT_MEMORY,
    OPERATION_SNAPSHOT_DELETE,
    OPERATION_SNAPSHOT_FORCE,
    OPERATION_ROLLBACK,
    OPERATION_CLONE_STOPPED,
    OPERATION_CLONE_RUNNING,
    OPERATION_CLONE_TARGET,
    OPERATION_CREATE,
    OPERATION_RESTORE,
    OPERATION_LIVE_RESTORE,
    OPERATION_RESTORE_DIVERGED,
    OPERATION_TEMPLATE,
    OPERATION_DESTROY,
    OPERATION_MIGRATE,
    OPERATION_INCOMING,
    OPERATION_BACKUP,
    OPERATION_REPLICATE,
    OPERATION_VERIFY,
    OPERATION_SYNC,
    OPERATION_CLEANUP,
    OPERATION_RECOVER,
    OPERATION_KINDS
} OperationKind;

typedef enum { OPERATION_NONE, OPERATION_SHARED, OPERATION_EXCLUSIVE } OperationAccess;

typedef enum { OPERATION_UNDONE, OPERATION_COMPLETED, OPERATION_HELD } OperationRecovery;

enum {
    OPERATION_ENDS_SYNC = 1 << 0,    /* implied by an exclusive block graph */
    OPERATION_REPLICATES = 1 << 1,   /* background work on replicas, one at a time */
    OPERATION_INTERRUPTS = 1 << 2,   /* a replication run that does not end in time */
    OPERATION_CAPTURES = 1 << 3,     /* puts a filter below the drives */
    OPERATION_URGENT = 1 << 4,       /* does not wait for the deletion of leftover volumes */
    OPERATION_HAS_CHILDREN = 1 << 5, /* its hook scripts or tools may outlive it */
    OPERATION_DURING_BACKUP = 1 << 6,
    OPERATION_OWNS_VM = 1 << 7,         /* the VM is incomplete under its lock word */
    OPERATION_UNLOCKED = 1 << 8,        /* declares its use of the block graph, but takes no lock */
    OPERATION_INTERNAL = 1 << 9,        /* not in the manual */
    OPERATION_MAY_KEEP_SYNC = 1 << 10,  /* it calls guest_sync_suspend() itself if it has to */
    OPERATION_DURING_RESTORE = 1 << 11, /* it passes the lock of a live restore */
    OPERATION_NEEDS_DISKS = 1 << 12,    /* it could not be undone in a QEMU with a corrupt disk */
};

typedef struct {
    const char *name;
    const char *description; /* for messages: "a clone" */
    const char *lock;        /* (nullable): the value of `lock:` while it runs */
    /* A shared run state is exclusive while the operation pauses or freezes the VM. */
    OperationAccess config, graph, run_state;
    OperationRecovery recovery;
    unsigned flags;
} OperationRow;

const OperationRow *operation_row(OperationKind kind);
const OperationRow *operation_row_named(const char *name); /* (nullable) */

bool operation_ends_sync(const OperationRow *row);
bool operation_needs_replicas(const OperationRow *row);

/** operation_conflicts: the two cannot run at the same time on one VM. */
bool operation_conflicts(const OperationRow *a, const OperationRow *b);

/** operation_lock_is_cleared: whether HA may remove `lock: @word` when it recovers the VM. */
bool operation_lock_is_cleared(const char *word);

char *operation_manual(void); /* (transfer full): the table as Markdown */
