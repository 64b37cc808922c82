#include "ops/site/child.h"
#include <string.h>
#include "sys/clock.h"

enum { UNREACHABLE_MS = 120000, LINES_PER_POLL = 5000 };

static JsonNode *
request(const ChildTask *child, const char *verb, const char *suffix, JsonObject *parameters,
        GError **error)
{
    g_autofree char *path =
        g_strdup_printf("/nodes/%s/tasks/%s%s", child->node, child->upid, suffix);

    return child->ops->host->call_node(child->ops->data, child->node, verb, path, parameters,
                                       error);
}

void
child_task_start(ChildTask *child, ChildTaskPost post, const char *path, JsonObject *parameters)
{
    child->upid = post(child->ops->data, child->node, path, parameters, &child->error);
    child->has_ended = child->upid == NULL;
    child->reached_ms = q_clock_mono_ms();
}

static void
relay_log(ChildTask *child)
{
    g_autoptr(JsonObject) range = q_json_with_int("start", child->lines);

    json_object_set_int_member(range, "limit", LINES_PER_POLL);
    g_autoptr(JsonNode) response = request(child, "GET", "/log", range, NULL);
    JsonArray *rows = q_json_rows(response);
    for (guint i = 0; rows != NULL && i < json_array_get_length(rows); i++) {
        const char *line = q_json_string(json_array_get_object_element(rows, i), "t", "");

        if (child->lines == 0 && strcmp(line, "no content") == 0) { /* an empty log */
            return;
        }
        child->lines++;
        if (!g_str_has_prefix(line, "TASK ")) {
            child->say(line, child->data);
        }
    }
}

bool
child_task_poll(ChildTask *child)
{
    g_autoptr(JsonObject) none = json_object_new();
    g_autoptr(GError) cause = NULL;

    if (child->has_ended) {
        return true;
    }
    g_autoptr(JsonNode) response = request(child, "GET", "/status", none, &cause);
    if (response == NULL) {
        child->has_ended = q_clock_mono_ms() - child->reached_ms > UNREACHABLE_MS;
        if (child->has_ended) {
            q_wrap_error(&child->error, cause, Q_ERROR_UNKNOWN,
                         "the result of task %s is unknown: %s", child->upid, cause->message);
        }
        return child->has_ended;
    }
    JsonObject *task = json_node_get_object(response);
    const char *result = q_json_string(task, "exitstatus", "unknown result");
    child->reached_ms = q_clock_mono_ms();
    child->has_ended = strcmp(q_json_string(task, "status", ""), "running") != 0;
    relay_log(child);
    if (child->has_ended && strcmp(result, "OK") != 0 && !g_str_has_prefix(result, "WARNINGS: ")) {
        q_set_error(&child->error, Q_ERROR_IO, "%s", result);
    }
    return child->has_ended;
}

void
child_task_stop(ChildTask *child)
{
    g_autoptr(JsonObject) none = json_object_new();
    g_autoptr(JsonNode) response =
        child->has_ended ? NULL : request(child, "DELETE", "", none, NULL);
}

void
child_task_clear(ChildTask *child)
{
    g_clear_pointer(&child->upid, g_free);
    g_clear_error(&child->error);
}
