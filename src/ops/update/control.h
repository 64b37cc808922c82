#pragma once
#include "ops/ops.h"

/*
 * Starts, cancels and resumes a rolling update. These only change its state (state.h); each node
 * then updates itself in its turn (node.h).
 */
typedef struct {
    char **nodes;        /* in order; NULL: all, with this node last */
    const char *command; /* for /bin/sh; NULL: upgrade the packages */
    int reboot;          /* 0, 1, or -1: if the update needs it */
    bool allow_shutdown;
    const char *user;
} UpdateOptions;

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

/** update_cancel: the current node ends its migration or command, and takes its VMs back. */
bool update_cancel(Ops *ops, GError **error);

/** update_resume: @is_root: an update with a command of its own is refused without it */
bool update_resume(Ops *ops, bool is_root, GError **error);
