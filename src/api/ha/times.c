#include "ops/ha/times.h"
#include <string.h>
#include "api/ha/ha_priv.h"
#include "api/ha/methods.h"
#include "cluster/corosync_conf.h"
#include "monitor/core/finding.h"
#include "ops/ha/watchdog.h"

/* ------------------------------------------------------------------ times of each node */

static double
seconds(int64_t ms)
{
    return (double)ms / 1000;
}

static bool
is_changing(const HaNodeTimes *times)
{
    return times->in_force.local_end_ms != times->wanted.local_end_ms
           || times->in_force.lapse_ms != times->wanted.lapse_ms;
}

/* If the master is lost, its own lease has to expire too. */
static double
failover_s(const HaTimes *times, const HaNodeTimes *node)
{
    int manager_ms = node->is_master ? times->manager.in_force.lapse_ms : 0;

    return ha_failover_s(MAX(node->in_force.lapse_ms, manager_ms));
}

/* Whether a number that is shown for @node is about to change. */
static bool
will_change(const HaTimes *times, const HaNodeTimes *node)
{
    return is_changing(node)
           || failover_s(times, node)
                  > ha_failover_s(MAX(node->wanted.lapse_ms, times->manager.wanted.lapse_ms));
}

static void
append_change(GString *text, const HaTimes *times, const HaNodeTimes *node)
{
    if (!will_change(times, node)) {
        return;
    }
    g_string_append_printf(text, "; tolerance %g s and failover %g s will be in force ",
                           seconds(node->wanted.local_end_ms),
                           ha_failover_s(node->wanted.lapse_ms));
    if (node->in_force.lapse_ms > node->wanted.lapse_ms) {
        g_string_append_printf(text, "within %d s", (node->in_force.lapse_ms / 1000) + 2);
    } else {
        g_string_append(text, "in a moment");
    }
}

static JsonObject *
node_row(const HaTimes *times, const HaNodeTimes *node)
{
    const HaTiming *now = &node->in_force;
    JsonObject *row = json_object_new();
    g_autoptr(GString) text = g_string_new(NULL);

    g_string_printf(text, "%s: tolerance %g s, watchdog reset by %g s, lease %g s, failover %g s",
                    node->node, seconds(now->local_end_ms), seconds(now->fires_ms),
                    seconds(now->lapse_ms), failover_s(times, node));
    append_change(text, times, node);
    json_object_set_string_member(row, "node", node->node);
    json_object_set_string_member(row, "text", text->str);
    json_object_set_double_member(row, "tolerance", seconds(now->local_end_ms));
    json_object_set_double_member(row, "reset", seconds(now->fires_ms));
    json_object_set_double_member(row, "lease", seconds(now->lapse_ms));
    json_object_set_double_member(row, "failover", failover_s(times, node));
    if (will_change(times, node)) {
        json_object_set_double_member(row, "next-tolerance", seconds(node->wanted.local_end_ms));
        json_object_set_double_member(row, "next-failover", ha_failover_s(node->wanted.lapse_ms));
    }
    if (node->watchdog != NULL) {
        json_object_set_object_member(row, "watchdog", json_object_ref(node->watchdog));
    }
    return row;
}

/* ------------------------------------------------------------------ what would shorten them */

static JsonObject *add_advice(JsonArray *list, const char *kind, const char *format, ...)
    G_GNUC_PRINTF(3, 4);

static JsonObject *
add_advice(JsonArray *list, const char *kind, const char *format, ...)
{
    JsonObject *advice = json_object_new();
    va_list args;

    va_start(args, format);
    g_autofree char *text = g_strdup_vprintf(format, args);
    va_end(args);
    json_object_set_string_member(advice, "kind", kind);
    json_object_set_string_member(advice, "text", text);
    json_array_add_object_element(list, advice);
    return advice;
}

static void
set_remedy(JsonObject *advice, const char *setting, int lapse_ms)
{
    json_object_set_string_member(advice, "setting", setting);
    json_object_set_double_member(advice, "failover", ha_failover_s(lapse_ms));
}

