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
    int64_t timeout_s, health_timeout_s;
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

/** update_cancel: the current node finishes its migration or command, and takes its VMs back. A
 *  failed update is given up. @force: a command or a wait for the node's health fails at once */
bool update_cancel(Ops *ops, bool force, GError **error);

typedef struct {
    bool is_root;      /* an update with a command of its own is refused without it */
    bool accept;       /* the current node counts as healthy */
    int64_t timeout_s; /* 0: as before */
} UpdateResume;

bool update_resume(Ops *ops, const UpdateResume *options, GError **error);
