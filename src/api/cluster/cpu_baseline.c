#include "needs/cpu_baseline.h"
#include "api/cluster/cpu.h"
#include "guest/device/resources.h"

/* The best CPU model that all nodes can run. */

static void
set_baseline(JsonObject *object, const GPtrArray *nodes)
{
    g_auto(GuestCpuBaseline) baseline = { 0 };

    guest_cpu_baseline(nodes, &baseline);
    json_object_set_string_member(object, "model", baseline.model);
    q_json_set_optional(object, "level", baseline.level);
}

static JsonObject *
node_row(GuestNode *node, GPtrArray *counted)
{
    JsonObject *row = q_json_with_string("node", node->name);
    bool is_counted = g_ptr_array_find(counted, node, NULL);

    json_object_set_int_member(row, "counted", is_counted);
    if (node->facts.cpu_vendor == NULL) {
        return row;
    }
    g_autoptr(GPtrArray) alone = g_ptr_array_new();
    g_autofree char *lacking = is_counted ? guest_cpu_baseline_lacking(counted, node) : NULL;
    g_ptr_array_add(alone, node);
    set_baseline(row, alone);
    json_object_set_string_member(row, "vendor", node->facts.cpu_vendor);
    json_object_set_int_member(row, "kvm", node->facts.has_kvm);
    json_object_set_string_member(row, "features", node->facts.cpu_features);
    q_json_set_optional(row, "lacking", lacking);
    return row;
}

static JsonNode *
baseline_run(ApiCall *call, const void *args, GError **error)
{
    CfsClient *cfs = api_cfs(call, error);
    g_autoptr(StorageSet) set = cfs != NULL ? storage_set_read(cfs, error) : NULL;

    if (set == NULL) {
        return NULL;
    }
    g_autoptr(GPtrArray) nodes = guest_nodes_read(cfs, set, NULL);
    g_autoptr(GPtrArray) counted = guest_cpu_baseline_nodes(nodes);
    JsonObject *result = json_object_new();
    JsonArray *rows = json_array_new();

    if (counted->len > 0) {
        set_baseline(result, counted);
    }
    for (guint i = 0; i < nodes->len; i++) {
        json_array_add_object_element(rows, node_row(nodes->pdata[i], counted));
    }
    json_object_set_array_member(result, "nodes", rows);
    return q_json_node_object(result);
}

static const ApiColumn columns[] = {
    { "model", API_STRING,
      .doc = "Best model, for `cpu` of a VM. Absent while no node has published its CPU." },
    { "level", API_STRING, .doc = "Best vendor-neutral model, such as x86-64-v3." },
    { "nodes", API_ROWS,
      .doc =
          "For each node: node, counted and, if it has published its CPU, vendor, kvm, features, "
          "its own model and level, and lacking (features that other nodes have)." },
    { 0 },
};

const ApiMethod api_cluster_cpu_baseline = {
    .verb = API_GET,
    .path = "/cluster/qemu/cpu-baseline",
    .doc = "Show the best CPU model that all nodes can run.",
    .returns = API_OBJECT,
    .columns = columns,
    .access = "all",
    .run = baseline_run,
};
