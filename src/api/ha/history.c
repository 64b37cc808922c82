#include "api/ha/history.h"
#include "api/gather.h"
#include "api/ha/ha_priv.h"
#include "api/index.h"
#include "ha/core/insight/timeline.h"
#include "ha/decisions.h"
#include "stats/archive.h"
#include "sys/clock.h"

enum {
    HISTORY_LIMIT = 1000,
    HOUR_S = 3600,
    DAY_S = 24 * HOUR_S, /* so long there is a figure for each minute */
};

typedef struct {
    char *sid;
    char *node;
    int64_t limit;
    int64_t first, last;
} HistoryArgs;

/* ------------------------------------------------------------------ history */

#define PARAMS_HISTORY                                                                             \
    API_PARAM(HistoryArgs, sid, API_STRING, .optional = true,                                      \
              .format = "pve-ha-resource-or-vm-id", .doc = "Only decisions about this resource."), \
        API_PARAM(HistoryArgs, limit, API_INTEGER, API_MIN(1), API_MAX(HISTORY_LIMIT),             \
                  .optional = true, .def = "50",                                                   \
                  .doc = "Maximum number of entries; the newest are returned.")

static const ApiParam node_history_params[] = {
    API_PARAM(HistoryArgs, node, API_NODE, .doc = "Node that recorded it."),
    PARAMS_HISTORY,
    { 0 },
};
static const ApiParam history_params[] = { PARAMS_HISTORY, { 0 } };

static const ApiColumn history_columns[] = {
    { "n", API_INTEGER, .doc = "Number of the decision in its node's record." },
    { "at_s", API_INTEGER, .doc = "Time, in seconds since the epoch." },
    { "node", API_STRING, .doc = "Node that was master." },
    { "events", API_STRINGS, .doc = "What was decided." },
    { "sentences", API_STRINGS, .optional = true, .doc = "The same in plain words." },
    { "unconfirmed", API_BOOLEAN, .optional = true,
      .doc = "The master did not learn whether the decision took effect." },
    { 0 },
};

static const ApiParam node_params[] = {
    API_PARAM(HistoryArgs, node, API_NODE, .doc = "Node that recorded it."),
    { 0 },
};

static const ApiMethod node_index = {
    API_INDEX("/nodes/{node}/ha", api_index_names),
    .doc = "Directory index of a node's HA data.",
    .params = node_params,
    .access = "all",
};

static JsonNode *
node_history_run(ApiCall *call, const void *data, GError **error)
{
    const HistoryArgs *args = data;
    g_autofree char *sid = args->sid != NULL ? ha_sid_parse(args->sid, NULL, error) : NULL;

    if (args->sid != NULL && sid == NULL) {
        return NULL;
    }
    return q_json_node_array(ha_decisions_read(NULL, sid, (guint)args->limit));
}

static const ApiMethod node_history = {
    .verb = API_GET,
    .path = "/nodes/{node}/ha/history",
    .name = "ha_node_history",
    .doc = "Show the decisions that the CRM made on this node.",
    .params = node_history_params,
    .returns = API_ROWS,
    .columns = history_columns,
    .access = MAY_LOOK,
    .on_node = "node",
    .as_root = true,
    .run = node_history_run,
};

static gint
by_time(gconstpointer a, gconstpointer b)
{
    JsonObject *x = json_node_get_object(*(JsonNode *const *)a);
    JsonObject *y = json_node_get_object(*(JsonNode *const *)b);
    int64_t at_x = q_json_int(x, "at_s", 0), at_y = q_json_int(y, "at_s", 0);

    if (at_x != at_y) {
        return at_x < at_y ? -1 : 1;
    }
    int64_t n_x = q_json_int(x, "n", 0), n_y = q_json_int(y, "n", 0);
    return n_x < n_y ? -1 : n_x > n_y;
}

/* Each node that was master has its part. Returns: (transfer full): the newest, oldest first */
static JsonArray *
whole_history(ApiCall *call, const HistoryArgs *args, GError **error)
{
    g_autofree char *sid = args->sid != NULL ? ha_sid_parse(args->sid, NULL, error) : NULL;
    g_autoptr(JsonObject) arguments = json_object_new();
    JsonArray *answer;

    if (args->sid != NULL && sid == NULL) {
        return NULL;
    }
    q_json_set_optional(arguments, "sid", args->sid);
    json_object_set_int_member(arguments, "limit", args->limit);
    g_autoptr(GPtrArray) rows = api_gather(call, "ha/history", arguments, error);
    if (rows == NULL) {
        return NULL;
    }
    g_ptr_array_sort(rows, by_time);
    answer = json_array_new();
    for (guint i = rows->len > args->limit ? rows->len - (guint)args->limit : 0; i < rows->len;
         i++) {
        json_array_add_element(answer, json_node_ref(rows->pdata[i]));
    }
    return answer;
}

static JsonNode *
history_run(ApiCall *call, const void *data, GError **error)
{
    JsonArray *answer = whole_history(call, data, error);

    return answer != NULL ? q_json_node_array(answer) : NULL;
}

