#pragma once
#include "base/json_fields.h"

/*
 * The state of the current or last rolling update. It is stored as one JSON object in the cluster
 * filesystem. Members and values of a newer release survive a change by this one.
 */
#define UPDATE_STATE_PATH "priv/rolling-update.json" /* private: a command may contain a secret */

/* Defaults of the options timeout and health-timeout. */
#define UPDATE_COMMAND_S 7200
#define UPDATE_HEALTH_S 300

/* Takes the node's name. */
#define UPDATE_REMEDY                                                                              \
    "Fix the cause, then run 'pvecm rolling-update-resume'. To give up instead, run 'pvecm "       \
    "rolling-update-cancel', and bring the node's VMs back with 'ha-manager crm-command "          \
    "node-maintenance disable %s'."

enum { UPDATE_LOG_MAX = 300 };

typedef enum {
    UPDATE_NONE,
    UPDATE_RUNNING,
    UPDATE_DONE,
    UPDATE_FAILED,
    UPDATE_CANCELLED,
    UPDATE_UNKNOWN,
} UpdateStatus;

typedef enum {
    UPDATE_STEP_NONE,
    UPDATE_STEP_WAIT, /* for a task of the node */
    UPDATE_STEP_EMPTY,
    UPDATE_STEP_COMMAND,
    UPDATE_STEP_REBOOT,
    UPDATE_STEP_HEALTH,
    UPDATE_STEP_RETURN,
    UPDATE_STEP_UNKNOWN,
} UpdateStep;

typedef struct {
    char *name;
    GArray *awaited; /* (nullable): VMs of a failed update, which must be up before this turn */
    bool has_begun;
    QTristate keep_maintenance; /* Q_NO: an earlier update has left the node in maintenance */
    JsonObject *baseline;       /* (nullable): of update_baseline_record(), until it is done */
    bool is_updated;            /* the command has succeeded */
    char *reboot_from; /* (nullable): the boot that has to end before the update continues */
    bool is_checked;   /* its health has been compared with the baseline */
    bool is_accepted;  /* the result of that does not count */
    GArray *restarted; /* (nullable): IDs of the VMs that were shut down */
    bool is_done;
    JsonObject *stored; /* (nullable): as it was read */
} UpdateNode;

/* A package file of Quorate, of which each node has a copy. */
typedef struct {
    char *id; /* of the copies; NULL: there is no package */
    char *version, *sha256;
} UpdatePackage;

typedef struct {
    char *id, *user;
    int64_t started_at_s, ended_at_s;

    char *command;    /* (nullable): NULL upgrades the packages */
    QTristate reboot; /* Q_UNSET: if the node needs it */
    bool allow_shutdown;
    int64_t timeout_s, health_timeout_s;
    UpdatePackage package; /* is installed instead of running a command */

    UpdateStatus status;
    char *error; /* (nullable): why it has failed */
    bool cancel; /* is requested */
    bool force;  /* the cancellation stops the command, and does not wait for the node's health */

    GPtrArray *nodes; /* UpdateNode, in order. The first one that is not done is the current one. */
    UpdateStep step;  /* of the current node */
    char *boot;       /* in which that node began the step */

    GPtrArray *log;     /* the newest UPDATE_LOG_MAX lines; see update_state_log() */
    JsonObject *stored; /* (nullable): as it was read */
} UpdateState;

/** update_state_parse: (transfer full). @text: "" if there has been no update.
 *  Returns: NULL if it is damaged */
UpdateState *update_state_parse(const char *text);
char *update_state_format(const UpdateState *state);

/** update_state_needs_package: whether the update has the package @id, and is not done */
bool update_state_needs_package(const UpdateState *state, const char *id);

/** update_state_from_json: (transfer full): accepts any @object; NULL gives a new state */
UpdateState *update_state_from_json(JsonObject *object);
JsonObject *update_state_to_json(const UpdateState *state); /* (transfer full) */

void update_state_free(UpdateState *state);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(UpdateState, update_state_free)

UpdateNode *update_state_add_node(UpdateState *state, const char *name);
UpdateNode *update_state_current(const UpdateState *state); /* (nullable) */
const char *update_state_node(const UpdateState *state);    /* its name; "" if there is none */

void update_state_log(UpdateState *state, int64_t now_s, const char *format, ...)
    G_GNUC_PRINTF(3, 4);

/** update_state_end: @status: done, failed or cancelled; @why: (nullable): of a failure */
void update_state_end(UpdateState *state, UpdateStatus status, const char *why, int64_t now_s);
