#pragma once
#include "ha/core/model/lrm_waits.h"

/* The documents of the managers: manager_status and nodes/NODE/lrm_status
 * (docs/reference/files.md). */

#define HA_MANAGER_LEASE "ha_manager_lock"
char *ha_agent_lease(const char *node); /* (transfer full) "ha_agent_NODE_lock" */

typedef enum {
    HA_STATE_NONE, /* in the table of moves: not under management */
    HA_STATE_STOPPED,
    HA_STATE_REQUEST_START,
    HA_STATE_REQUEST_START_BALANCE,
    HA_STATE_REQUEST_STOP,
    HA_STATE_STARTED,
    HA_STATE_FENCE,
    HA_STATE_RECOVERY,
    HA_STATE_MIGRATE,
    HA_STATE_RELOCATE,
    HA_STATE_FREEZE,
    HA_STATE_ERROR,
    HA_STATES
} HaState;
const char *ha_state_name(HaState state);
bool ha_state_parse(const char *name, HaState *state);

typedef enum {
    HA_NODE_UNKNOWN,
    HA_NODE_ONLINE,
    HA_NODE_MAINTENANCE,
    HA_NODE_FENCE,
    HA_NODE_GONE,
} HaNodeState;
const char *ha_node_state_name(HaNodeState state);

typedef enum {
    HA_MODE_ACTIVE,
    HA_MODE_RESTART,
    HA_MODE_SHUTDOWN,
    HA_MODE_MAINTENANCE,
    HA_MODE_DISARM,
} HaMode;
const char *ha_mode_name(HaMode mode);
HaMode ha_mode_parse(const char *name); /* unknown and NULL: active */

/* A lost node's guest whose newest copy is older than it may be. */
typedef enum {
    HA_LOSS_NONE,
    HA_LOSS_HELD,     /* it waits for its node, or for somebody's word */
    HA_LOSS_ACCEPTED, /* it goes on from the copy */
} HaLoss;

/* A move that HA itself has decided on, until the service has arrived (again.c). */
typedef struct {
    char *to;
    int failed;      /* tries in a row */
    int64_t again_s; /* wall clock: not before */
    char *why;       /* the last one failed, or NULL */
} HaOwnMove;
void ha_own_move_free(HaOwnMove *move);

/* One entry of service_status. Strings are owned, NULL if absent. */
typedef struct {
    char *sid;
    HaState state;
    char *node;
    char *uid; /* changes whenever the local manager has to look again */
    char *target;
    int timeout_s;         /* of a requested stop; -1: none given */
    char *command;         /* pending: "migrate", "relocate", "stop"; NULL: none */
    char *command_node;    /* its target */
    char *command_options; /* of a pending "migrate": one word, which only the LRM's task reads */
    char *options;         /* the same, of the migration that is under way */
    int command_timeout_s;
    bool running;
    bool was_running;        /* when its state became migrate */
    bool awaited;            /* HA has moved or recovered it: a disarm waits until it runs */
    bool unanswered;         /* it runs there now, and its probe has had no answer yet */
    bool stop_failed;        /* the cause of its state error */
    bool guarded;            /* while HA is disarmed: its node has not let go of it yet (S33) */
    GPtrArray *failed_nodes; /* char *, may repeat; NULL: none */
    HaLoss loss;             /* of what its copies lack */
    char *maintenance_node;  /* where it came from when that node went into maintenance */
    HaOwnMove *own_move;     /* or NULL */
} HaService;

/* When a node came back, by the wall clock, oldest first; 0: not that often. */
enum { HA_FLAPS = 3 };
typedef struct {
    int64_t back_s[HA_FLAPS];
} HaFlaps;

/* What the CRM does about a node on which a VM cannot be killed (unkillable.h). */
typedef enum { HA_RESET_NONE, HA_RESET_EVACUATING, HA_RESET_ORDERED } HaReset;

