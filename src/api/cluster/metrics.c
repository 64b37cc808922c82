#include "api/cluster/metrics.h"
#include <string.h>
#include "api/cluster/verdict.h"
#include "api/ha/ha_priv.h"
#include "api/index.h"
#include "api/version.h"
#include "monitor/views/doctor.h"
#include "monitor/views/metrics.h"
#include "monitor/views/samples.h"
#include "monitor/views/latest.h"

#define MAY_AUDIT "perm(/, Sys.Audit)"

static JsonNode *
prometheus_run(ApiCall *call, const void *data, GError **error)
{
    CfsClient *cfs = api_cfs(call, error);
    ClusterView *view = cfs != NULL ? api_view(call, error) : NULL;
    g_autofree char *repoid = api_version_repoid();
    const MonitorVersion version = { API_LEVEL, API_RELEASE, repoid };

    if (view == NULL) {
        return NULL;
    }
    const MonitorVerdict verdict = verdict_latest();
    GBytes *text = monitor_metrics(cfs, view, &version, &verdict, error);
    return text != NULL ? api_text(call, text, error) : NULL;
}

const ApiMethod api_metrics_prometheus = {
    .verb = API_GET,
    .path = "/metrics",
    .doc = "Metrics of the whole cluster for Prometheus.",
    .returns = API_ANY,
    .access = MAY_AUDIT,
    .as_root = true,
    .run = prometheus_run,
};

static const ApiColumn index_columns[] = { { "name", API_STRING, .doc = "Name." }, { 0 } };

static const ApiMethod metrics_index = {
    .verb = API_GET,
    .path = "/cluster/metrics",
    .doc = "Index of the metrics.",
    .returns = API_ROWS,
    .columns = index_columns,
    .access = "all",
    .run = api_index_run,
};

typedef struct {
    char *node;
    char **node_list;
    bool history, local_only;
    int64_t start_time;
} ExportArgs;

#define RANGE_PARAMS                                                                               \
    API_PARAM(ExportArgs, history, API_BOOLEAN, .optional = true, .def = "0",                      \
              .doc = "Return the last 30 minutes, not only the newest sample."),                   \
        API_PARAM(ExportArgs, start_time, API_INTEGER, API_NAME("start-time"), .optional = true,   \
                  .def = "0", .doc = "Only samples later than this Unix time.")

static const ApiParam node_params[] = {
    API_PARAM(ExportArgs, node, API_NODE, .doc = "Node whose samples are read."),
    RANGE_PARAMS,
    { 0 },
};

static GPtrArray *
local_samples(ApiCall *call, const ExportArgs *args, GError **error)
{
    CfsClient *cfs = api_cfs(call, error);
    ClusterView *view = cfs != NULL ? api_view(call, error) : NULL;

    return view != NULL ? monitor_samples_read(cfs, view, args->history, args->start_time) : NULL;
}

static JsonNode *
node_run(ApiCall *call, const void *data, GError **error)
{
    g_autoptr(GPtrArray) samples = local_samples(call, data, error);

    if (samples == NULL) {
        return NULL;
    }
    JsonArray *texts = q_json_strings(samples);

    return q_json_node_array(texts);
}

static const ApiMethod node_samples = {
    .verb = API_GET,
    .path = "/nodes/{node}/metric-samples",
    .doc = "A node's part of /cluster/metrics/export, in the compact form that nodes exchange.",
    .params = node_params,
    .returns = API_STRINGS,
    .access = MAY_AUDIT,
    .on_node = "node",
    .as_root = true,
    .run = node_run,
};

static const ApiParam export_params[] = {
    RANGE_PARAMS,
    API_PARAM(ExportArgs, local_only, API_BOOLEAN, API_NAME("local-only"), .optional = true,
              .def = "0", .doc = "Only the node that gets the request."),
    API_PARAM(ExportArgs, node_list, API_LIST, API_NAME("node-list"), .optional = true,
              .doc = "Only these nodes."),
    { 0 },
};

static const ApiColumn export_columns[] = {
    { "data", API_ANY,
      .doc = "Sorted by time: id, metric, timestamp, type (gauge, derive), value." },
    { 0 },
};

static bool
is_wanted(const ApiCall *call, const ExportArgs *args, const char *node)
{
    bool listed = args->node_list == NULL || args->node_list[0] == NULL
                  || g_strv_contains((const char *const *)args->node_list, node);

    return listed && (!args->local_only || strcmp(node, call->node) == 0);
}

