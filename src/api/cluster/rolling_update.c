#include "api/cluster/rolling_update.h"
#include <string.h>
#include "api/preflight/preflight.h"
#include "ops/ha/request.h"
#include "ops/update/control.h"
#include "ops/update/distribute.h"
#include "ops/update/evacuate.h"
#include "ops/update/node.h"
#include "ops/update/request.h"
#include "ops/update/state.h"

#define PATH "/cluster/rolling-update"
#define MAY_UPDATE "perm(/, Sys.Modify, Sys.PowerMgmt, Sys.Console)+"
#define ALLOW_SHUTDOWN                                                                             \
    API_PARAM(UpdateArgs, allow_shutdown, API_BOOLEAN, API_NAME("allow-shutdown"),                 \
              .optional = true, .def = "0",                                                        \
              .doc = "Shut down VMs that cannot migrate, and start them again afterwards.")

enum { COMMAND_MAX_LENGTH = 8192, TIMEOUT_MAX_S = 7 * 24 * 3600 };

typedef struct {
    char *node, *command, *package;
    char **nodes;
    bool reboot, allow_shutdown, dry_run, force, accept;
    int64_t timeout, health_timeout;
} UpdateArgs;

/* The workflows act as root, and any VM may be on a node by its turn. */
static bool
require_all_vms(ApiCall *call, GError **error)
{
    if (api_is_root(call)) {
        return true;
    }
    g_autoptr(JsonArray) rows =
        update_get_rows(api_ops(call), call->node, error, "/cluster/resources");
    for (guint i = 0; rows != NULL && i < json_array_get_length(rows); i++) {
        uint32_t vmid = (uint32_t)q_json_int(json_array_get_object_element(rows, i), "vmid", 0);

        if (vmid != 0
            && (!api_require(call, "VM.Migrate", error, "/vms/%u", vmid)
                || !api_require(call, "VM.PowerMgmt", error, "/vms/%u", vmid))) {
            return false;
        }
    }
    return rows != NULL;
}

/* ------------------------------------------------------------------ rolling updates */

static const ApiParam start_params[] = {
    API_PARAM(UpdateArgs, nodes, API_LIST, .optional = true, .format = "pve-node-list",
              .doc = "Nodes to update, in this order. By default all, with this node last."),
    API_PARAM(UpdateArgs, command, API_STRING, .optional = true, .min_length = 1,
              .max_length = COMMAND_MAX_LENGTH, .secret = true,
              .doc = "Shell command to run on each node (root@pam only). By default a "
                     "non-interactive apt-get update and dist-upgrade."),
    API_PARAM(UpdateArgs, package, API_STRING, .optional = true, .min_length = 1,
              .doc = "Package file of Quorate on this node, to check and install on each node "
                     "instead of running a command (root@pam only)."),
    API_PARAM(UpdateArgs, reboot, API_BOOLEAN, .optional = true,
              .doc = "Reboot each node after the command. By default only if it needs that."),
    ALLOW_SHUTDOWN,
    API_PARAM(UpdateArgs, timeout, API_INTEGER, .optional = true, API_MIN(1),
              API_MAX(TIMEOUT_MAX_S), .def = G_STRINGIFY(UPDATE_COMMAND_S),
              .doc = "Time limit of the command on each node, in seconds."),
    API_PARAM(UpdateArgs, health_timeout, API_INTEGER, API_NAME("health-timeout"), .optional = true,
              API_MIN(1), API_MAX(TIMEOUT_MAX_S), .def = G_STRINGIFY(UPDATE_HEALTH_S),
              .doc = "How long each check waits for the cluster to become healthy, in seconds."),
    API_PARAM(UpdateArgs, dry_run, API_BOOLEAN, API_NAME("dry-run"), .optional = true, .def = "0",
              .doc = "Only list the order, the migrations and the VMs that cannot migrate."),
    { 0 },
};

