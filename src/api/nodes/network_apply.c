#include "api/nodes/methods.h"
#include "ops/network/apply.h"

typedef struct {
    char *node;
    bool regenerate_frr;
} ReloadArgs;

static const ApiParam reload_params[] = {
    API_PARAM(ReloadArgs, node, API_NODE, .doc = "Name of the node."),
    API_PARAM(ReloadArgs, regenerate_frr, API_BOOLEAN, API_NAME("regenerate-frr"), .optional = true,
              .def = "0", .doc = "Ignored."),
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
    return network_apply(api_ops(call), error) ? q_json_node_null() : NULL;
}

const ApiMethod api_nodes_network_reload = {
    .verb = API_PUT,
    .path = "/nodes/{node}/network",
    .doc = "Apply the pending network changes.",
    .params = reload_params,
    .returns = API_UPID,
    .access = "perm(/nodes/{node}, Sys.Modify)",
    .on_node = "node",
    .as_root = true,
    .task = "srvreload",
    .prepare = prepare_reload,
    .run = reload_run,
};
