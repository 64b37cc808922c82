#include <string.h>
#include "api/nodes/methods.h"
#include "api/preflight/preflight.h"
#include "sys/service.h"

typedef struct {
    char *node, *command;
} SystemArgs;

#define PARAM_NODE API_PARAM(SystemArgs, node, API_NODE, .doc = "Name of the node.")

static const ApiParam node_params[] = { PARAM_NODE, { 0 } };

/* ------------------------------------------------------------------ reboot, shutdown */

static const ApiParam command_params[] = {
    PARAM_NODE,
    API_PARAM(SystemArgs, command, API_ENUM, API_VALUES("reboot", "shutdown"),
              .doc = "reboot or shutdown."),
    { 0 },
};

static JsonNode *
command_run(ApiCall *call, const void *data, GError **error)
{
    const SystemArgs *args = data;
    bool reboots = strcmp(args->command, "reboot") == 0;

    api_preflight(call, &(PreflightRequest){ reboots ? PREFLIGHT_REBOOT : PREFLIGHT_SHUTDOWN,
                                             .node = call->node });
    return q_machine_end(reboots, error) ? q_json_node_null() : NULL;
}

const ApiMethod api_nodes_command = {
    .verb = API_POST,
    .path = "/nodes/{node}/status",
    .doc = "Shut down or reboot a node. Its VMs are handled first, according to the datacenter "
           "option 'ha: shutdown_policy'.",
    .params = command_params,
    .access = "perm(/nodes/{node}, Sys.PowerMgmt)",
    .on_node = "node",
    .as_root = true,
    .run = command_run,
};

/* ------------------------------------------------------------------ containers */

static const ApiColumn lxc_columns[] = {
    { "vmid", API_INTEGER, .doc = "VM id." },
    { "status", API_STRING, .doc = "running or stopped." },
    { 0 },
};

static JsonNode *
lxc_run(ApiCall *call, const void *data, GError **error)
{
    return q_json_node_array(json_array_new());
}

const ApiMethod api_nodes_lxc = {
    .verb = API_GET,
    .path = "/nodes/{node}/lxc",
    .doc =
        "Containers of a node, for clients that request them. Always empty: Quorate runs only VMs.",
    .params = node_params,
    .returns = API_ROWS,
    .columns = lxc_columns,
    .access = "all+",
    .on_node = "node",
    .as_root = true,
    .run = lxc_run,
};
