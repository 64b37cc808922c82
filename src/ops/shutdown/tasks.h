#pragma once
#include "ops/ops.h"

/* The tasks of a node in a cluster shutdown. One that is killed is restarted, and continues. */

#define SHUTDOWN_STOP_METHOD "cluster_shutdown_node"
#define SHUTDOWN_START_METHOD "cluster_startup_node"
#define SHUTDOWN_START_VM_METHOD "cluster_startup_vm"

/** shutdown_stop_run: stops this node's VMs, replicates them, and powers the host off. */
bool shutdown_stop_run(Ops *ops, GError **error);

/** shutdown_start_run: after the power-on, starts them again. The last node arms HA. */
bool shutdown_start_run(Ops *ops, GError **error);

/** shutdown_start_vm_run: starts one of them, also an HA VM while HA is disarmed. */
bool shutdown_start_vm_run(Ops *ops, uint32_t vmid, GError **error);
