#pragma once
#include "ops/shutdown/core/view.h"

/*
 * The decisions of a node that goes down: preparing, stopping, replicating, ready, off. Its task
 * calls shutdown_stop_step() several times a second, and carries out the actions in their order.
 * Only the report survives the task. All times are on CLOCK_BOOTTIME.
 */

typedef struct {
    ShutdownReport *report; /* borrowed; the task keeps its request current */
    int64_t began_ms, quorate_ms, stopping_ms;
    GPtrArray *plain; /* (nullable): the nodes that are sent an ordinary shutdown; set only once */
    guint silent_count; /* of the online nodes that report no shutdown, */
    int64_t silent_ms;  /* and when it has last risen */
    bool is_late;       /* the others have started up again, so this node reboots */

    /* A node that reboots for a rolling update, until it is back. */
    char *rebooting; /* (nullable) */
    char *old_boot;
    int64_t absent_ms; /* when it was last seen not to be back */
} ShutdownStop;

typedef struct {
    const ShutdownView *view;
    int64_t now_ms;
    bool is_recorded;     /* SHUTDOWN_STOP_RECORD has succeeded */
    bool is_idle;         /* no background action is in progress */
    int cancelled_tasks;  /* other tasks of this node that have yet to exit */
    int awaited_tasks;    /* those that are left to finish */
    GHashTable *running;  /* the IDs of the report's VMs that run, unless HA has suspended them */
    bool has_unlisted_vm; /* one runs that the report lacks */

    /* Only while preparing: */
    bool is_ha_disarmed;              /* or it has no resources */
    const char *rebooting, *old_boot; /* (nullable): see ShutdownStop */
} ShutdownStopFacts;

typedef enum {
    SHUTDOWN_STOP_LOG,
    SHUTDOWN_STOP_TERMINATE_VM,
    SHUTDOWN_STOP_PUBLISH, /* the report */
    SHUTDOWN_STOP_RECORD,  /* stop a rolling update, commit the record, and disarm HA */
    /* In the background: */
    SHUTDOWN_STOP_MARK_HISTORIES,
    SHUTDOWN_STOP_VM,
    SHUTDOWN_STOP_REPLICATE,
    SHUTDOWN_STOP_PLAIN_NODES, /* ShutdownStop.plain */
} ShutdownStopKind;

typedef struct {
    ShutdownStopKind kind;
    char *line;
    uint32_t vmid;
    int timeout_s;
} ShutdownStopAction;

/** shutdown_stop_begin: @report: that of this boot, also if an earlier task has left it */
ShutdownStop shutdown_stop_begin(ShutdownReport *report, int64_t now_ms);
void shutdown_stop_clear(ShutdownStop *stop);

/** shutdown_stop_list: adds those of @vms that are on @node, and that the report lacks. */
void shutdown_stop_list(ShutdownStop *stop, const char *node, const GPtrArray *vms);

/** shutdown_stop_step: (transfer full) (element-type ShutdownStopAction). The node powers off once
 *  the report's phase is SHUTDOWN_OFF. */
GArray *shutdown_stop_step(ShutdownStop *stop, const ShutdownStopFacts *facts);
