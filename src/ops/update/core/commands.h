#pragma once
#include "ops/update/core/state.h"

/* How the administrator's commands, and a cluster shutdown, change the state of a rolling update.
 * A function that fails has changed nothing. */

typedef struct {
    char **nodes;        /* in order; NULL: all, with this node last */
    const char *command; /* for /bin/sh; NULL: upgrade the packages */
    QTristate reboot;    /* Q_UNSET: if the update needs it */
    bool allow_shutdown;
    int64_t timeout_s, health_timeout_s;
    const char *user;
    UpdatePackage package; /* borrowed; all NULL: none */
} UpdateOptions;

typedef struct {
    bool is_root;      /* an update with its own command or package is refused without it */
    bool accept;       /* the current node counts as healthy */
    int64_t timeout_s; /* 0: as before */
} UpdateResume;

[[nodiscard]] bool update_check_not_running(const UpdateState *state,
                                            GError **error); /* Q_ERROR_BUSY */

/**
 * update_state_begin:
 * @state: of the last update; it is replaced
 * @nodes: names, in order
 * @in_maintenance: has the names of the nodes that are in maintenance mode as keys
 */
bool update_state_begin(UpdateState *state, const UpdateOptions *options, const char *id,
                        const GPtrArray *nodes, GHashTable *in_maintenance, int64_t now_s,
                        GError **error);

/** update_state_cancel: @is_online: the current node is, so its task can end the update */
bool update_state_cancel(UpdateState *state, bool force, bool is_online, int64_t now_s,
                         GError **error);

bool update_state_resume(UpdateState *state, const UpdateResume *options, int64_t now_s,
                         GError **error);

/** update_state_interrupt: for a cluster shutdown. Errors: Q_ERROR_NOT_FOUND: none is running */
bool update_state_interrupt(UpdateState *state, int64_t now_s, GError **error);