static const ApiColumn plan_columns[] = {
    { "node", API_STRING, .doc = "Node, in the order of the update." },
    { "vms", API_ROWS,
      .doc = "Its running VMs: vmid, name, memory, ha, and either the target or the reason why the "
             "VM cannot migrate. A VM whose task is awaited has only its lock." },
    { "problem", API_STRING, .optional = true, .doc = "Why the update would be refused." },
    { "version", API_STRING, .optional = true, .doc = "Version of the package." },
    { "installed", API_STRING, .optional = true, .doc = "With a package: the node's version." },
    { "notes", API_STRINGS, .optional = true, .doc = "What the package changes on this node." },
    { "skipped", API_BOOLEAN, .optional = true, .doc = "The node already has the package." },
    { 0 },
};

static JsonNode *
start_with_package(ApiCall *call, const UpdateArgs *args, const UpdateOptions *options,
                   GError **error)
{
    if (!api_is_root(call)) {
        q_set_error(error, Q_ERROR_DENIED, "only root@pam may give a package");
        return NULL;
    }
    if (args->command != NULL) {
        api_blame(error, "package", "cannot be combined with 'command'");
        return NULL;
    }
    if (!call->is_cli && !g_path_is_absolute(args->package)) {
        api_blame(error, "package", "expected an absolute path on node '%s'", call->node);
        return NULL;
    }
    JsonArray *plan =
        update_with_package(api_ops(call), options, args->package, args->dry_run, error);
    return plan != NULL ? q_json_node_array(plan) : NULL;
}

static JsonNode *
start_run(ApiCall *call, const void *data, GError **error)
{
    const UpdateArgs *args = data;
    QTristate reboot = args->reboot ? Q_YES : Q_NO;
    UpdateOptions options = { .nodes = args->nodes,
                              .command = args->command,
                              .reboot = api_given(call, "reboot") ? reboot : Q_UNSET,
                              .allow_shutdown = args->allow_shutdown,
                              .timeout_s = args->timeout,
                              .health_timeout_s = args->health_timeout,
                              .user = call->user };

    if (args->package != NULL) {
        return start_with_package(call, args, &options, error);
    }
    if (args->command != NULL && !api_is_root(call)) {
        q_set_error(error, Q_ERROR_DENIED, "only root@pam may give a command");
        return NULL;
    }
    g_autoptr(JsonArray) plan =
        require_all_vms(call, error) ? update_plan(api_ops(call), &options, error) : NULL;
    if (plan == NULL) {
        return NULL;
    }
    PreflightRequest request = { PREFLIGHT_UPDATE, .plan = plan,
                                 .allow_shutdown = args->allow_shutdown,
                                 .stays_up = options.reboot == Q_NO };
    api_preflight(call, &request);
    return args->dry_run || update_start(api_ops(call), &options, plan, error)
               ? q_json_node_array(g_steal_pointer(&plan))
               : NULL;
}

const ApiMethod api_rolling_update_start = {
    .verb = API_POST,
    .path = PATH,
    .doc = "Update the nodes one at a time: empty a node, run a command, reboot it, and bring its "
           "VMs back.",
    .params = start_params,
    .returns = API_ROWS,
    .columns = plan_columns,
    .access = MAY_UPDATE,
    .as_root = true,
    .needs_quorum = true,
    .run = start_run,
};

static const ApiColumn status_columns[] = {
    { "state", API_STRING, .doc = "none, running, done, failed or cancelled." },
    { "id", API_STRING, .optional = true, .doc = "Unique ID of the update." },
    { "user", API_STRING, .optional = true, .doc = "User who started it." },
    { "starttime", API_INTEGER, .optional = true, .doc = "Start time." },
    { "endtime", API_INTEGER, .optional = true, .doc = "When it ended or stopped." },
    { "command", API_STRING, .optional = true, .doc = "Its own command; for root@pam only." },
    { "package", API_STRING, .optional = true, .doc = "Version of the package that it installs." },
    { "timeout", API_INTEGER, .optional = true, .doc = "Time limit of the command, in seconds." },
    { "cancel", API_BOOLEAN, .optional = true, .doc = "It is being cancelled." },
    { "error", API_STRING, .optional = true, .doc = "Why it failed." },
    { "nodes", API_ROWS, .optional = true,
      .doc = "Its nodes in order; the first one without 'done' is the current one." },
    { "step", API_STRING, .optional = true,
      .doc = "Of the current node: wait, empty, command, reboot, health or return." },
    { "log", API_ROWS, .optional = true, .doc = "The newest lines: n, time, node, text." },
    { 0 },
};