static void
add_node(ApiCall *call, const ExportArgs *args, const char *node, GPtrArray *samples)
{
    g_autofree char *path = g_strdup_printf("/nodes/%s/metric-samples", node);
    g_autoptr(JsonObject) parameters = json_object_new();
    g_autoptr(GError) error = NULL;

    json_object_set_int_member(parameters, "history", args->history);
    json_object_set_int_member(parameters, "start-time", args->start_time);
    g_autoptr(JsonNode) response = api_on_node(call, node, API_GET, path, parameters, &error);
    if (response == NULL) {
        api_warn(call, "leaving out the metrics of node '%s': %s", node, error->message);
        return;
    }
    JsonArray *texts = JSON_NODE_HOLDS_ARRAY(response) ? json_node_get_array(response) : NULL;
    for (guint i = 0; texts != NULL && i < json_array_get_length(texts); i++) {
        g_ptr_array_add(samples, g_strdup(json_array_get_string_element(texts, i)));
    }
}

static JsonNode *
export_run(ApiCall *call, const void *data, GError **error)
{
    const ExportArgs *args = data;
    CfsClient *cfs = api_cfs(call, error);
    g_autoptr(GHashTable) online = NULL;
    g_autoptr(GPtrArray) nodes = cfs != NULL ? ha_cluster_nodes(cfs, &online, error) : NULL;
    g_autoptr(GPtrArray) samples = g_ptr_array_new_with_free_func(g_free);

    if (nodes == NULL) {
        return NULL;
    }
    for (char **name = args->node_list; name != NULL && *name != NULL; name++) {
        if (!g_ptr_array_find_with_equal_func(nodes, *name, g_str_equal, NULL)) {
            api_blame(error, "node-list", "node '%s' is not a member of the cluster", *name);
            return NULL;
        }
    }
    for (guint i = 0; i < nodes->len; i++) {
        if (is_wanted(call, args, nodes->pdata[i])
            && g_hash_table_contains(online, nodes->pdata[i])) {
            add_node(call, args, nodes->pdata[i], samples);
        }
    }
    GBytes *text = monitor_samples_json(samples, error);
    return text != NULL ? api_text(call, text, error) : NULL;
}

static const ApiMethod metrics_export = {
    .verb = API_GET,
    .path = "/cluster/metrics/export",
    .doc = "Export the metrics of nodes, VMs and storages. Unreachable nodes are left out.",
    .params = export_params,
    .returns = API_OBJECT,
    .columns = export_columns,
    .access = MAY_AUDIT,
    .as_root = true,
    .run = export_run,
};

typedef struct {
    char *upgrade_from;
} DoctorArgs;

static const ApiParam doctor_params[] = {
    API_PARAM(DoctorArgs, upgrade_from, API_ENUM, API_NAME("upgrade-from"), .optional = true,
              API_VALUES("0.1.0", "0.2.0", "0.3.0", "0.4.0", "0.5.0"),
              .doc = "List instead what an upgrade from this release changes for the cluster."),
    { 0 },
};

static JsonNode *
doctor_run(ApiCall *call, const void *data, GError **error)
{
    const char *from = ((const DoctorArgs *)data)->upgrade_from;
    UpgradeFrom release = g_strcmp0(from, "0.5.0") == 0 ? UPGRADE_FROM_0_5 : UPGRADE_FROM_0_4;
    JsonObject *result = from != NULL ? doctor_upgrade(release, error) : NULL;
    JsonObject *verdict = from == NULL ? api_check_cluster(call, false, &result, error) : NULL;

    if (verdict != NULL) {
        json_object_set_object_member(result, "verdict", verdict);
    }
    return result != NULL ? q_json_node_object(result) : NULL;
}

static const ApiColumn doctor_columns[] = {
    { "faults", API_INTEGER, .doc = "Number of findings that are faults." },
    { "warnings", API_INTEGER, .doc = "Number of the other findings." },
    { "findings", API_ANY,
      .doc = "Faults first. Each has check, severity, text and remedy, and may have node, vmid, "
             "file, line and revision." },
    { "verdict", API_ANY, .optional = true,
      .doc = "As GET /cluster/verdict; absent with upgrade-from." },
    { 0 },
};

const ApiMethod api_cluster_doctor = {
    .verb = API_GET,
    .path = "/cluster/doctor",
    .doc = "Check the whole cluster for faults and risks, and name a remedy for each.",
    .returns = API_OBJECT,
    .params = doctor_params,
    .columns = doctor_columns,
    .access = MAY_AUDIT,
    .as_root = true,
    .run = doctor_run,
};

const ApiMethod *const api_cluster_metrics_methods[] = { &api_cluster_doctor, &metrics_index,
                                                         &metrics_export, &node_samples, NULL };
