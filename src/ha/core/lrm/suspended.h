#pragma once
#include "ha/core/model/env.h"

/*
 * Suspended VMs as values (safety.md S53 to S58), and the note in /run that lists them. The note
 * lets a new LRM continue, and tells every other process of this node which VMs it must not touch.
 */

typedef enum {
    HA_BLOCK_NONE,   /* its disks are local or drained */
    HA_BLOCK_QEMU,   /* for QEMU's own storage clients: its own traffic is blocked */
    HA_BLOCK_KERNEL, /* for a kernel client, whose requests outlive the VM: the host's is too */
} HaBlockKind;

typedef enum {
    HA_VM_SUSPENDED,
    HA_VM_COMMITTED, /* its RESUME is committed under HaSuspended.resumed */
    HA_VM_MOVED,     /* it is in the gate of that generation, still frozen */
    HA_VM_THAWING,   /* it may have executed again, so it does not count as suspended */
    HA_VM_DYING,     /* it cannot be resumed and is being killed */
} HaVmPhase;

typedef struct {
    char *sid;
    char *start_id;
    HaVmPhase phase;
    HaGeneration resumed;
    HaBlockKind block;
    uint64_t lineage;
    int64_t since_s;  /* wall clock, for people */
    bool was_running; /* else it stays paused */
    bool was_migrating;
    bool thaw_failed; /* it is dying, and may have executed or written since its suspension */
} HaSuspended;

[[nodiscard]] bool ha_suspended_may_have_thawed(const HaSuspended *vm);
HaSuspended *ha_suspended_copy(const HaSuspended *vm);
void ha_suspended_free(HaSuspended *vm);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(HaSuspended, ha_suspended_free)
GPtrArray *ha_suspended_list(void); /* (element-type HaSuspended): empty, owns its elements */
GPtrArray *ha_suspended_list_copy(const GPtrArray *vms);
HaSuspended *ha_suspended_find(const GPtrArray *vms, const char *sid); /* borrowed, or NULL */

/* What the freeze of a gate found out about one VM. */
typedef struct {
    HaSuspended *vm;   /* with the block that it would need; start_id NULL: it has no run record */
    char *obstacle;    /* why S53 kills it: "it has a host PCI device"; or NULL */
    char *unblockable; /* why its storage cannot be blocked; or NULL */
    bool shared;       /* it can write to something that is not known to be local */
    /* The parts of S54 (b). */
    bool frozen;    /* each thread was seen not running, so none is inside a write */
    bool unsent;    /* a connection, open or orphaned, holds data */
    bool stopped;   /* `stop` has returned */
    bool continued; /* a `cont` followed */
    bool io_error;
    bool writers;   /* a block job or export can write */
    bool unsynced;  /* an fsync after the freeze has not returned 0 */
    bool directory; /* a shared directory that is not local */
} HaFrozen;

void ha_frozen_free(HaFrozen *frozen);
bool ha_frozen_is_drained(const HaFrozen *frozen);

/** ha_frozen_judge: S53, S54: sets the block of @frozen->vm to the one that it has to rely on.
 *  Returns: (transfer full): why it has to be killed; NULL: it can be suspended */
char *ha_frozen_judge(HaFrozen *frozen);

typedef enum {
    HA_STORAGE_OPEN,
    HA_STORAGE_CHANGING, /* a block is being installed or lifted */
    HA_STORAGE_BLOCKED,
} HaStorageState;

struct HaSuspensionNote {
    GPtrArray *vms; /* HaSuspended */
    HaStorageState storage;
    HaGeneration ended; /* the newest generation that is over; no LRM may continue it */
    bool doomed;        /* the watchdog is left to reset this host */
};

HaSuspensionNote *ha_suspension_note_parse(const char *text); /* NULL: an empty one. Never fails. */
char *ha_suspension_note_text(const HaSuspensionNote *note);
void ha_suspension_note_free(HaSuspensionNote *note);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(HaSuspensionNote, ha_suspension_note_free)

/** ha_suspension_note_holds: (nullable): the entry of @sid, unless that VM may have thawed. */
const HaSuspended *ha_suspension_note_holds(const HaSuspensionNote *note, const char *sid);

/** ha_suspension_outlook: what happens to @vm next, as a sentence without a full stop. */
const char *ha_suspension_outlook(const HaSuspensionNote *note, const HaSuspended *vm);
