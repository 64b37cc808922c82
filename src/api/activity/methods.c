#include "api/activity/methods.h"
#include <inttypes.h>
#include "activity/views/events.h"
#include "activity/views/summary.h"
#include "activity/views/text.h"
#include "activity/schedule.h"
#include "api/activity/fetch.h"
#include "api/revisions/methods.h"
#include "notify/notify.h"
#include "ops/ha/files.h"
#include "sys/clock.h"

typedef struct {
    char *since, *until, *node;
    uint32_t vmid;
    int64_t limit, due;
} ActivityArgs;

#define PARAM_SINCE                                                                                \
    API_PARAM(                                                                                     \
        ActivityArgs, since, API_STRING, .optional = true, .def = "24h", .max_length = 64,         \
        .doc = "Start of the period: an age such as 90m, 12h or 7d, a date and time, or @EPOCH.")

#define COLUMN_SINCE                                                                               \
    {                                                                                              \
        "since", API_INTEGER, .renderer = "timestamp", .doc = "Start of the period."               \
    }
#define COLUMN_GAPS                                                                                \
    {                                                                                              \
        "gaps", API_ANY,                                                                           \
            .doc = "What the result lacks. Each has kind (offline, unreadable, denied, cut, "      \
                   "no-quorum, clock), and may have record, node, time and reason."                \
    }

static bool
begin_period(const ActivityArgs *args, ActivityRecords *records, GError **error)
{
    int64_t since_s;

    if (!api_parse_time("since", args->since, &since_s, error)) {
        return false;
    }
    activity_records_init(records, MAX(since_s, 0), q_clock_wall_s());
    return since_s <= records->now_s || api_blame(error, "since", "it is in the future");
}

/* ------------------------------------------------------------------ events */

static const ApiParam events_params[] = {
    PARAM_SINCE,
    API_PARAM(ActivityArgs, until, API_STRING, .optional = true, .max_length = 64,
              .doc = "End of the period, in the same form."),
    API_PARAM(ActivityArgs, vmid, API_VMID, .optional = true,
              .doc = "Only events of this VM, on whichever node it was."),
    API_PARAM(ActivityArgs, node, API_NODE, .optional = true,
              .doc = "Only events on this node, or about it."),
    API_PARAM(ActivityArgs, limit, API_INTEGER, .optional = true, API_MIN(0), .def = "500",
              .doc = "Maximum number of events; the newest are returned. 0: all."),
    { 0 },
};

/* clang-format off */
static const ApiColumn events_columns[] = {
    COLUMN_SINCE,
    { "events",  API_ANY,     .doc = "Oldest first. Each has time, source (ha, task, config, finding, notice), severity, node and text, and may have vmid. A task has upid, type, id, user, status and endtime; a change has revision, user, command and files; a finding or notice has type and fields." },
    { "omitted", API_INTEGER, .doc = "Number of earlier events that exceed the limit." },
    COLUMN_GAPS,
    { 0 },
};
/* clang-format on */

static JsonNode *
events_run(ApiCall *call, const void *data, GError **error)
{
    const ActivityArgs *args = data;
    ActivityFilter filter = { .vmid = args->vmid, .node = args->node, .limit = args->limit };
    g_auto(ActivityRecords) records = {};
    CfsClient *cfs = api_cfs(call, error);

    if (cfs == nullptr || !begin_period(args, &records, error)
        || (args->until != nullptr && !api_parse_time("until", args->until, &filter.until_s, error))
        || (args->node != nullptr && !ha_check_node(cfs, "node", args->node, false, error))) {
        return nullptr;
    }
    if (args->until != nullptr && filter.until_s < MAX(records.since_s, 1)) {
        api_blame(error, "until", "it is before 'since', which is %s", args->since);
        return nullptr;
    }
    return api_activity_fetch(call, &records, args->vmid, args->node, error)
               ? q_json_node_object(activity_events(&records, &filter))
               : nullptr;
}

