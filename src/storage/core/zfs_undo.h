#pragma once
#include <glib.h>
#include <stdint.h>

/* How to undo the streams that an interrupted run has received into a zvol, without destroying the
 * snapshots that other tools have taken meanwhile. */

/* A snapshot that is newer than the run's base. */
typedef struct {
    const char *name;
    uint64_t order;
    bool is_written; /* its content may differ from that of the snapshot before it */
} ZfsLater;

typedef enum {
    ZFS_UNDO_NOTHING,
    ZFS_UNDO_ROLLBACK,   /* which destroys only snapshots that the run has brought */
    ZFS_UNDO_WRITE_BACK, /* the changed blocks, from the base */
} ZfsUndoWay;

typedef struct {
    ZfsUndoWay way;
    const char *snapshot; /* borrowed: the newest one with the content of the base */
} ZfsUndo;

/**
 * zfs_undo_plan:
 * @names: NULL-terminated: the base, then the snapshots that may have arrived
 * @later: (element-type ZfsLater): oldest first
 * @is_written: the zvol may differ from its newest snapshot
 */
ZfsUndo zfs_undo_plan(const char *const *names, const GArray *later, bool is_written);