static JsonNode *
status_run(ApiCall *call, const void *data, GError **error)
{
    CfsClient *cfs = api_cfs(call, error);
    g_autoptr(UpdateState) update = cfs != NULL ? update_state_read(cfs, error) : NULL;

    if (update == NULL) {
        return NULL;
    }
    JsonObject *state = update_state_to_json(update);
    if (!api_is_root(call)) {
        json_object_remove_member(state, "command");
    }
    JsonArray *nodes = q_json_array(state, "nodes");
    for (guint i = 0; nodes != NULL && i < json_array_get_length(nodes); i++) {
        json_object_remove_member(json_array_get_object_element(nodes, i), "baseline");
    }
    if (!json_object_has_member(state, "state")) {
        json_object_set_string_member(state, "state", "none");
    }
    return q_json_node_object(state);
}

const ApiMethod api_rolling_update_status = {
    .verb = API_GET,
    .path = PATH,
    .doc = "Progress of the current or last rolling update.",
    .returns = API_OBJECT,
    .columns = status_columns,
    .access = "perm(/, Sys.Audit)",
    .as_root = true,
    .run = status_run,
};

static const ApiParam cancel_params[] = {
    API_PARAM(UpdateArgs, force, API_BOOLEAN, .optional = true, .def = "0",
              .doc = "Stop a running command, or the wait for its node's health. The update then "
                     "fails, and the node stays in maintenance."),
    { 0 },
};

static JsonNode *
cancel_run(ApiCall *call, const void *data, GError **error)
{
    const UpdateArgs *args = data;

    return update_cancel(api_ops(call), args->force, error) ? status_run(call, NULL, error) : NULL;
}

const ApiMethod api_rolling_update_cancel = {
    .verb = API_POST,
    .path = PATH "/cancel",
    .doc = "Cancel the rolling update. The current node ends its migration or command, and takes "
           "its VMs back. A failed update is given up.",
    .params = cancel_params,
    .returns = API_OBJECT,
    .columns = status_columns,
    .access = "perm(/, Sys.Modify, Sys.PowerMgmt, Sys.Console)",
    .as_root = true,
    .needs_quorum = true,
    .run = cancel_run,
};

static const ApiParam resume_params[] = {
    API_PARAM(UpdateArgs, accept, API_BOOLEAN, .optional = true, .def = "0",
              .doc = "Go on although the checks after the current node's update do not pass."),
    API_PARAM(UpdateArgs, timeout, API_INTEGER, .optional = true, API_MIN(1),
              API_MAX(TIMEOUT_MAX_S), .doc = "New time limit of the command, in seconds."),
    { 0 },
};

static JsonNode *
resume_run(ApiCall *call, const void *data, GError **error)
{
    const UpdateArgs *args = data;
    UpdateResume options = { api_is_root(call), args->accept, args->timeout };

    return require_all_vms(call, error) && update_resume(api_ops(call), &options, error)
               ? status_run(call, NULL, error)
               : NULL;
}

const ApiMethod api_rolling_update_resume = {
    .verb = API_POST,
    .path = PATH "/resume",
    .doc = "Continue a rolling update that failed or was cancelled.",
    .params = resume_params,
    .returns = API_OBJECT,
    .columns = status_columns,
    .access = MAY_UPDATE,
    .as_root = true,
    .needs_quorum = true,
    .run = resume_run,
};

static JsonNode *
node_run(ApiCall *call, const void *data, GError **error)
{
    return update_node_run(api_ops(call), error) ? q_json_node_null() : NULL;
}

