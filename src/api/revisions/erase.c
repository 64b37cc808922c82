/* Erases the earlier versions of a file. Each online node is asked directly, so that the response
 * can say where the bytes are gone. The others learn it through the history's exchange. */
#include "api/revisions/revisions_priv.h"
#include <string.h>
#include "api/firewall/firewall_priv.h"
#include "sys/wait.h"

#define SCRATCH_PATH "priv/erase-history.tmp"

enum { CATCH_UP_MS = 10000, POLL_MS = 200 };

typedef struct {
    char *node, *path;
    int64_t number;
} EraseArgs;

/* ------------------------------------------------------------------ one node */

static JsonNode *
node_run(ApiCall *call, const void *data, GError **error)
{
    const EraseArgs *args = data;
    CfsClient *cfs = api_cfs(call, error);
    QWait wait = q_wait_begin(CATCH_UP_MS, POLL_MS);
    bool is_known = false;

    while (cfs != NULL
           && history_erase(cfs, args->path, (uint64_t)args->number, &is_known, error)) {
        if (is_known) {
            return q_json_node_null();
        }
        if (!q_wait_pause(&wait, error)) {
            q_prefix_error(error, "the node's history lacks the present version: ");
            break;
        }
    }
    return NULL;
}

static const ApiParam node_params[] = {
    API_PARAM(EraseArgs, node, API_NODE, .doc = "Node whose copy of the history is changed."),
    API_PARAM(EraseArgs, path, API_STRING, .max_length = 4096,
              .doc = "The file, as the history names it."),
    API_PARAM(EraseArgs, number, API_INTEGER, API_MIN(1), .doc = "The oldest version to keep."),
    { 0 },
};

const ApiMethod api_revisions_erase_on_node = {
    .verb = API_DELETE,
    .path = "/nodes/{node}/revisions",
    .doc = "One node's part of erasing the earlier versions of a file. For use between nodes.",
    .params = node_params,
    .access = "root",
    .on_node = "node",
    .as_root = true,
    .run = node_run,
};

/* ------------------------------------------------------------------ the cluster */

static bool
is_present_version(CfsClient *cfs, const HistoryVersion *version)
{
    size_t length = 0;
    g_autofree char *text = cfs_read(cfs, version->path, NULL, &length, NULL);
    g_autoptr(GBytes) whole = g_bytes_new(text, length);
    g_autoptr(GBytes) content = history_content(version->key, whole);

    return text == NULL ? version->absent
                        : !version->absent && history_version_has_content(version, content);
}

/* Returns: the number of the file's present version; 0 with @error */
static uint64_t
present_number(CfsClient *cfs, const char *key, GError **error)
{
    g_autofree char *problem = NULL;
    g_autoptr(HistoryStore) store = history_read(cfs, &problem, error);
    const HistoryVersion *newest =
        store != NULL ? history_log_at(history_store_log(store), key, UINT64_MAX) : NULL;

    if (store == NULL) {
        return 0;
    }
    if (problem != NULL) {
        q_set_error(error, Q_ERROR_BUSY, "this node's history is incomplete (%s); use another node",
                    problem);
    } else if (newest == NULL) {
        api_blame(error, "path", "the history has no file '%s'", key);
    } else if (!is_present_version(cfs, newest)) {
        q_set_error(error, Q_ERROR_CONFLICT, "%s has changed meanwhile; try again", newest->path);
    } else {
        return newest->number;
    }
    return 0;
}

/* Each database keeps what the last update has replaced until it writes the next one. */
static bool
write_databases(CfsClient *cfs, GError **error)
{
    CfsTxn *txn = cfs_txn_new();

    cfs_txn_write(txn, SCRATCH_PATH, "");
    cfs_txn_remove(txn, SCRATCH_PATH);
    return cfs_txn_commit(cfs, txn, NULL, error);
}

static bool
erase_on(ApiCall *call, const char *node, JsonObject *parameters, GError **error)
{
    g_autofree char *path = g_strdup_printf("/nodes/%s/revisions", node);
    g_autoptr(JsonNode) done = api_as_node(call, node, API_DELETE, path, parameters, error);

    return done != NULL;
}

static JsonNode *
erase_everywhere(ApiCall *call, JsonObject *members, JsonObject *parameters)
{
    g_autoptr(GList) nodes = g_list_sort(json_object_get_members(members), (GCompareFunc)strcmp);
    JsonObject *result = q_json_with_string("file", q_json_string(parameters, "path", ""));
    JsonArray *erased = json_array_new(), *pending = json_array_new();

    for (const GList *node = nodes; node != NULL; node = node->next) {
        const char *name = node->data;
        bool is_online = q_json_bool(q_json_object(members, name), "online", false);
        g_autoptr(GError) cause = NULL;
        bool is_done = strcmp(name, call->node) == 0
                       || (is_online && erase_on(call, name, parameters, &cause));

        json_array_add_string_element(is_done ? erased : pending, name);
        if (cause != NULL) {
            api_warn(call, "node '%s' has not confirmed the erasure: %s", name, cause->message);
        }
    }
    json_object_set_array_member(result, "erased", erased);
    json_object_set_array_member(result, "pending", pending);
    return q_json_node_object(result);
}

static JsonNode *
cluster_run(ApiCall *call, const void *data, GError **error)
{
    g_autofree char *key = selection_parse_path(((const EraseArgs *)data)->path, call->node, error);
    CfsClient *cfs = key != NULL ? api_cfs(call, error) : NULL;
    g_autoptr(JsonObject) members = cfs != NULL ? firewall_nodes(cfs, error) : NULL;
    uint64_t number = members != NULL ? present_number(cfs, key, error) : 0;

    if (number == 0 || !write_databases(cfs, error)) {
        return NULL;
    }
    g_autoptr(JsonObject) parameters = q_json_with_string("path", key);
    json_object_set_int_member(parameters, "number", (int64_t)number);
    if (!erase_on(call, call->node, parameters, error)) {
        q_prefix_error(error, "cannot erase the history of %s: ", key);
        return NULL;
    }
    return erase_everywhere(call, members, parameters);
}

static const ApiParam cluster_params[] = {
    API_PARAM(
        EraseArgs, path, API_STRING, .max_length = 4096,
        .doc = "A file of /etc/pve, which may be deleted. A VM's file is followed across nodes."),
    { 0 },
};

static const ApiColumn cluster_columns[] = {
    { "file", API_STRING, .doc = "The file, as the history names it." },
    { "erased", API_STRINGS, .doc = "Nodes whose history holds no earlier version of it." },
    { "pending", API_STRINGS, .doc = "Nodes that erase them as soon as they can." },
    { 0 },
};

const ApiMethod api_revisions_erase = {
    .verb = API_DELETE,
    .path = "/cluster/revisions",
    .doc = "Erase all earlier versions of a file from the history of every node, for good.",
    .params = cluster_params,
    .returns = API_OBJECT,
    .columns = cluster_columns,
    .access = "root",
    .as_root = true,
    .needs_quorum = true,
    .run = cluster_run,
};
