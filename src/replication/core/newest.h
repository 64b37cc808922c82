#pragma once
#include "base/data_history.h"
#include "replication/core/sync.h"

/* The decisions that keep the newest copy of a VM's disks: docs/internals/data-generations.md. */

/* The disks on the node that has the VM. */
typedef struct {
    const char *node, *boot;
    DataPosition position;
    bool lost;       /* one is missing, unreadable, or not the volume that was recorded */
    bool replaced;   /* with @lost: all are readable, but one is of unknown origin */
    bool modified;   /* by a tool, after they had reached @position */
    bool is_replica; /* they were received from another node, and the VM has not used them yet */
} OwnDisks;

/* A complete copy on another node that is online. */
typedef struct {
    const char *node;
    DataPosition position;
} OtherCopy;

/* ------------------------------------------------------------------ a start (G6, G7, G8) */

typedef enum {
    OWN_USABLE,
    OWN_BEHIND,    /* they lack writes that no online node has, and HA has not approved that */
    OWN_OUTRANKED, /* an online node has a newer copy */
    OWN_LOST,
    OWN_REPLACED, /* A8: probably by an administrator. Only a user's request may use them */
} OwnVerdict;

/** newest_judge: @best: (out) (optional): the highest ranking of @others that counts, or NULL */
OwnVerdict newest_judge(const DataHistory *history, const OwnDisks *own, const OtherCopy *others,
                        size_t count, const OtherCopy **best);

/** newest_may_start: without the administrator's consent. */
[[nodiscard]] bool newest_may_start(const DataHistory *history, OwnVerdict verdict, bool by_ha);

/** newest_is_writer: @own has written the head in this boot, so no copy can be newer. After a
 * reboot it may be a restored image. */
bool newest_is_writer(const DataHistory *history, const OwnDisks *own);

/** newest_arrive: the position of a replica whose node now has the VM. One that is in sync has the
 *  whole head, unless its node has rebooted: it may then be a restored image of that session.
 *  @session: (nullable): as stored with the replica */
DataPosition newest_arrive(const DataHistory *history, const OwnDisks *own,
                           const SyncRecord *record, const char *session);

/* ------------------------------------------------------------------ the source of a run (G1) */

typedef enum {
    SOURCE_READY,
    SOURCE_BRANCH, /* begin a branch from the present position, and ask again */
    SOURCE_FINISH, /* store data_position_final() of the branch; then it is ready */
    SOURCE_REFUSE, /* the disks are not usable as they are: only a start may make them the head */
} SourceStep;

/** newest_source_step: before the capture. @writing: the VM has started on this node. If not,
 *  the replica gets the source's position. */
SourceStep newest_source_step(const DataHistory *history, const OwnDisks *own, bool writing);

/** newest_advance: a sync point of a VM that is writing. The source stores @own before the target
 *  learns the result. @mirrored: a synchronous session existed before the capture.
 *  Returns: the position of the captured state */
DataPosition newest_advance(DataPosition *own, bool mirrored);

/* ------------------------------------------------------------------ the target of a run (G4) */

typedef enum { TARGET_OVERWRITE, TARGET_SET_ASIDE, TARGET_REFUSE } TargetAction;

/** newest_target_action: for the copy at @target, when the disks at @source are to replace it or
 *  its job is removed. @doubtful: its images are not as they were left */
TargetAction newest_target_action(const DataHistory *history, DataPosition target, bool doubtful,
                                  DataPosition source);

/* ------------------------------------------------------------------ several volumes (G2) */

/** newest_combine: the position of a copy whose volumes are at @positions (at least one). They may
 *  be one step apart if storing a position was interrupted. Otherwise it is unknown. */
DataPosition newest_combine(const DataHistory *history, const DataPosition *positions,
                            size_t count);
