#pragma once
#include "ops/ops.h"

/* What a rolling update requires of replication. In both checks, Q_ERROR_BUSY means that a job is
 * copying now, which may take any time. */

/**
 * update_awaited_transfer:
 * @seen: the caller's memory for one wait, empty at first
 *
 * Finds a replication run or a verification that a reboot of this node would interrupt, as its
 * source or its target. Only one of each job counts, so that jobs which follow each other without a
 * gap cannot keep the caller waiting. A synchronous job that is in sync does not count.
 *
 * Returns: (transfer full): what to wait for, in words; "" if there is nothing
 */
char *update_awaited_transfer(Ops *ops, JsonObject *seen, GError **error);

/** update_check_sync: every synchronous job of the cluster is in sync. */
[[nodiscard]] bool update_check_sync(Ops *ops, GError **error);

/**
 * update_check_replicas:
 * @seen: empty at first, and kept between the calls
 *
 * Every scheduled job to this node has run since the first call. Requests the missing runs.
 */
[[nodiscard]] bool update_check_replicas(Ops *ops, JsonObject *seen, GError **error);
