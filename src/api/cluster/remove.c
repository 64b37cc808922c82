#include "api/cluster/config_priv.h"

/* Taking nodes out of the cluster. */

static JsonNode *
leave_run(ApiCall *call, const void *data, GError **error)
{
    return cluster_leave(api_ops(call), error) ? q_json_node_null() : NULL;
}

const ApiMethod api_pvecm_leave = {
    .name = "pvecm_leave",
    .doc = "Leave the cluster: this node must be without guests; its tree becomes a backup.",
    .access = "root",
    .talks = true,
    .run = leave_run,
};

static const ApiParam delete_params[] = {
    API_PARAM(ClusterDelete, node, API_STRING, .doc = "Name of the node, or one of its addresses."),
    API_PARAM(ClusterDelete, force, API_BOOLEAN, .optional = true, .def = "0",
              .doc = "Also if guests, rules of high availability or replication still name it."),
    { 0 },
};

static JsonNode *
delete_run(ApiCall *call, const void *data, GError **error)
{
    return cluster_delete_node(api_ops(call), data, error) ? q_json_node_null() : NULL;
}

const ApiMethod api_cluster_config_delete_node = {
    .verb = API_DELETE,
    .path = "/cluster/config/nodes/{node}",
    .doc = "Remove a node that is off for good.",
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
              .doc = "Every node that is gone for good: destroyed, or off and never to be started "
                     "with its old disk again."),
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
    .doc = "Go on without a majority that is gone for good. Refused while one of the lost nodes "
           "shows a sign of life. A node that was named lost is never let in again with its old "
           "disk: install it anew and add it.",
    .params = recover_params,
    .returns = API_NULL,
    .access = "root",
    .run = recover_run,
};
