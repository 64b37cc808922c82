/* What the nodes enforce: their status and counters, and the confirmation of a trial. */
#include "api/firewall/firewall_priv.h"
#include <string.h>
#include "netd/client.h"
#include "netd/firewall_client.h"
#include "netd/firewall_revert.h"

enum { STATUS_WAIT_MS = 2000 };

static JsonObject *
row_without_daemon(const char *status, const char *reason)
{
    JsonObject *row = json_object_new();
    g_autoptr(GArray) errors = g_array_new(FALSE, FALSE, sizeof(FwProblem));

    if (reason != NULL) {
        g_array_append_vals(errors, &(FwProblem){ "", 0, reason }, 1);
    }
    json_object_set_string_member(row, "status", status);
    json_object_set_array_member(row, "errors", firewall_problems(errors));
    return row;
}

static JsonObject *
node_row(const ApiCall *call, CfsClient *cfs, const char *node, bool online)
{
    if (!online) {
        return row_without_daemon("offline", NULL);
    }
    JsonObject *row = strcmp(node, call->node) == 0
                          ? netd_call("firewall.status", NULL, STATUS_WAIT_MS, NULL)
                          : netd_firewall_row(cfs, node);
    return row != NULL ? row
                       : row_without_daemon("stopped", "quorate-netd is not running on this node, "
                                                       "or its version has no firewall");
}

/* A daemon that hangs cannot report that it is behind. @own: this node's row */
static void
compare_with_own(JsonArray *rows, JsonObject *own)
{
    int64_t files = own != NULL && strcmp(q_json_string(own, "status", ""), "stopped") != 0
                        ? q_json_int(own, "files", -1)
                        : -1;

    for (guint i = 0; i < json_array_get_length(rows); i++) {
        JsonObject *row = json_array_get_object_element(rows, i);

        if (files >= 0 && q_json_int(row, "files", files) != files
            && strcmp(q_json_string(row, "status", ""), "current") == 0) {
            json_object_set_string_member(row, "status", "behind");
        }
        json_object_remove_member(row, "files");
        json_object_remove_member(row, "exited");
    }
}

JsonArray *
firewall_status_rows(ApiCall *call, GError **error)
{
    CfsClient *cfs = api_cfs(call, error);
    g_autoptr(JsonObject) nodes = cfs != NULL ? firewall_nodes(cfs, error) : NULL;

    if (nodes == NULL) {
        return NULL;
    }
    g_autoptr(GList) names = g_list_sort(json_object_get_members(nodes), (GCompareFunc)strcmp);
    JsonArray *rows = json_array_new();
    JsonObject *own = NULL;
    for (const GList *name = names; name != NULL; name = name->next) {
        JsonObject *row = node_row(call, cfs, name->data,
                                   q_json_bool(q_json_object(nodes, name->data), "online", false));

        json_object_set_string_member(row, "node", name->data);
        json_array_add_object_element(rows, row);
        own = strcmp(name->data, call->node) == 0 ? row : own;
    }
    compare_with_own(rows, own);
    return rows;
}

static JsonNode *
status_run(ApiCall *call, const void *data, GError **error)
{
    JsonArray *rows = firewall_status_rows(call, error);

    return rows != NULL ? q_json_node_array(rows) : NULL;
}

static const ApiColumn status_columns[] = {
    { "node", API_STRING, false, "Name of the node." },
    { "status", API_STRING, false, "current, behind, error, stopped or offline." },
    { "enabled", API_BOOLEAN, true, "The firewall is on." },
    { "applied", API_INTEGER, true,
      "Sequence number of the newest update that the node enforces." },
    { "applied_at", API_INTEGER, true, "When it was applied.", .renderer = "timestamp" },
    { "revert_at", API_INTEGER, true, "When an unconfirmed change will be undone.",
      .renderer = "timestamp" },
    { "errors", API_ARRAY, true, "The errors, each with file, line and reason." },
    { 0 },
};

static const ApiMethod status = {
    .verb = API_GET,
    .path = CLUSTER_PATH "/status",
    .doc = "Show what each node enforces.",
    .returns = API_ROWS,
    .columns = status_columns,
    .access = CLUSTER_READ,
    .as_root = true,
    .run = status_run,
};

/* ------------------------------------------------------------------ confirmation */

static bool
may_change(ApiCall *call, const char *path)
{
    g_autofree char *owner = NULL;
    FwFileKind kind = FW_FILE_CLUSTER;

    fw_path_parse(path, &kind, &owner);
    g_autofree char *object = g_strconcat(kind == FW_FILE_HOST ? "/nodes/" : "/vms/", owner, NULL);
    return api_may(call, "/", "Sys.Modify")
           || (kind == FW_FILE_HOST && api_may(call, object, "Sys.Modify"))
           || (kind == FW_FILE_GUEST && api_may(call, object, "VM.Config.Network"))
           || (kind == FW_FILE_VNET && firewall_may_use_vnet(call, owner, true, NULL));
}

