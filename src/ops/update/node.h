#pragma once
#include "ops/ops.h"

#define UPDATE_NODE_METHOD "rolling_update_node"

/**
 * update_node_run:
 *
 * This node's part of the rolling update, in a task. It continues from the committed state, and
 * returns after the command and after requesting a reboot: the next task, which service.h starts,
 * runs the programs that the update has installed. A failure is recorded in the state.
 */
bool update_node_run(Ops *ops, GError **error);
