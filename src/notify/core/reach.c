#include "notify/core/reach.h"

constexpr int64_t HOUR_MS = 3600 * 1000;
constexpr int WEEK_HOURS = 7 * 24;
constexpr int64_t SOME_WEEK_MS = 1'799'020'800'000 + HOUR_MS / 2; /* in January 2027 */

GPtrArray *
notify_working_targets(const NotifyContext *context, JsonObject *results)
{
    g_autoptr(GPtrArray) targets = notify_config_sections(context->config, NOTIFY_TARGET_TYPES);
    g_autoptr(NotifyEvent) event = notify_event_new("node-down", "node", NOTIFY_ERROR, "", "");
    GPtrArray *working = g_ptr_array_new();

    event->id = g_strdup("probe");
    event->time_ms = SOME_WEEK_MS;
    for (guint i = 0; i < targets->len; i++) {
        const char *name = q_section_id(targets->pdata[i]);
        JsonObject *result = q_json_object(results, name);
        int64_t success_s = result != nullptr ? q_json_int(result, "last-success", 0) : 0;

        if (success_s == 0 || q_json_int(result, "last-error-time", 0) > success_s
            || q_section_get_bool(targets->pdata[i], "disable", false)) {
            continue;
        }
        g_autoptr(JsonObject) request = notify_request_new(context, name, event, nullptr);
        if (request != nullptr) {
            g_ptr_array_add(working, (gpointer)name);
        }
    }
    return working;
}

static bool
is_routed(const NotifyContext *context, const GPtrArray *working, const char *type,
          const char *node, int hour)
{
    g_autoptr(NotifyEvent) event = notify_event_new(type, node, NOTIFY_ERROR, "", "");

    event->time_ms = SOME_WEEK_MS + hour * HOUR_MS;
    g_auto(GStrv) routed = notify_config_route(context->config, event, context->zone, nullptr);
    for (guint i = 0; i < working->len; i++) {
        if (g_strv_contains((const char *const *)routed, working->pdata[i])) {
            return true;
        }
    }
    return false;
}

static bool
has_calendar(const NotifyConfig *config)
{
    g_autoptr(GPtrArray) matchers = notify_config_sections(config, NOTIFY_MATCHER);

    for (guint i = 0; i < matchers->len; i++) {
        if (q_section_get(matchers->pdata[i], "match-calendar", nullptr) != nullptr) {
            return true;
        }
    }
    return false;
}

/* The nodes take turns through the hours, which keeps the cost at their sum. */
bool
notify_reaches(const NotifyContext *context, const GPtrArray *working, const char *type,
               const char *const *nodes)
{
    int count = (int)g_strv_length((char **)nodes);
    int turns = has_calendar(context->config) ? MAX(count, WEEK_HOURS) : count;

    for (int i = 0; count > 0 && i < turns; i++) {
        if (!is_routed(context, working, type, nodes[i % count], i)) {
            return false;
        }
    }
    return true;
}
