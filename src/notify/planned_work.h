#pragma once
#include "cfs/client/client.h"
#include "notify/core/planned_work.h"

/**
 * planned_work_read:
 *
 * Needs no quorum. What cannot be read counts as no work, so that a fault is reported.
 *
 * Returns: (transfer full): for planned_work_on()
 */
GHashTable *planned_work_read(CfsClient *cfs);

/** planned_work_on: @node: (nullable) */
[[nodiscard]] PlannedWork planned_work_on(GHashTable *work, const char *node);

/** planned_work_is_starting: the online @node is in its first moments, whatever other work it has
 */
[[nodiscard]] bool planned_work_is_starting(CfsClient *cfs, const char *node);
