#pragma once
#include "ops/ops.h"
#include "ops/update/core/commands.h"

/*
 * Starts, cancels and resumes a rolling update. These only change its state (core/state.h); each
 * node then updates itself in its turn (node.h).
 */

/**
 * update_plan:
 *
 * Returns: (transfer full): for each node in order, {node, vms, problem}. "vms" is its
 *   evacuation_plan(); "problem", if present, is why the update would be refused.
 */
JsonArray *update_plan(Ops *ops, const UpdateOptions *options, GError **error);

/** update_start: Errors: Q_ERROR_CONFLICT: the first problem of @plan; Q_ERROR_BUSY: one is running
 */
bool update_start(Ops *ops, const UpdateOptions *options, JsonArray *plan, GError **error);

/** update_cancel: the current node finishes its migration or command, and takes its VMs back. A
 *  failed update is given up. @force: a command or a wait for the node's health fails at once */
bool update_cancel(Ops *ops, bool force, GError **error);

bool update_resume(Ops *ops, const UpdateResume *options, GError **error);

/** update_interrupt: fails a running update for a cluster shutdown. Returns: whether it did */
bool update_interrupt(CfsClient *cfs);
