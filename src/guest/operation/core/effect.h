#pragma once
#include "guest/operation/core/table.h"

/* An entry of a VM's journal: something that an operation is about to cause. */

#define EFFECT_DIR "priv/operations" /* in /etc/pve: a file for each VM that has entries */

typedef enum {
    EFFECT_UNKNOWN, /* of a later release: kept as it is */
    EFFECT_BEGIN,   /* the first line in /run. number: the pid; created: see operation_begin() */
    EFFECT_STEP,    /* only a log line */
    EFFECT_END,     /* removes the entry with its id */
    /* These end with QEMU, and are kept in /run. */
    EFFECT_STARTED,
    EFFECT_PAUSED,   /* subject: QEMU's earlier status, as for the next two */
    EFFECT_STREAMED, /* memory goes to a file or another node */
    EFFECT_RESET,
    EFFECT_FROZEN,
    EFFECT_REBOOT,  /* number: the shutdown's deadline on the monotonic clock */
    EFFECT_FILTER,  /* subject: "replica", "backup" or "migration" */
    EFFECT_MIRROR,  /* subject: the drive; from volume to target */
    EFFECT_PLUGGED, /* subject: the drive whose pending change QEMU gets */
    /* These are kept in /etc/pve. */
    EFFECT_VM_CREATED,
    EFFECT_LOCKED,         /* subject: the lock word */
    EFFECT_VOLUME_CREATED, /* number and created identify the volume, once it exists */
    EFFECT_VOLUME_DROPPED, /* by the update that adds this entry; identified likewise */
    EFFECT_VOLUME_RESIZED,
    EFFECT_VOLUME_REASSIGNED, /* to the VM number, with the name target */
    EFFECT_VOLUME_CONVERTED,  /* to a base volume. subject: the drive */
    EFFECT_VOLUME_REPORTED,   /* from a note of 0.3.0: never deleted */
    EFFECT_ROLLED_BACK,       /* subject: the snapshot */
    EFFECT_SNAPSHOT_DROPPED,  /* subject: a deleted snapshot that volume still has */
    EFFECT_ARCHIVE_BEGUN,     /* subject: the file name of a partial backup archive */
    EFFECT_KINDS
} EffectKind;

enum {
    EFFECT_RUN_STATE = 1 << 0,    /* its operation holds the run state exclusively */
    EFFECT_NEEDS_CONFIG = 1 << 1, /* undone only under the configuration's lock */
    EFFECT_DELETES = 1 << 2,      /* undoing it may take long */
};

/* Strings are nullable. A parsed or copied effect owns them; one on the stack borrows them. */
typedef struct {
    EffectKind kind;
    const char *id;
    const char *owner; /* the journal of its operation, and ".N" for a nested one */
    const char *operation, *node, *task;
    const char *run; /* the start ID of the QEMU process */
    const char *subject, *volume, *target;
    const char *line; /* of EFFECT_UNKNOWN */
    int64_t number, created, time_s;
    bool abandoned; /* no update of its operation can be committed any more */
} Effect;

Effect *effect_copy(const Effect *effect);
void effect_free(Effect *effect);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(Effect, effect_free)

bool effect_is(const Effect *effect, unsigned flag);
char *effect_text(const Effect *effect); /* (transfer full): one line, without its end */

/** effects_parse: (transfer full) (element-type Effect): the open entries of a journal, oldest
 *  first. Damaged lines are skipped. */
GPtrArray *effects_parse(const char *text);
char *effects_text(const GPtrArray *effects);

/** effect_blocks: an operation of @row must not begin while @effect cannot be undone. */
bool effect_blocks(const Effect *effect, const OperationRow *row);

/** effect_is_committed: the entry ends with an update that the operation @writer makes, after
 *  which the configuration has @lock (nullable) and names @volumes (element-type utf8). */
bool effect_is_committed(const Effect *effect, const char *writer, const char *lock,
                         GPtrArray *volumes);

/** effect_reserves: no other volume may get the storage and name of @volume, in any format. */
bool effect_reserves(const Effect *effect, const char *volume);
bool effect_is_same_name(const char *volume, const char *other);

/** effect_lends: @volume is the new name in a reassignment, and still the disk of the first VM. */
bool effect_lends(const Effect *effect, const char *volume);

/** effect_is_for_node: whether @node undoes an entry of /etc/pve. @vm_node: (nullable): where the
 *  VM is. @is_local: the entry's volume is on a storage that is not shared */
bool effect_is_for_node(const Effect *effect, const char *node, const char *vm_node, bool is_local);

/** effect_identifies: a volume with this size and creation time (0: unknown) is the entry's. */
bool effect_identifies(const Effect *effect, int64_t size_bytes, int64_t created);

enum { EFFECT_CONTINUE = 1 << 0, EFFECT_STOP = 1 << 1 };

/** effect_run_state_steps: the commands, in this order, that take QEMU from @status back. */
unsigned effect_run_state_steps(const Effect *effect, const char *status);
