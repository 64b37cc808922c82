#pragma once
#include "ops/ops.h"

/* What a rolling update requires of replication. In both checks, Q_ERROR_BUSY means that a job is
 * copying now, which may take any time. */

/** update_check_sync: every synchronous job of the cluster is in sync. */
bool update_check_sync(Ops *ops, GError **error);

/**
 * update_check_replicas:
 * @seen: empty at first, and kept between the calls
 *
 * Every scheduled job to this node has run since the first call. Requests the missing runs.
 */
bool update_check_replicas(Ops *ops, JsonObject *seen, GError **error);
