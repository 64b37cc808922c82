#pragma once
#include "ops/ops.h"

/*
 * Empties this node of all running VMs, and brings them back. HA moves its own VMs, by maintenance
 * mode. The others are recorded in the node's directory before they are touched, so both
 * operations can be repeated after an interruption.
 */
typedef struct {
    bool allow_shutdown; /* of VMs that cannot migrate; else they are an error before any change */
    void (*progress)(const char *line, gpointer data);
    bool (*is_cancelled)(gpointer data); /* (nullable): checked between two VMs */
    gpointer data;
    bool awaits_all_tasks;    /* of the node; otherwise only while one of its VMs is locked */
    bool may_leave_migrated;  /* a VM that cannot migrate back is no error */
    const char *how_to_leave; /* (nullable): how the user sets may_leave_migrated, for messages */
} Evacuation;

/** evacuate: Returns: true if no VM runs on this node, or if it was cancelled */
bool evacuate(Ops *ops, const Evacuation *evacuation, GError **error);

/** evacuation_return: ends maintenance mode. A VM that was migrated by hand meanwhile stays.
 *  It tries every VM. Errors: the first failure; the later ones go to @progress */
bool evacuation_return(Ops *ops, const Evacuation *evacuation, GError **error);

/** evacuation_is_recorded: whether evacuation_return() on @node has VMs to migrate or start */
bool evacuation_is_recorded(CfsClient *cfs, const char *node);

/** evacuation_record: (transfer full): VM ID -> the node that the VM was migrated to, or "" if it
 *  was shut down */
JsonObject *evacuation_record(CfsClient *cfs, const char *node, GError **error);

/** evacuation_stopped_vms: (transfer full): IDs (uint32_t) of the VMs that evacuation_return()
 *  would start */
GArray *evacuation_stopped_vms(Ops *ops, GError **error);