static void
advise_settings(JsonArray *list, const HaTimes *times)
{
    const HaTiming *set = &times->configured;

    if (set->lapse_ms > times->shortest.lapse_ms) {
        g_autofree char *setting =
            g_strdup_printf("ha: tolerance=%d", times->shortest.local_end_ms / 1000);

        set_remedy(add_advice(list, "tolerance",
                              "'%s' in datacenter.cfg would shorten the failover to %g s", setting,
                              ha_failover_s(times->shortest.lapse_ms)),
                   setting, times->shortest.lapse_ms);
    }
    if (times->shortest.lapse_ms > times->default_token.lapse_ms) {
        g_autofree char *setting = g_strdup_printf(
            "'token: %d', 'token_coefficient: 0'%s", times->default_token.token_ms,
            set->membership_ms > (set->token_ms * 22 / 10) + 50 ? ", no 'consensus'" : "");

        set_remedy(add_advice(list, "token",
                              "Corosync's token of %d ms needs a tolerance of at least %g s; %s in "
                              "corosync.conf would allow a failover in %g s",
                              set->token_ms, seconds(times->shortest.local_end_ms), setting,
                              ha_failover_s(times->default_token.lapse_ms)),
                   setting, times->default_token.lapse_ms);
    }
}

static void
advise_watchdog(JsonArray *list, const HaTimes *times, const HaNodeTimes *node)
{
    HaTiming fitted = times->configured;

    if (node->watchdog == NULL) {
        return;
    }
    int late_ms = (int)q_json_int(node->watchdog, "late_ms", 0);
    ha_timing_fit_device(&fitted, 0, late_ms);
    if (fitted.lapse_ms == times->configured.lapse_ms) {
        return;
    }
    const char *source = q_json_string(node->watchdog, "source", "");
    bool untested = strcmp(source, "driver") == 0;
    g_autofree char *test =
        g_strdup_printf("'ha-manager watchdog-test %s' measures it", node->node);
    const char *remedy = strcmp(source, "configured") == 0
                             ? "this is 'granularity_ms' in its quorate.conf"
                             : "another watchdog device would avoid that";
    JsonObject *advice = add_advice(
        list, untested ? "watchdog-test" : "watchdog",
        "the watchdog of %s (%s) may fire %g s late, which adds %g s to its failover; %s",
        node->node, q_json_string(node->watchdog, "driver", ""), seconds(late_ms),
        seconds(fitted.lapse_ms - times->configured.lapse_ms), untested ? test : remedy);
    json_object_set_string_member(advice, "node", node->node);
    json_object_set_double_member(advice, "late", seconds(late_ms));
}

static JsonArray *
all_advice(const HaTimes *times)
{
    JsonArray *list = json_array_new();

    advise_settings(list, times);
    for (guint i = 0; i < times->nodes->len; i++) {
        advise_watchdog(list, times, times->nodes->pdata[i]);
    }
    if (json_array_get_length(list) == 0) {
        add_advice(list, "shortest",
                   "no setting would shorten the failover; only a tested fence device is faster");
    }
    const HaTiming *set = &times->configured;
    if (set->tolerance_ms > 0 && set->tolerance_ms + 1000 <= set->local_end_ms) {
        JsonObject *advice = add_advice(
            list, "raised",
            "tolerance=%d is raised to %g s, which Corosync needs to exclude a lost node",
            set->tolerance_ms / 1000, seconds(set->local_end_ms));
        json_object_set_double_member(advice, "tolerance", seconds(set->local_end_ms));
    }
    return list;
}

/* ------------------------------------------------------------------ GET /cluster/ha/times */

static JsonObject *
times_object(const HaTimes *times)
{
    JsonObject *answer = json_object_new();
    JsonArray *nodes = json_array_new();

    for (guint i = 0; i < times->nodes->len; i++) {
        json_array_add_object_element(nodes, node_row(times, times->nodes->pdata[i]));
    }
    json_object_set_array_member(answer, "nodes", nodes);
    json_object_set_array_member(answer, "advice", all_advice(times));
    json_object_set_int_member(answer, "single-link", times->single_link);
    return answer;
}

static JsonNode *
times_run(ApiCall *call, const void *data, GError **error)
{
    CfsClient *cfs = api_cfs(call, error);
    g_autoptr(HaTimes) times = cfs != NULL ? ha_times_read(cfs, error) : NULL;

    return times != NULL ? q_json_node_object(times_object(times)) : NULL;
}

static const ApiColumn times_columns[] = {
    { "nodes", API_ROWS,
      .doc = "For each node, in seconds: tolerance, reset, lease and failover as in force; "
             "next-tolerance and next-failover while they change; and its watchdog." },
    { "advice", API_ROWS, .doc = "What would shorten the failover: kind and text." },
    { "single-link", API_BOOLEAN, .doc = "Corosync has only one link." },
    { 0 },
};

