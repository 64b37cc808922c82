#pragma once
#include "ops/update/core/state.h"

/* The decisions of quorate-schedd, on every node, while a rolling update runs. */

/* Until the doctor sees a change: nodes publish their links and conditions every 10 s. */
enum { UPDATE_SETTLE_MS = 15000 };

/* Zeroed at first. Times are monotonic. */
typedef struct {
    char *seen;         /* (nullable): update_state_format() of the last state, with quorum */
    int64_t changed_ms; /* since when it has been so */
    int64_t online_ms;  /* when the current node was last online */
    int64_t started_ms; /* the caller sets it when it starts a task; 0: none for this state */
} UpdateWatch;

typedef struct {
    const char *node, *boot;
    int64_t now_ms;
    int64_t connected_ms; /* when this process last connected to quorate-cfsd */
    bool is_quorate;
    bool is_online;  /* the update's current node is */
    bool shuts_down; /* this node takes part in a cluster shutdown */
} UpdateWatchFacts;

typedef struct {
    char *stall;     /* (transfer full) (nullable): fail the update for this reason */
    bool start_task; /* unless one is running, or the update has been failed */
} UpdateWatchAction;

/** update_watch_step: @state: of a running update */
UpdateWatchAction update_watch_step(UpdateWatch *watch, const UpdateState *state,
                                    const UpdateWatchFacts *facts);

/** update_watch_fail: changes the newest @state. Errors: Q_ERROR_INVALID if it is not the one of
 *  the last step */
bool update_watch_fail(const UpdateWatch *watch, const char *stall, UpdateState *state,
                       int64_t now_s, GError **error);