const ApiMethod api_ha_history = {
    .verb = API_GET,
    .path = "/cluster/ha/history",
    .name = "ha_history",
    .doc = "Show the CRM's decisions, oldest first.",
    .params = history_params,
    .returns = API_ROWS,
    .columns = history_columns,
    .access = MAY_LOOK,
    .as_root = true,
    .run = history_run,
};

/* ------------------------------------------------------------------ timeline */

static const ApiColumn timeline_columns[] = {
    { "node", API_STRING, .doc = "Node that was lost." },
    { "seen_s", API_INTEGER, .optional = true, .renderer = "timestamp",
      .doc = "Time of its last lease renewal." },
    { "begin_s", API_INTEGER, .renderer = "timestamp",
      .doc = "Time when the CRM noticed the loss." },
    { "phase", API_STRING,
      .doc = "waiting (to be fenced), recovering, done; back: it returned before that; empty: it "
             "had no HA resources." },
    { "power_s", API_INTEGER, .optional = true, .renderer = "timestamp",
      .doc = "Time when a fence device was asked to power it off." },
    { "fenced_s", API_INTEGER, .optional = true, .renderer = "timestamp",
      .doc = "Time when it was fenced." },
    { "end_s", API_INTEGER, .optional = true, .renderer = "timestamp",
      .doc = "Time when the last of its resources was assigned to another node." },
    { "waiting", API_STRINGS, .doc = "Its resources that have no other node yet." },
    { "services", API_ANY,
      .doc = "The other resources: sid, to, cause, placed_s; started_s, or the state that prevents "
             "the start; with a probe, answers_s; from a replica, copy_s, lost_s (at most) and "
             "lost_bytes (estimated)." },
    { "steps", API_ANY, .doc = "What was decided about it: at_s, event, text." },
    { 0 },
};

static void
add_lost_bytes(JsonObject *failover, JsonObject *service, int64_t now_s)
{
    int64_t age_s = now_s - q_json_int(service, "copy_s", 0);

    if (!json_object_has_member(service, "lost_s")
        || now_s - q_json_int(failover, "begin_s", 0) > DAY_S) {
        return;
    }
    g_autofree char *key =
        g_strdup_printf("pve-vm-9.0/%u", ha_sid_vmid(q_json_string(service, "sid", "")));
    g_autoptr(JsonArray) rates =
        stats_archive_read(key, age_s < HOUR_S / 2 ? "hour" : "day", "AVERAGE", now_s, NULL);
    int64_t bytes = rates != NULL ? ha_timeline_lost_bytes(failover, service, rates) : -1;
    if (bytes >= 0) {
        json_object_set_int_member(service, "lost_bytes", bytes);
    }
}

static JsonNode *
timeline_run(ApiCall *call, const void *data, GError **error)
{
    static const HistoryArgs all = { .limit = HISTORY_LIMIT };
    g_autoptr(JsonArray) decisions = whole_history(call, &all, error);

    if (decisions == NULL) {
        return NULL;
    }
    JsonArray *failovers = ha_timeline(decisions);
    for (guint i = 0; i < json_array_get_length(failovers); i++) {
        JsonObject *failover = json_array_get_object_element(failovers, i);
        JsonArray *services = q_json_array(failover, "services");
        for (guint k = 0; k < json_array_get_length(services); k++) {
            add_lost_bytes(failover, json_array_get_object_element(services, k), q_clock_wall_s());
        }
    }
    return q_json_node_array(failovers);
}

static const ApiMethod timeline = {
    .verb = API_GET,
    .path = "/cluster/ha/timeline",
    .name = "ha_timeline",
    .doc = "List failovers, newest first: when a node was lost, when it was fenced, and where its "
           "resources were recovered.",
    .returns = API_ROWS,
    .columns = timeline_columns,
    .access = MAY_LOOK,
    .as_root = true,
    .run = timeline_run,
};

/* ------------------------------------------------------------------ the record itself */

static const ApiParam record_params[] = {
    API_PARAM(HistoryArgs, node, API_NODE, .doc = "Node that recorded it."),
    API_PARAM(HistoryArgs, first, API_INTEGER, API_MIN(1),
              .doc = "Number of the first decision; earlier ones may be included."),
    API_PARAM(HistoryArgs, last, API_INTEGER, API_MIN(1), .doc = "Number of the last decision."),
    { 0 },
};

static JsonNode *
record_run(ApiCall *call, const void *data, GError **error)
{
    const HistoryArgs *args = data;

    if (args->last < args->first) {
        api_blame(error, "last", "must not be less than first");
        return NULL;
    }
    g_autofree char *lines =
        ha_decisions_export(NULL, (uint64_t)args->first, (uint64_t)args->last, error);
    return lines != NULL ? q_json_node_string(lines) : NULL;
}

static const ApiMethod record = {
    .verb = API_GET,
    .path = "/nodes/{node}/ha/record",
    .name = "ha_record",
    .doc = "Export decisions with all of the CRM's input, as a file for 'quorate-sim replay'.",
    .params = record_params,
    .returns = API_TEXT,
    .access = "and(perm(/, Sys.Audit), perm(/vms, VM.Audit))",
    .on_node = "node",
    .as_root = true,
    .run = record_run,
};

const ApiMethod *const api_ha_history_methods[] = {
    &api_ha_history, &node_index, &node_history, &timeline, &record, NULL,
};
