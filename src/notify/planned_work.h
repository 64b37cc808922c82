#pragma once
#include "cfs/client/client.h"
#include "notify/core/planned_work.h"

/**
 * planned_work_read:
 *
 * Needs no quorum. What cannot be read counts as no work, so that a fault is reported.
 *
 * Returns: (transfer full): for the next two
 */
GHashTable *planned_work_read(CfsClient *cfs);

[[nodiscard]] PlannedWork planned_work_on(GHashTable *work, const char *node);

/**
 * planned_work_explains:
 * @node, @other: (nullable): the nodes that a fault concerns; without @node, it concerns all
 *
 * Returns: one of them has planned work, and none is offline without it
 */
[[nodiscard]] bool planned_work_explains(GHashTable *work, const char *node, const char *other);

/** planned_work_is_starting: the online @node is in its first moments, whatever other work it has
 */
[[nodiscard]] bool planned_work_is_starting(CfsClient *cfs, const char *node);
