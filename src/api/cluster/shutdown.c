#include "api/cluster/shutdown.h"
#include "ops/ha/files.h"
#include "ops/shutdown/control.h"
#include "ops/shutdown/plan.h"
#include "ops/shutdown/tasks.h"
#include "ops/vm/obstacles.h"
#include "preflight/consequence.h"

typedef struct {
    int64_t timeout, wait;
    bool dry_run;
    uint32_t vmid;
} ShutdownArgs;

static ShutdownCluster *
read_cluster(GError **error)
{
    g_autoptr(ShutdownCluster) cluster = shutdown_cluster_read();

    if (cluster->cfs == NULL) {
        q_set_error(error, Q_ERROR_UNREACHABLE,
                    "cannot reach the cluster: quorate-cfsd does not respond on this node");
        return NULL;
    }
    return g_steal_pointer(&cluster);
}

static const ApiParam shutdown_params[] = {
    API_PARAM(ShutdownArgs, timeout, API_INTEGER, .optional = true, .def = "300", API_MIN(10),
              API_MAX(86400),
              .doc = "Seconds until the nodes power off. Guests that are too slow are stopped."),
    API_PARAM(ShutdownArgs, wait, API_INTEGER, .optional = true, .def = "600", API_MIN(0),
              API_MAX(86400),
              .doc = "Seconds to wait for missing nodes at the next power-on, before HA is armed."),
    API_PARAM(ShutdownArgs, dry_run, API_BOOLEAN, API_NAME("dry-run"), .optional = true, .def = "0",
              .doc = "Only list the nodes, the order of the VMs, and warnings."),
    { 0 },
};

static const ApiColumn plan_columns[] = {
    { "nodes", API_STRINGS, .doc = "The nodes that power off." },
    { "vms", API_ROWS,
      .doc = "The running VMs that the caller may audit: vmid, name, node, down, and the step in "
             "which it stops." },
    { "warnings", API_STRINGS, .doc = "What the shutdown cannot do." },
    { "started", API_BOOLEAN, .doc = "False after a dry run." },
    { 0 },
};

static bool
require_all_nodes(ApiCall *call, CfsClient *cfs, GError **error)
{
    g_autoptr(GPtrArray) nodes = ha_cluster_nodes(cfs, NULL, error);

    for (guint i = 0; nodes != NULL && i < nodes->len; i++) {
        if (!api_require(call, "Sys.PowerMgmt", error, "/nodes/%s", (char *)nodes->pdata[i])) {
            return false;
        }
    }
    return nodes != NULL;
}

static JsonArray *
visible_vms(ApiCall *call, const GPtrArray *vms)
{
    JsonArray *rows = json_array_new();
    int step = 0;

    for (guint i = 0; i < vms->len; i++) {
        const ShutdownVm *vm = vms->pdata[i], *previous = i > 0 ? vms->pdata[i - 1] : NULL;
        g_autofree char *path = g_strdup_printf("/vms/%u", vm->vmid);

        step += previous == NULL || vm->rank != previous->rank;
        if (api_may(call, path, "VM.Audit")) {
            JsonObject *row = q_json_with_int("step", step);

            json_object_set_int_member(row, "vmid", vm->vmid);
            json_object_set_string_member(row, "name", vm->name);
            json_object_set_string_member(row, "node", vm->node);
            json_object_set_int_member(row, "down", vm->down_s);
            json_array_add_object_element(rows, row);
        }
    }
    return rows;
}

/* Returns: (transfer full): empty if the node does not respond */
static JsonObject *
ask_preflight(ApiCall *call, const char *node)
{
    g_autoptr(JsonObject) parameters = q_json_with_string("action", "reboot");

    json_object_set_string_member(parameters, "id", node);
    g_autoptr(JsonNode) report =
        api_on_node(call, node, API_GET, "/cluster/preflight", parameters, NULL);
    return report != NULL && JSON_NODE_HOLDS_OBJECT(report) ? json_node_dup_object(report)
                                                            : json_object_new();
}

/* Only the VM's own node sees a deleted disk. @reports: those that the nodes have sent so far */
static char *
why_no_restart(ApiCall *call, CfsClient *cfs, const ShutdownVm *vm, JsonObject *reports)
{
    char *why = vm_why_no_restart(cfs, vm->node, vm->vmid);

    if (why != NULL || g_str_equal(vm->node, call->node)) {
        return why;
    }
    if (!json_object_has_member(reports, vm->node)) {
        json_object_set_object_member(reports, vm->node, ask_preflight(call, vm->node));
    }
    JsonArray *consequences = q_json_array(q_json_object(reports, vm->node), "consequences");
    JsonObject *found =
        consequences != NULL ? consequence_find(consequences, "vm-cannot-start", vm->vmid) : NULL;
    return found != NULL ? g_strdup(q_json_string(found, "reason", NULL)) : NULL;
}

