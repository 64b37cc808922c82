#pragma once
#include "backup/core/recovery.h"
#include "ops/ops.h"

/**
 * site_nodes_read:
 * @with_others: also the other online nodes; one that does not respond is left out with a warning
 * @space: (element-type utf8 int64_t*): gets the counters that the nodes borrow; it frees both
 *
 * Returns: (transfer full) (element-type RecoveryNode): this node first
 */
GPtrArray *site_nodes_read(Ops *ops, bool with_others, GHashTable *space, GError **error);
