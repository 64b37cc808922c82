#pragma once
#include "ops/update/core/state.h"

/*
 * The decisions of one task in a node's turn of a rolling update. The task calls
 * update_turn_step(), carries out the action, and passes the result to the next call.
 *
 * Only the committed UpdateState survives the task. A turn takes up to three tasks: one ends after
 * the command and one after it has requested the reboot, so that the next task runs the programs
 * that the update has installed.
 */

/* A change of the state. Members that are zero change nothing. Pointers are borrowed. */
typedef struct {
    UpdateStep step;
    const char *line; /* for the log */
    UpdateStatus end;
    const char *why; /* of UPDATE_FAILED */

    /* For the entry of this node; see UpdateNode. */
    bool has_begun, is_updated, must_reboot, is_checked, is_done;
    QTristate keep_maintenance;
    JsonObject *baseline;
    GArray *restarted;
} UpdateChange;

typedef enum {
    UPDATE_DO_EXIT,
    UPDATE_DO_COMMIT,        /* UpdateAction.change, with update_turn_apply() */
    UPDATE_DO_AWAIT_COMMAND, /* of an interrupted task */
    UPDATE_DO_AWAIT_READY,   /* the cluster can spare the node; a cancellation ends the wait */
    UPDATE_DO_CHECK_QUORUM,  /* the other nodes keep it without this one */
    UPDATE_DO_EVACUATE,      /* succeeds early after a cancellation */
    UPDATE_DO_RUN_COMMAND,
    UPDATE_DO_REBOOT,
    UPDATE_DO_AWAIT_NODE,   /* it is healthy; only a forced cancellation ends the wait */
    UPDATE_DO_LIST_STOPPED, /* the VMs that the evacuation has shut down */
    UPDATE_DO_RETURN_VMS,
    UPDATE_DO_AWAIT_CLUSTER, /* it is healthy; a cancellation ends the wait */
    UPDATE_DO_NOTIFY_FAILURE,
} UpdateActionKind;

typedef struct {
    UpdateActionKind kind;
    UpdateChange change;
} UpdateAction;

typedef struct {
    const GError *failure; /* (nullable): of the last action */
    bool is_cancelled;     /* update_turn_is_cancelled() of the newest state */
    bool shuts_down;       /* this node takes part in a cluster shutdown */

    /* Results of the last action. They must live until the next action has been carried out. */
    JsonObject *baseline; /* UPDATE_DO_AWAIT_READY, unless the node's entry has one */
    bool in_maintenance;  /* UPDATE_DO_AWAIT_READY */
    bool needs_reboot;    /* UPDATE_DO_RUN_COMMAND */
    GArray *stopped;      /* UPDATE_DO_LIST_STOPPED */
} UpdateFacts;

/* The action that is in progress. ENTER and RECORD commit a change before and after another one. */
typedef enum {
    TURN_NEW,
    TURN_ENTER_INTERRUPTED,
    TURN_AWAIT_INTERRUPTED,
    TURN_ENTER_BEGIN,
    TURN_AWAIT_READY,
    TURN_RECORD_BEGIN,
    TURN_ENTER_EMPTY,
    TURN_CHECK_QUORUM,
    TURN_EVACUATE,
    TURN_RECHECK_QUORUM,
    TURN_ENTER_COMMAND,
    TURN_RUN_COMMAND,
    TURN_ENTER_REBOOT,
    TURN_ENTER_HEALTH,
    TURN_AWAIT_NODE,
    TURN_LIST_STOPPED,
    TURN_RECORD_STOPPED,
    TURN_ENTER_RETURN,
    TURN_RETURN_VMS,
    TURN_ENTER_FINISH,
    TURN_AWAIT_CLUSTER,
    TURN_LAST_ACTION,
    TURN_RECORD_FAILURE,
    TURN_ENDED,
} UpdateStage;

/* Set the first two members, and zero the others. */
typedef struct {
    const char *node, *boot;
    UpdateStage stage;
    GError *failure; /* (nullable): the result of the task; the caller frees it */
} UpdateTurn;

/** update_is_due: whether @state has work for a task of @node, which is in @boot */
bool update_is_due(const UpdateState *state, const char *node, const char *boot);

/** update_turn_step: @state: as this task has first read it, or has last committed it */
UpdateAction update_turn_step(UpdateTurn *turn, const UpdateState *state, const UpdateFacts *facts);

/** update_turn_apply: changes the newest @state. @id: of the update that the task belongs to.
 *  Errors: Q_ERROR_INVALID if it is no longer this node's turn in that update */
bool update_turn_apply(const UpdateTurn *turn, const char *id, const UpdateChange *change,
                       UpdateState *state, int64_t now_s, GError **error);

/** update_turn_is_cancelled: also true if the update has been stopped or replaced */
bool update_turn_is_cancelled(const UpdateTurn *turn, const char *id, const UpdateState *state);
