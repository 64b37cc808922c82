#include "api/cluster/config_priv.h"
#include "api/cluster/keys.h"
#include "api/preflight/preflight.h"

/* Taking nodes out of the cluster. */

/* clang-format off */
#define REMOVAL_PARAMS \
    API_PARAM(ClusterDelete, force, API_BOOLEAN, .optional = true, .def = "0", \
              .doc = "Remove it even if VMs, HA rules or replication jobs still refer to it, or " \
                     "if it has the newest copy of a VM's disks."), \
    API_ROTATE_KEYS_PARAM(ClusterDelete), \
    CLUSTER_DRY_RUN_PARAM(ClusterDelete)
/* clang-format on */

static const ApiParam leave_params[] = { REMOVAL_PARAMS, { 0 } };

static bool
leave_prepare(ApiCall *call, const void *data, GError **error)
{
    api_preflight(call, &(PreflightRequest){ PREFLIGHT_LEAVE, .node = call->node });
    return true;
}

static JsonNode *
leave_run(ApiCall *call, const void *data, GError **error)
{
    api_preflight(call, &(PreflightRequest){ PREFLIGHT_LEAVE, .node = call->node });
    api_give_deferred_cautions(call);
    return cluster_leave(api_ops(call), data, error) ? q_json_node_null() : NULL;
}

const ApiMethod api_cluster_config_leave = {
    .verb = API_POST,
    .path = "/cluster/config/leave",
    .doc =
        "Take the node that receives this request out of the cluster. All users must log in again.",
    .params = leave_params,
    .returns = API_UPID,
    .task = "clusterleave",
    .access = "root",
    .as_root = true,
    .prepare = leave_prepare,
    .run = leave_run,
};

const ApiMethod api_pvecm_leave = {
    .name = "pvecm_leave",
    .doc = "Leave the cluster. This node must have no VMs; its /etc/pve is kept as a backup.",
    .params = leave_params,
    .access = "root",
    .talks = true,
    .run = leave_run,
};

static const ApiParam delete_params[] = {
    API_PARAM(ClusterDelete, node, API_STRING, .doc = "Name of the node, or one of its addresses."),
    REMOVAL_PARAMS,
    { 0 },
};

static JsonNode *
delete_run(ApiCall *call, const void *data, GError **error)
{
    const ClusterDelete *args = data;

    api_preflight(call, &(PreflightRequest){ PREFLIGHT_LEAVE, .node = args->node });
    if (!cluster_delete_node(api_ops(call), args, error))
        return NULL;
    if (!args->dry_run)
        api_rotate_due_keys(call);
    return q_json_node_null();
}

const ApiMethod api_cluster_config_delete_node = {
    .verb = API_DELETE,
    .path = "/cluster/config/nodes/{node}",
    .doc = "Remove a node that is permanently off. The cluster then replaces its keys.",
    .params = delete_params,
    .returns = API_NULL,
    .access = "root",
    .as_root = true,
    .needs_quorum = true,
    .talks = true,
    .run = delete_run,
};

typedef struct {
    char **lost;
} RecoverArgs;

static const ApiParam recover_params[] = {
    API_PARAM(RecoverArgs, lost, API_LIST,
              .doc = "Every node that is permanently lost: destroyed, or off and never to be "
                     "started with its old disk again."),
    { 0 },
};

static JsonNode *
recover_run(ApiCall *call, const void *data, GError **error)
{
    const RecoverArgs *args = data;

    return cluster_recover(api_ops(call), args->lost, error) ? q_json_node_null() : NULL;
}

const ApiMethod api_pvecm_recover = {
    .name = "pvecm_recover",
    .doc =
        "Continue after the permanent loss of a majority. Refused while a lost node is reachable. "
        "A node listed as lost can never rejoin with its old disk: reinstall it and add it again.",
    .params = recover_params,
    .returns = API_NULL,
    .access = "root",
    .run = recover_run,
};