typedef struct {
    char *master_node; /* or NULL */
    int64_t timestamp_s;
    GHashTable *nodes;    /* name -> GINT_TO_POINTER(HaNodeState) */
    GHashTable *requests; /* names of nodes with a maintenance request (a set) */
    GHashTable *flaps;    /* name -> HaFlaps, of those that came back lately (flap.c) */
    GHashTable *resets;   /* name -> GINT_TO_POINTER(HaReset), other than HA_RESET_NONE */
    char *disarm_mode;    /* "freeze", "ignore"; NULL: armed */
    char *disarm_state;   /* "deferred", "disarming", "disarmed" */
    GHashTable *services; /* sid -> HaService */
} HaStatus;

HaStatus *ha_status_new(void);
HaStatus *ha_status_copy(const HaStatus *status);
void ha_status_free(HaStatus *status);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(HaStatus, ha_status_free)
/** ha_status_parse: @text NULL, "" or "{}" is an empty status. Errors: Q_ERROR_INVALID */
HaStatus *ha_status_parse(const char *text, GError **error);
char *
ha_status_text(const HaStatus *status); /* (transfer full): keys sorted: equal text if equal */
HaNodeState ha_status_node(const HaStatus *status, const char *node); /* absent: unknown */
HaReset ha_status_reset(const HaStatus *status, const char *node);
void ha_status_set_reset(HaStatus *status, const char *node, HaReset reset);
/** ha_status_awaits_fencing: @node or one of its resources is in state fence. Such a node takes no
 *  lease: the CRM could never complete the fencing. */
bool ha_status_awaits_fencing(const HaStatus *status, const char *node);
HaService *ha_status_service(const HaStatus *status, const char *sid); /* borrowed, or NULL */

HaService *ha_service_new(const char *sid, HaState state, const char *node);
void ha_service_free(HaService *service);
/** ha_service_from_json: @object as a member of service_status. Errors: Q_ERROR_INVALID */
HaService *ha_service_from_json(const char *sid, JsonObject *object, GError **error);

typedef struct {
    char *sid;
    HaState state; /* the command that it answers */
    int rc;        /* result codes */
    char *why;     /* it failed, or NULL */
    GArray *ends;  /* int64_t, wall clock: it runs, and ended lately (ends.h); NULL: never */
} HaResult;

typedef struct {
    char *state; /* "wait_for_agent_lock", "active", "lost_agent_lock", "maintenance" */
    HaMode mode;
    bool host_goes_down;   /* a reboot or power-off has begun, in whichever mode */
    bool reports_shutdown; /* false: its release does not have host_goes_down */
    int64_t timestamp_s;
    GHashTable *results; /* uid -> HaResult */
    GHashTable *ready;   /* sids that are probed and have answered (a set); NULL: none */
    GHashTable *waits;   /* lrm_waits.h */
} HaLrmStatus;

HaLrmStatus *ha_lrm_status_new(void);
HaLrmStatus *ha_lrm_status_parse(const char *text, GError **error);
/** ha_lrm_status_read_result: @result as a member of "results". @sid: NULL: it is in @result */
void ha_lrm_status_read_result(HaLrmStatus *status, const char *uid, JsonObject *result,
                               const char *sid);
/** ha_lrm_status_text: drops details of the results if they would not fit into a file */
char *ha_lrm_status_text(const HaLrmStatus *status);
void ha_lrm_status_free(HaLrmStatus *status);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(HaLrmStatus, ha_lrm_status_free)
void ha_lrm_status_set_ready(HaLrmStatus *status, const char *sid);
void ha_lrm_status_set(HaLrmStatus *status, const char *uid, const char *sid, HaState state, int rc,
                       const char *why);

/* Result codes */
enum {
    HA_RC_CRASHED = -1,
    HA_RC_OK = 0,
    HA_RC_ERROR = 1,
    HA_RC_AGAIN = 2, /* never leaves the local manager */
    HA_RC_WRONG_NODE = 3,
    HA_RC_UNKNOWN_TYPE = 4,
    HA_RC_UNKNOWN_COMMAND = 5,
    HA_RC_INVALID = 6,
    HA_RC_UNKNOWN_SERVICE = 7,
    HA_RC_IGNORED = 8,
};