/* Only in a dry run: a real shutdown may be running on batteries. */
static void
add_failed_starts(ApiCall *call, CfsClient *cfs, const GPtrArray *vms, JsonArray *warnings)
{
    g_autoptr(JsonObject) reports = json_object_new();

    for (guint i = 0; i < vms->len; i++) {
        const ShutdownVm *vm = vms->pdata[i];
        g_autofree char *path = g_strdup_printf("/vms/%u", vm->vmid);
        g_autofree char *why =
            api_may(call, path, "VM.Audit") ? why_no_restart(call, cfs, vm, reports) : NULL;

        if (why != NULL) {
            g_autofree char *text =
                g_strdup_printf("VM %u will not be able to start again: %s", vm->vmid, why);

            json_array_add_string_element(warnings, text);
        }
    }
}

static JsonNode *
shutdown_run(ApiCall *call, const void *data, GError **error)
{
    const ShutdownArgs *args = data;
    g_autoptr(ShutdownCluster) cluster = read_cluster(error);

    if (cluster == NULL || !require_all_nodes(call, cluster->cfs, error)) {
        return NULL;
    }
    g_autoptr(GPtrArray) vms = shutdown_plan_vms(cluster);
    if (!args->dry_run && !shutdown_begin(cluster, call->user, args->timeout, args->wait, error)) {
        return NULL;
    }
    JsonObject *plan = q_json_with_int("started", !args->dry_run);
    json_object_set_array_member(plan, "nodes", q_json_strings(cluster->view->online));
    json_object_set_array_member(plan, "vms", visible_vms(call, vms));
    JsonArray *warnings = shutdown_warnings(cluster, vms, args->timeout);
    if (args->dry_run) {
        add_failed_starts(call, cluster->cfs, vms, warnings);
    }
    json_object_set_array_member(plan, "warnings", warnings);
    return q_json_node_object(plan);
}

const ApiMethod api_cluster_shutdown = {
    .verb = API_POST,
    .path = "/cluster/shutdown",
    .doc = "Stop all VMs in reverse start order, replicate their last changes, and power all nodes "
           "off. The VMs start again at the next power-on.",
    .params = shutdown_params,
    .returns = API_OBJECT,
    .columns = plan_columns,
    .access = "perm(/, Sys.PowerMgmt)+",
    .as_root = true,
    .run = shutdown_run,
};

static const ApiColumn status_columns[] = {
    { "state", API_STRING, .doc = "none, stopping, starting or done." },
    { "user", API_STRING, .optional = true, .doc = "User who requested the shutdown." },
    { "starttime", API_INTEGER, .optional = true, .doc = "Time of the request." },
    { "deadline", API_INTEGER, .optional = true, .doc = "When the nodes power off at the latest." },
    { "nodes", API_ROWS,
      .doc = "node, local, log (n, time, text), and phase: online, preparing, stopping, "
             "replicating, ready, off, offline, starting or done." },
    { 0 },
};

static JsonNode *
status_run(ApiCall *call, const void *data, GError **error)
{
    g_autoptr(ShutdownCluster) cluster = read_cluster(error);

    return cluster != NULL ? q_json_node_object(shutdown_status(cluster)) : NULL;
}

const ApiMethod api_cluster_shutdown_status = {
    .verb = API_GET,
    .path = "/cluster/shutdown",
    .doc = "Progress of the cluster shutdown, or of the startup after it.",
    .returns = API_OBJECT,
    .columns = status_columns,
    .access = "perm(/, Sys.Audit)",
    .as_root = true,
    .run = status_run,
};

/* ------------------------------------------------------------------ the tasks of a node */

static JsonNode *
stop_run(ApiCall *call, const void *data, GError **error)
{
    return shutdown_stop_run(api_ops(call), error) ? q_json_node_null() : NULL;
}

static JsonNode *
start_run(ApiCall *call, const void *data, GError **error)
{
    return shutdown_start_run(api_ops(call), error) ? q_json_node_null() : NULL;
}

static JsonNode *
start_vm_run(ApiCall *call, const void *data, GError **error)
{
    const ShutdownArgs *args = data;

    return shutdown_start_vm_run(api_ops(call), args->vmid, error) ? q_json_node_null() : NULL;
}

#define INTERNAL_TASK .returns = API_UPID, .access = "root", .as_root = true

static const ApiMethod stop_node = {
    INTERNAL_TASK,
    .name = SHUTDOWN_STOP_METHOD,
    .doc = "This node's part of the cluster shutdown.",
    .task = "clustershutdown",
    .run = stop_run,
};

static const ApiMethod start_node = {
    INTERNAL_TASK,
    .name = SHUTDOWN_START_METHOD,
    .doc = "This node's part of the startup after a cluster shutdown.",
    .task = "clusterstartup",
    .run = start_run,
};

static const ApiParam start_vm_params[] = {
    API_PARAM(ShutdownArgs, vmid, API_VMID, .doc = "The VM."),
    { 0 },
};

static const ApiMethod start_vm = {
    INTERNAL_TASK,
    .name = SHUTDOWN_START_VM_METHOD,
    .doc = "Start a VM after a cluster shutdown.",
    .params = start_vm_params,
    .task = "qmstart",
    .task_id = "vmid",
    .run = start_vm_run,
};

const ApiMethod *const api_cluster_shutdown_methods[] = {
    &api_cluster_shutdown, &api_cluster_shutdown_status, &stop_node, &start_node, &start_vm, NULL,
};
