#pragma once
#include "netdev/interfaces_file.h"
#include "ops/ops.h"
#include "sys/file.h"

/** network_lock_plan: hold it from reading the plan until INTERFACES_PLANNED is written, but not
 *  during network_apply(). Errors: Q_ERROR_BUSY */
QFileLock *network_lock_plan(GError **error);

Interfaces *
nodes_network_plan(void); /* (transfer full): as it will be: the copy, if there is one */
bool nodes_network_is_up(const char *name);

/** network_can_apply: Errors: Q_ERROR_UNSUPPORTED without ifupdown2 or ifupdown */
bool network_can_apply(GError **error);

typedef struct {
    bool dry_run;
    bool force;    /* roll back only if a command fails */
    int timeout_s; /* for the connections to return; 0: the default, which HA can shorten */
} NetworkApplyOptions;

/**
 * network_apply:
 *
 * Makes INTERFACES_PLANNED the current file, reconfigures the interfaces and checks the result. If
 * that fails, or the node loses a Corosync link, storage or gateway, the previous configuration
 * returns and the plan stays pending. If the process or the node dies, quorate-netd does the same.
 * Needs neither a cluster, quorum nor a task.
 */
bool network_apply(Ops *ops, const NetworkApplyOptions *options, GError **error);

/** network_guard_main: waits for the running apply, and rolls it back if its process has died.
 *  Returns: the exit status */
int network_guard_main(void);