static const ApiMethod update_node = {
    .name = UPDATE_NODE_METHOD,
    .doc = "This node's part of the rolling update; started by quorate-schedd.",
    .returns = API_UPID,
    .task = "rollingupdate",
    .access = "root",
    .as_root = true,
    .run = node_run,
};

/* ------------------------------------------------------------------ one node */

#define NODE API_PARAM(UpdateArgs, node, API_NODE, .doc = "The node.")
static const ApiParam evacuate_params[] = { NODE, ALLOW_SHUTDOWN, { 0 } };
static const ApiParam return_params[] = { NODE, { 0 } };

static bool
return_prepare(ApiCall *call, const void *data, GError **error)
{
    return require_all_vms(call, error);
}

static bool
evacuate_prepare(ApiCall *call, const void *data, GError **error)
{
    const UpdateArgs *args = data;
    CfsClient *cfs = api_cfs(call, error);
    g_autoptr(HaStatus) status = cfs != NULL ? ha_status_read(cfs) : NULL;

    if (status == NULL || !require_all_vms(call, error) || !ha_check_armed(status, error)) {
        return false;
    }
    /* A command comes here from node-maintenance, which has made the preflight. */
    if (call->caller != API_CALLER_COMMAND) {
        api_preflight(call, &(PreflightRequest){ PREFLIGHT_MAINTENANCE, .node = call->node,
                                                 .all_vms = true,
                                                 .allow_shutdown = args->allow_shutdown });
    }
    return true;
}

static JsonNode *
evacuate_run(ApiCall *call, const void *data, GError **error)
{
    const UpdateArgs *args = data;
    Evacuation evacuation = { args->allow_shutdown, api_say, .data = call };

    return evacuate(api_ops(call), &evacuation, error) ? q_json_node_null() : NULL;
}

static JsonNode *
return_run(ApiCall *call, const void *data, GError **error)
{
    Evacuation evacuation = { .progress = api_say, .data = call };

    return evacuation_return(api_ops(call), &evacuation, error) ? q_json_node_null() : NULL;
}

#define NODE_TASK                                                                                  \
    .verb = API_POST, .returns = API_UPID, .access = "perm(/, Sys.Console)+", .on_node = "node",   \
    .as_root = true, .needs_quorum = true

static const ApiMethod evacuate_node = {
    NODE_TASK,
    .path = "/nodes/{node}/evacuate",
    .doc = "Put a node into maintenance mode, and migrate all its running VMs away, also those "
           "outside HA.",
    .params = evacuate_params,
    .task = "evacuate",
    .evacuates = true,
    .prepare = evacuate_prepare,
    .run = evacuate_run,
};

static const ApiMethod return_vms = {
    NODE_TASK,
    .path = "/nodes/{node}/return-vms",
    .doc = "End the maintenance mode of an evacuated node, and bring its VMs back.",
    .params = return_params,
    .task = "returnvms",
    .prepare = return_prepare,
    .run = return_run,
};

bool
api_move_all_vms(ApiCall *call, const char *node, bool away, bool allow_shutdown, GError **error)
{
    g_autofree char *path = g_strdup_printf("/nodes/%s/%s", node, away ? "evacuate" : "return-vms");
    g_autoptr(JsonObject) parameters =
        away ? q_json_with_int("allow-shutdown", allow_shutdown) : json_object_new();
    g_autoptr(JsonNode) upid = api_on_node(call, node, API_POST, path, parameters, error);

    return upid != NULL
           && (!call->is_cli
               || ops_await_task(api_ops(call), node, json_node_get_string(upid), &update_task_wait,
                                 error));
}

const ApiMethod *const api_rolling_update_methods[] = {
    &api_rolling_update_start,
    &api_rolling_update_status,
    &api_rolling_update_cancel,
    &api_rolling_update_resume,
    &update_node,
    &evacuate_node,
    &return_vms,
    NULL,
};
