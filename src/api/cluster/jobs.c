#include "api/cluster/resources.h"
#include "api/index.h"
#include "replication/core/calendar.h"
#include "sys/clock.h"

const ApiMethod api_cluster_jobs = {
    API_INDEX("/cluster/jobs", api_index_subdirs),
    .doc = "Directory index of jobs.",
    .access = "all",
};

typedef struct {
    char *schedule;
    int64_t iterations, starttime;
} AnalyzeArgs;

static const ApiParam analyze_params[] = {
    API_PARAM(AnalyzeArgs, schedule, API_STRING, .max_length = 128, .format = "pve-calendar-event",
              .doc = "Calendar event: \"mon..fri 22:00\", \"*/15\"."),
    API_PARAM(AnalyzeArgs, iterations, API_INTEGER, .optional = true, .def = "10", API_MIN(1),
              API_MAX(100), .doc = "Number of occurrences to return."),
    API_PARAM(AnalyzeArgs, starttime, API_INTEGER, .optional = true,
              .doc = "Start after this Unix time; now by default."),
    { 0 },
};

static const ApiColumn analyze_columns[] = {
    { "timestamp", API_INTEGER, .renderer = "timestamp", .doc = "Time of the occurrence." },
    { "utc", API_STRING, .doc = "The same as text, in UTC." },
    { 0 },
};

static JsonNode *
analyze_run(ApiCall *call, const void *data, GError **error)
{
    const AnalyzeArgs *args = data;
    g_autoptr(GError) cause = NULL;
    g_autoptr(Calendar) calendar = calendar_parse(args->schedule, &cause);
    g_autoptr(GTimeZone) zone = g_time_zone_new_local();
    int64_t at_s = api_given(call, "starttime") ? args->starttime : q_clock_wall_s();

    if (calendar == NULL) {
        api_blame(error, "schedule", "%s", cause->message);
        return NULL;
    }
    JsonArray *rows = json_array_new();
    for (int64_t i = 0; i < args->iterations; i++) {
        at_s = calendar_next(calendar, at_s, zone);
        g_autoptr(GDateTime) time = at_s > 0 ? g_date_time_new_from_unix_utc(at_s) : NULL;
        if (time == NULL) {
            break; /* it never comes again */
        }
        g_autofree char *text = g_date_time_format(time, "%a %b %e %H:%M:%S %Y");
        JsonObject *row = json_object_new();
        json_object_set_int_member(row, "timestamp", at_s);
        json_object_set_string_member(row, "utc", text);
        json_array_add_object_element(rows, row);
    }
    return q_json_node_array(rows);
}

const ApiMethod api_cluster_schedule_analyze = {
    .verb = API_GET,
    .path = "/cluster/jobs/schedule-analyze",
    .doc = "List the next occurrences of a calendar event.",
    .params = analyze_params,
    .returns = API_ROWS,
    .columns = analyze_columns,
    .access = "all",
    .run = analyze_run,
};