const ApiMethod api_ha_times = {
    .verb = API_GET,
    .path = "/cluster/ha/times",
    .name = "ha_times",
    .doc = "The HA times in force on each node, and the settings that would shorten the failover.",
    .returns = API_OBJECT,
    .columns = times_columns,
    .access = "perm(/, Sys.Audit)",
    .as_root = true,
    .run = times_run,
};

/* ------------------------------------------------------------------ for ha-manager status */

static JsonObject *
add_row(JsonArray *rows, const char *type, const char *node, const char *text)
{
    JsonObject *row = json_object_new();
    g_autofree char *id = g_strdup_printf("%s:%u", type, json_array_get_length(rows));

    json_object_set_string_member(row, "id", id);
    json_object_set_string_member(row, "type", type);
    json_object_set_string_member(row, "node", node);
    json_object_set_string_member(row, "status", text);
    json_array_add_object_element(rows, row);
    return row;
}

static void
add_texts(JsonArray *rows, JsonArray *list)
{
    static const char *const numbers[] = { "failover", "next-failover" };

    for (guint i = 0; i < json_array_get_length(list); i++) {
        JsonObject *item = json_array_get_object_element(list, i);
        JsonObject *row = add_row(rows, "times", q_json_string(item, "node", ""),
                                  q_json_string(item, "text", ""));

        for (size_t k = 0; k < G_N_ELEMENTS(numbers); k++) {
            if (!json_object_has_member(item, "kind") && json_object_has_member(item, numbers[k])) {
                json_object_set_member(row, numbers[k], json_object_dup_member(item, numbers[k]));
            }
        }
    }
}

void
ha_times_rows(CfsClient *cfs, JsonArray *rows)
{
    g_autoptr(GError) error = NULL;
    g_autoptr(HaTimes) times = ha_times_read(cfs, &error);

    if (times == NULL) {
        add_row(rows, "warning", "", error->message);
        return;
    }
    g_autoptr(JsonObject) object = times_object(times);
    add_texts(rows, q_json_array(object, "nodes"));
    add_texts(rows, q_json_array(object, "advice"));
    for (guint i = 0; i < times->nodes->len; i++) {
        const HaNodeTimes *node = times->nodes->pdata[i];
        JsonObject *test = node->watchdog != NULL ? q_json_object(node->watchdog, "test") : NULL;

        if (test != NULL) {
            g_autofree char *result = ha_watchdog_test_text(test);
            g_autofree char *text = g_strdup_printf("%s: tested: %s", node->node, result);
            add_row(rows, "watchdog", node->node, text);
        }
    }
    if (times->single_link) {
        g_autoptr(JsonObject) finding = FINDING_NEW(FINDING_SINGLE_LINK);
        g_autofree char *line = finding_line(finding);

        json_object_set_string_member(add_row(rows, "warning", "", line), "kind", "single-link");
    }
}

/* ------------------------------------------------------------------ the watchdog test */

typedef struct {
    char *node;
} TestArgs;

static const ApiParam test_params[] = {
    API_PARAM(TestArgs, node, API_NODE, .doc = "Node that is reset."),
    { 0 },
};

static JsonNode *
test_run(ApiCall *call, const void *data, GError **error)
{
    const TestArgs *args = data;

    return ha_watchdog_run_test(api_ops(call), args->node, error) ? q_json_node_null() : NULL;
}

const ApiMethod api_ha_watchdog_test = {
    .name = "ha_watchdog_test",
    .doc = "Let the watchdog reset a node, and measure how late it fires. The node's HA times then "
           "use the result. No VM may run on the node.",
    .params = test_params,
    .returns = API_NULL,
    .access = "root",
    .needs_quorum = true,
    .talks = true,
    .run = test_run,
};

static JsonNode *
begin_test_run(ApiCall *call, const void *data, GError **error)
{
    return ha_watchdog_begin_test(api_ops(call), error) ? q_json_node_null() : NULL;
}

const ApiMethod api_nodes_watchdog_test = {
    .verb = API_POST,
    .path = "/nodes/{node}/watchdog-test",
    .doc = "Let the watchdog reset this node, on which no VM may run. After the boot, "
           "/cluster/ha/times has the result.",
    .params = test_params,
    .returns = API_NULL,
    .access = "root",
    .on_node = "node",
    .as_root = true,
    .needs_quorum = true,
    .run = begin_test_run,
};
