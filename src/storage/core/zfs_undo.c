#include "storage/core/zfs_undo.h"
#include "storage/core/snapshot.h"

/* A tool prunes snapshots by their names, also those that a run has just brought. */
static bool
may_be_pruned(const char *const *expected)
{
    for (int i = 0; expected[i] != NULL; i++) {
        if (!storage_is_point(expected[i])) {
            return true;
        }
    }
    return false;
}

ZfsUndo
zfs_undo_plan(const char *const *names, const GArray *later, bool is_written)
{
    ZfsUndo plan = { .snapshot = names[0] };
    guint arrived = 0, others = 0;

    for (guint i = 0; i < later->len; i++) {
        const ZfsLater *snapshot = &g_array_index(later, ZfsLater, i);

        if (g_strv_contains(names + 1, snapshot->name)) {
            arrived++;
        } else if (arrived + others == 0 && !snapshot->is_written) {
            plan.snapshot = snapshot->name;
        } else {
            others++;
        }
    }
    bool has_more = others > 0 || is_written;
    if (arrived > 0) {
        plan.way = has_more ? ZFS_UNDO_WRITE_BACK : ZFS_UNDO_ROLLBACK;
    } else if (has_more && may_be_pruned(names + 1)) {
        plan.way = ZFS_UNDO_WRITE_BACK;
    }
    return plan;
}
