#include "api/history.h"
#include "api/audit.h"
#include "api/gather.h"

enum { LIMIT_MAX = 1000 };

typedef struct {
    char *node, *user, *path;
    int64_t since, until, limit;
} HistoryArgs;

#define MAY_LOOK "perm(/, Sys.Audit)"
#define PARAMS_HISTORY                                                                             \
    API_PARAM(HistoryArgs, limit, API_INTEGER, API_MIN(1), API_MAX(LIMIT_MAX), .optional = true,   \
              .def = "50", .doc = "Maximum number of entries; the newest are returned."),          \
        API_PARAM(HistoryArgs, path, API_STRING, .optional = true, .max_length = 255,              \
                  .doc =                                                                           \
                      "Only calls whose path has this prefix: /nodes/node1/qemu/100. Logins are "  \
                      "shown only with /access/ticket."),                                          \
        API_PARAM(HistoryArgs, since, API_INTEGER, .optional = true, API_MIN(0),                   \
                  .doc = "Earliest time, in seconds since the epoch."),                            \
        API_PARAM(HistoryArgs, until, API_INTEGER, .optional = true, API_MIN(0),                   \
                  .doc = "Latest time, in seconds since the epoch."),                              \
        API_PARAM(HistoryArgs, user, API_STRING, .optional = true, .max_length = 128,              \
                  .doc = "Only calls of this user or token: ada@pve, ada@pve!ci.")

static const ApiParam node_params[] = {
    API_PARAM(HistoryArgs, node, API_NODE, .doc = "Node that recorded it."),
    PARAMS_HISTORY,
    { 0 },
};
static const ApiParam cluster_params[] = { PARAMS_HISTORY, { 0 } };

static const ApiColumn columns[] = {
    { "time", API_INTEGER, .renderer = "timestamp", .doc = "Time of the call." },
    { "node", API_STRING, .doc = "Node that received the call." },
    { "user", API_STRING, .doc = "User or token; empty if not logged in." },
    { "client", API_STRING, .doc = "Client address; empty for a local command." },
    { "program", API_STRING, .doc = "api, or the command: qm." },
    { "method", API_STRING, .doc = "POST, PUT, DELETE; GET for commands without a path." },
    { "path", API_STRING, .doc = "Path of the call." },
    { "parameters", API_STRING, .doc = "name=value, secrets as *." },
    { "login", API_BOOLEAN, .optional = true, .doc = "It was a login." },
    { "ok", API_BOOLEAN, .doc = "Whether it was accepted." },
    { "result", API_STRING, .doc = "done, the UPID of the task, or the reason for the refusal." },
    { 0 },
};

static JsonNode *
node_run(ApiCall *call, const void *data, GError **error)
{
    const HistoryArgs *args = data;
    ApiAuditFilter filter = { .user = args->user,
                              .path = args->path,
                              .since_s = args->since,
                              .until_s = args->until,
                              .limit = args->limit };

    return q_json_node_array(api_audit_read(&filter, call->node));
}

static const ApiMethod node_history = {
    .verb = API_GET,
    .path = "/nodes/{node}/history",
    .doc = "Audit log of the changes made through this node, newest first.",
    .params = node_params,
    .returns = API_ROWS,
    .columns = columns,
    .access = MAY_LOOK,
    .on_node = "node",
    .as_root = true,
    .run = node_run,
};

static gint
newest_first(gconstpointer a, gconstpointer b)
{
    int64_t x = q_json_int(json_node_get_object(*(JsonNode *const *)a), "time", 0);
    int64_t y = q_json_int(json_node_get_object(*(JsonNode *const *)b), "time", 0);

    return x > y ? -1 : x < y;
}

static JsonNode *
cluster_run(ApiCall *call, const void *data, GError **error)
{
    const HistoryArgs *args = data;
    g_autoptr(JsonObject) arguments = json_object_new();

    json_object_set_int_member(arguments, "limit", args->limit);
    json_object_set_int_member(arguments, "since", args->since);
    if (args->until > 0) {
        json_object_set_int_member(arguments, "until", args->until);
    }
    q_json_set_optional(arguments, "user", args->user);
    q_json_set_optional(arguments, "path", args->path);
    g_autoptr(GPtrArray) rows = api_gather(call, "history", arguments, error);
    if (rows == NULL) {
        return NULL;
    }
    g_ptr_array_sort(rows, newest_first); /* stable: of one second as each node has them */
    JsonArray *answer = json_array_new();
    for (guint i = 0; i < rows->len && i < args->limit; i++) {
        json_array_add_element(answer, json_node_ref(rows->pdata[i]));
    }
    return q_json_node_array(answer);
}

static const ApiMethod cluster_history = {
    .verb = API_GET,
    .path = "/cluster/history",
    .doc = "Audit log of the cluster: who changed what, when, from where and with which result, "
           "newest first.",
    .params = cluster_params,
    .returns = API_ROWS,
    .columns = columns,
    .access = MAY_LOOK,
    .as_root = true,
    .run = cluster_run,
};

const ApiMethod *const api_history_methods[] = { &node_history, &cluster_history, NULL };