const ApiMethod api_activity_events = {
    .verb = API_GET,
    .path = "/cluster/activity",
    .doc = "List HA's decisions, tasks, changes of the configuration and findings of all nodes, by "
           "time, as far as the caller may read them.",
    .params = events_params,
    .returns = API_OBJECT,
    .columns = events_columns,
    .access = "all+",
    .as_root = true,
    .run = events_run,
};

/* ------------------------------------------------------------------ summary */

static const ApiParam summary_params[] = { PARAM_SINCE, { 0 } };

/* clang-format off */
static const ApiColumn summary_columns[] = {
    COLUMN_SINCE,
    { "time",         API_INTEGER, .renderer = "timestamp", .doc = "End of the period." },
    { "outages",      API_ANY,     .doc = "Oldest first. Each has kind (node, boot, quorum, crash, pause, start), node and vms, and may have orderly (reboot, shutdown), begin, began-earlier, end, ongoing and partial. A VM has vmid and outcome, and may have downtime, at-most and lost, in seconds. An unknown figure is absent." },
    { "failed-tasks", API_INTEGER, .doc = "Number of tasks that have failed in the period." },
    { "verdict",      API_OBJECT,  .optional = true, .doc = "As from GET /cluster/verdict." },
    { "backups",      API_OBJECT,  .optional = true, .doc = "The numbers of VMs total, made and verified; the VMs missing and damaged; the numbers of tasks archives-verified and failed-tasks." },
    { "reserves",     API_ANY,     .doc = "What would be left after the loss of each online node, the worst first: node, quorate, memory, unplaced, and storages with their free bytes." },
    COLUMN_GAPS,
    { 0 },
};
/* clang-format on */

static JsonNode *
summary_run(ApiCall *call, const void *data, GError **error)
{
    g_auto(ActivityRecords) records = {};

    if (!begin_period(data, &records, error)
        || !api_activity_fetch(call, &records, 0, nullptr, error)) {
        return nullptr;
    }
    api_activity_fetch_state(call, &records);
    return q_json_node_object(activity_summary(&records));
}

const ApiMethod api_activity_summary = {
    .verb = API_GET,
    .path = "/cluster/summary",
    .doc = "Summarize a period: outages with the VMs that they hit, the verdict, backups, and what "
           "would be left after the loss of a node.",
    .params = summary_params,
    .returns = API_OBJECT,
    .columns = summary_columns,
    .access = "perm(/, Sys.Audit)",
    .as_root = true,
    .run = summary_run,
};

static const ApiParam send_params[] = {
    PARAM_SINCE,
    API_PARAM(ActivityArgs, due, API_INTEGER, .doc = "Time of the schedule that it is sent for."),
    { 0 },
};

/* The ledger takes an ID once, so two nodes that send the same summary deliver one. */
static JsonNode *
send_run(ApiCall *call, const void *data, GError **error)
{
    g_autoptr(JsonNode) response = summary_run(call, data, error);

    if (response == nullptr) {
        return nullptr;
    }
    JsonObject *summary = json_node_get_object(response);
    g_autoptr(GTimeZone) zone = g_time_zone_new_local();
    g_autofree char *title = activity_summary_title(summary);
    g_autofree char *text = activity_summary_text(summary, zone);
    g_autoptr(NotifyEvent) event =
        notify_event_new(ACTIVITY_SUMMARY_TYPE, call->node, NOTIFY_INFO, title, text);

    event->id = g_strdup_printf("summary-%" PRId64, ((const ActivityArgs *)data)->due);
    event->time_ms = q_json_int(summary, "time", 0) * 1000;
    return notify_submit(event, error) ? q_json_node_null() : nullptr;
}

static const ApiMethod send_summary = {
    .verb = API_POST,
    .name = ACTIVITY_SEND_METHOD,
    .doc = "Send the scheduled summary as a notification.",
    .params = send_params,
    .returns = API_UPID,
    .task = ACTIVITY_SUMMARY_TYPE,
    .access = "root",
    .as_root = true,
    .run = send_run,
};

const ApiMethod *const api_activity_methods[] = { &api_activity_events, &api_activity_summary,
                                                  &send_summary, nullptr };
