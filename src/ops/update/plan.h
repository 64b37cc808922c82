#pragma once
#include "ops/ops.h"

/* What it takes to empty a node. Nothing here changes anything. */

/**
 * evacuation_plan:
 *
 * Returns: (transfer full): an object for each VM that runs on @node, largest first, with "vmid",
 *   "name", "ha" (HA moves it), and "target" or, if it cannot migrate live, "reason". A locked VM
 *   has "lock", and neither of the two while a task may hold that lock. An HA VM for which
 *   a node has too little memory has "lacks-memory".
 */
JsonArray *evacuation_plan(Ops *ops, const char *node, GError **error);

/** evacuation_check_plan: Errors: Q_ERROR_CONFLICT names each VM of @plan that cannot migrate,
 *  and may not be shut down. A locked VM never may. */
[[nodiscard]] bool evacuation_check_plan(JsonArray *plan, const char *node, bool allow_shutdown,
                                         GError **error);

/** evacuation_check_quorum: Errors: Q_ERROR_CONFLICT if the other nodes need @node for quorum */
[[nodiscard]] bool evacuation_check_quorum(Ops *ops, const char *node, GError **error);
