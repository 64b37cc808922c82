#pragma once
#include "ha/jobs.h"
#include "ops/ops.h"
#include "task/worker.h"

/* What the LRM does to a VM. Each action runs in a task of its own, which outlives the LRM. */

extern const HaActions ha_actions; /* for quorate-lrmd: starts those tasks */

/** ha_action_kind: which of ha_actions starts tasks with @method. Returns: false if none does */
bool ha_action_kind(const char *method, HaJobKind *kind);

/** ha_task_run: runs a task of ha_actions in its worker. */
bool ha_task_run(Ops *ops, const TaskWork *work, GError **error);
