#include "api/nodes/methods.h"
#include "ops/network/apply.h"

typedef struct {
    char *node;
    bool regenerate_frr, dry_run, force;
    int64_t timeout;
} ReloadArgs;

static const ApiParam reload_params[] = {
    API_PARAM(ReloadArgs, node, API_NODE, .doc = "Name of the node."),
    API_PARAM(ReloadArgs, regenerate_frr, API_BOOLEAN, API_NAME("regenerate-frr"), .optional = true,
              .def = "0", .doc = "Ignored."),
    API_PARAM(ReloadArgs, dry_run, API_BOOLEAN, API_NAME("dry-run"), .optional = true, .def = "0",
              .doc = "Only log the commands that would run and the connections to check."),
    API_PARAM(ReloadArgs, force, API_BOOLEAN, .optional = true, .def = "0",
              .doc = "Keep the change even if the node loses a Corosync link, storage or gateway."),
    API_PARAM(ReloadArgs, timeout, API_INTEGER, API_MIN(1), API_MAX(600), .optional = true,
              .doc = "Seconds to wait for the connections before rolling back. The default is 30, "
                     "or half the HA tolerance if a node with HA VMs reaches no other node."),
    { 0 },
};

static bool
prepare_reload(ApiCall *call, const void *data, GError **error)
{
    api_set_task(call, NULL, "networking");
    return network_can_apply(error);
}

static JsonNode *
reload_run(ApiCall *call, const void *data, GError **error)
{
    const ReloadArgs *args = data;
    NetworkApplyOptions options = { .dry_run = args->dry_run,
                                    .force = args->force,
                                    .timeout_s = (int)args->timeout };

    return network_apply(api_ops(call), &options, error) ? q_json_node_null() : NULL;
}

const ApiMethod api_nodes_network_reload = {
    .verb = API_PUT,
    .path = "/nodes/{node}/network",
    .doc = "Apply the pending network changes. They are rolled back if that fails, or if the node "
           "loses a Corosync link, storage or gateway.",
    .params = reload_params,
    .returns = API_UPID,
    .access = "perm(/nodes/{node}, Sys.Modify)",
    .on_node = "node",
    .as_root = true,
    .task = "srvreload",
    .prepare = prepare_reload,
    .run = reload_run,
};