/* A user who may make a change with revert-after must be able to confirm it. */
static JsonNode *
confirm_run(ApiCall *call, const void *data, GError **error)
{
    CfsClient *cfs = api_cfs(call, error);

    if (cfs == NULL) {
        return NULL;
    }
    if (api_may(call, "/", "Sys.Modify")) {
        return netd_firewall_confirm(cfs, error) ? q_json_node_null() : NULL;
    }
    g_autoptr(GPtrArray) reverts = netd_reverts_read(cfs, error);
    g_autoptr(CfsTxn) txn = cfs_txn_new();
    bool any = false;

    for (guint i = 0; reverts != NULL && i < reverts->len; i++) {
        const NetdRevert *revert = reverts->pdata[i];
        bool own = may_change(call, revert->path);

        if (own && !netd_revert_cancel(cfs, txn, revert, error)) {
            return NULL;
        }
        any = any || own;
    }
    if (reverts != NULL && !any) {
        q_set_error(error, Q_ERROR_DENIED, "Permission check failed (/, Sys.Modify)");
    }
    return any && cfs_txn_commit(cfs, g_steal_pointer(&txn), NULL, error) ? q_json_node_null()
                                                                          : NULL;
}

const ApiMethod api_firewall_confirm = {
    .verb = API_POST,
    .path = CLUSTER_PATH "/confirm",
    .doc = "Keep the changes that would otherwise be undone, in the files that the caller may "
           "change.",
    .access = "all+",
    .as_root = true,
    .needs_quorum = true,
    .again = true,
    .run = confirm_run,
};

/* ------------------------------------------------------------------ counters */

typedef struct {
    char *node, *file;
} CounterArgs;

static const ApiParam counter_params[] = {
    API_PARAM(CounterArgs, node, API_NODE, .doc = "Name of the node."),
    API_PARAM(CounterArgs, file, API_STRING, .optional = true,
              .doc = "Only the rules of this file, such as firewall/100.fw."),
    { 0 },
};

static JsonNode *
counters_run(ApiCall *call, const void *data, GError **error)
{
    const CounterArgs *args = data;
    JsonObject *request = json_object_new();

    if (args->file != NULL) {
        g_autofree char *prefix = g_strconcat(args->file, ":", NULL);
        json_object_set_string_member(request, "prefix", prefix);
    }
    g_autoptr(JsonObject) response =
        netd_call("firewall.counters", request, NETD_TIMEOUT_MS, error);
    JsonObject *counters = response != NULL ? q_json_object(response, "counters") : NULL;

    if (response == NULL) {
        return NULL;
    }
    return q_json_node_object(counters != NULL ? json_object_ref(counters) : json_object_new());
}

static const ApiMethod counters = {
    .verb = API_GET,
    .path = HOST_PATH "/counters",
    .doc = "Read the packets and bytes that the rules have matched on this node, by FILE:LINE.",
    .params = counter_params,
    .returns = API_OBJECT,
    .access = CLUSTER_READ,
    .on_node = "node",
    .as_root = true,
    .run = counters_run,
};

static void
add_counters_of(const FirewallFile *file, const FwSection *section, const char *node,
                JsonArray *rules)
{
    g_autofree char *path = g_strdup_printf("/nodes/%s/firewall/counters", node);
    g_autoptr(JsonObject) parameters = json_object_new();
    g_autoptr(GError) error = NULL;

    json_object_set_string_member(parameters, "file", file->path);
    g_autoptr(JsonNode) response = api_as_node(file->call, node, API_GET, path, parameters, &error);
    if (response == NULL || !JSON_NODE_HOLDS_OBJECT(response)) {
        g_autofree char *caution = g_strdup_printf("the counters of node '%s' are missing: %s",
                                                   node, error ? error->message : "bad response");
        api_caution(file->call, caution);
        return;
    }
    for (guint i = 0; i < json_array_get_length(rules); i++) {
        JsonObject *rule = json_array_get_object_element(rules, i);
        g_autofree char *origin =
            g_strdup_printf("%s:%d", file->path, (int)fw_section_item(section, i)->line);
        JsonArray *count = q_json_array(json_node_get_object(response), origin);
        static const char *const members[] = { "packets", "bytes" };

        for (guint n = 0; n < G_N_ELEMENTS(members); n++) {
            bool has = count != NULL && n < json_array_get_length(count);
            json_object_set_int_member(rule, members[n],
                                       q_json_int(rule, members[n], 0)
                                           + (has ? json_array_get_int_element(count, n) : 0));
        }
    }
}

void
firewall_add_counters(const FirewallFile *file, const FwSection *section, JsonArray *rules)
{
    const FwSource *source = fw_inputs_source(file->inputs, file->path);

    /* The kernel counts the lines of the good version, which are not those of the list. */
    if (json_array_get_length(rules) == 0 || (file->errors->len > 0 && source->good != NULL)) {
        return;
    }
    g_autoptr(JsonObject) nodes = firewall_nodes(file->cfs, NULL);
    g_autoptr(GList) names = nodes != NULL ? json_object_get_members(nodes) : NULL;
    for (const GList *name = names; name != NULL; name = name->next) {
        bool concerned = file->args->node == NULL || strcmp(file->args->node, name->data) == 0;

        if (concerned && q_json_bool(q_json_object(nodes, name->data), "online", false)) {
            add_counters_of(file, section, name->data, rules);
        }
    }
}

const ApiMethod *const api_firewall_status_methods[] = {
    &status,
    &api_firewall_confirm,
    &counters,
    NULL,
};
