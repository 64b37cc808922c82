#pragma once
#include "ops/keys/core/state.h"
#include "ops/ops.h"
#include "sys/file.h"

/* What each node does in a key rotation, at the request of the task or by itself. */

/** rotation_state_read: @version: (out) (optional). Errors: Q_ERROR_INVALID if it is damaged */
RotationState *rotation_state_read(CfsClient *cfs, uint64_t *version, GError **error);

/** rotation_lock_task: held by the task of this node. Errors: Q_ERROR_BUSY */
QFileLock *rotation_lock_task(int wait_ms, GError **error);

typedef struct {
    char *node;
    int64_t serial; /* the node first waits until it has this state */
    char *key;      /* (nullable): to be staged, in base64 */
    bool install;   /* only below ROTATION_CLUSTER_VERSION */
} RotationRequest;

/**
 * rotation_node_serve:
 *
 * Stages or installs a key only if the committed state asks for that key, so that a task that has
 * been taken over changes nothing.
 *
 * Returns: (transfer full): "running": it has a task; "has-key": the state's key is staged; "time"
 */
JsonObject *rotation_node_serve(Ops *ops, const RotationRequest *request, GError **error);

/** rotation_node_call: (transfer full): rotation_node_serve() on @request->node */
JsonObject *rotation_node_call(Ops *ops, const RotationRequest *request, GError **error);

/** rotation_await_switch: before a change of corosync.conf, whose reload would split the cluster
 *  while only some nodes have installed the key. Adds a condition to @txn. Errors: Q_ERROR_BUSY */
bool rotation_await_switch(CfsClient *cfs, CfsTxn *txn, GError **error);
