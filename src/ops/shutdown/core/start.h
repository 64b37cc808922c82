#pragma once
#include "ops/shutdown/core/view.h"

/*
 * The decisions of a node that comes up after a cluster shutdown. Its task works in rounds, each
 * with one view of a quorate cluster. In a round it calls shutdown_start_step() and carries out the
 * action, until that is SHUTDOWN_START_END_ROUND. Facts that are slow to get are the results of
 * actions. Only the report and the record survive the task, so a restarted task derives everything
 * else from them. All times are on CLOCK_BOOTTIME.
 */

typedef enum {
    SHUTDOWN_START_READ_LIST,     /* -> list */
    SHUTDOWN_START_ADD_ONBOOT,    /* add the node's other VMs with `onboot` to the report */
    SHUTDOWN_START_SKIP_ONBOOT,   /* keep the ordinary start at boot off the report's VMs */
    SHUTDOWN_START_COMMIT,        /* @record, with @ha_commands -> has_succeeded */
    SHUTDOWN_START_ON_PLAIN_NODE, /* @vm, unless that node starts it by itself */
    SHUTDOWN_START_OBSERVE,       /* -> observed */
    SHUTDOWN_START_INSPECT,       /* @vm -> config */
    SHUTDOWN_START_LAUNCH,        /* @vm, if its storage is ready -> task or failure */
    SHUTDOWN_START_END_ROUND,     /* renew the hold, and publish the report */
} ShutdownStartKind;

/* Its pointers are valid until the next step. */
typedef struct {
    ShutdownStartKind kind;
    const ShutdownVm *vm;
    int64_t waited_s; /* since the turn of @vm came */
    const ShutdownRecord *record;
    const char *ha_commands; /* (nullable) */
} ShutdownStartAction;

typedef enum {
    SHUTDOWN_LIST_MISSING,
    SHUTDOWN_LIST_UNREADABLE,
    SHUTDOWN_LIST_USED, /* this node has completed that startup, and its system disk was restored */
    SHUTDOWN_LIST_FOUND,
} ShutdownList;

/* Of a pending VM of this node. */
typedef struct {
    bool is_running;
    bool probe_has_succeeded;
    bool task_is_running;
    char *task_status; /* (nullable): its task has ended with this, and the VM is not running */
} ShutdownObserved;

typedef struct {
    bool is_gone;         /* from this node */
    bool is_managed;      /* by HA; the other members count only then */
    bool is_requested;    /* its requested state is 'started' */
    bool ha_is_armed;     /* or its disarming is deferred */
    bool is_in_recovery;  /* its resource is being fenced or recovered */
    bool ha_can_start_it; /* the CRM knows its resource, which is not in the state 'error' */
} ShutdownVmConfig;

typedef struct {
    int64_t now_ms;

    /* Of the round. The tables are sets. */
    const ShutdownView *view;
    GHashTable *resources;  /* the IDs of HA's VMs, unless they are stopped or in error */
    GHashTable *recovered;  /* those of ShutdownStart.absent that run again and pass their probe */
    GHashTable *ha_nodes;   /* the names of the nodes that have resources */
    GHashTable *removed;    /* those of the record's nodes that have left the cluster */
    bool was_armed_by_hand; /* after the shutdown disarmed it; counts only while a node is not back
                             */
    int64_t initial_delay_s;
    int workers;

    /* The result of the last action. */
    ShutdownList list;
    bool has_succeeded;
    const ShutdownObserved *observed; /* one for each VM of the report */
    ShutdownVmConfig config;
    const char *task, *failure; /* both NULL: the storage is not ready */
} ShutdownStartFacts;

/* The action that is in progress. */
typedef enum {
    START_IDLE,
    START_READ_LIST,
    START_ADD_ONBOOT,
    START_SKIP_ONBOOT,
    START_OPEN_RECORD,
    START_END_WAIT,
    START_CLOSE_RECORD,
    START_ON_PLAIN_NODE,
    START_END_PLAIN_NODES,
    START_OBSERVE,
    START_INSPECT,
    START_LAUNCH,
} ShutdownStartStage;

typedef struct {
    ShutdownReport *report; /* borrowed; the task ends with its phase SHUTDOWN_DONE */
    GArray *held;           /* the IDs of the VMs of later ranks, which HA must not start yet */
    GPtrArray *lines;       /* the task logs and removes these after each step */
    GPtrArray *warnings;    /* likewise */

    char *awaited;           /* the nodes that were last logged as awaited */
    GPtrArray *absent;       /* the awaited VMs of the nodes that have no report */
    int64_t recovery_end_ms; /* until then, later VMs wait for HA to recover them */
    int64_t report_end_ms;   /* and until then for the first report of a node that is online */
    int64_t takeover_ms;     /* when this node replaces the record's starter; 0: not set */
    bool has_started_plain;  /* this task has started the VMs of the plain nodes */
    int64_t turn;            /* the rank that starts now */

    /* Of the round: */
    ShutdownStartStage stage;
    guint next;    /* the index of the next VM in the stage */
    char *missing; /* the names of the missing nodes */
    bool holds_absent, may_start;
    int free_workers;
    ShutdownRecord proposal; /* shares its members with the view's record */
    char *ha_commands;
} ShutdownStart;

/** shutdown_start_begin: @report: that of this boot, also if an earlier task has left it */
ShutdownStart shutdown_start_begin(ShutdownReport *report);
void shutdown_start_clear(ShutdownStart *start);

ShutdownStartAction shutdown_start_step(ShutdownStart *start, const ShutdownStartFacts *facts);

/** shutdown_start_is_back: whether @node has come up since the shutdown. */
bool shutdown_start_is_back(const ShutdownView *view, const char *node);
