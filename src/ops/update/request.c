#include "ops/update/request.h"
#include <string.h>
#include "sys/clock.h"

enum { UNREACHABLE_MAX_MS = 60000 };

static JsonNode *
send_request(Ops *ops, const char *node, const char *verb, JsonObject *parameters, GError **error,
             const char *path_format, va_list arguments)
{
    g_autoptr(JsonObject) owned = parameters != NULL ? parameters : json_object_new();
    g_autofree char *path = g_strdup_vprintf(path_format, arguments);

    return ops->host->call_node(ops->data, node, verb, path, owned, error);
}

JsonNode *
update_get(Ops *ops, const char *node, JsonObject *parameters, GError **error,
           const char *path_format, ...)
{
    va_list arguments;

    va_start(arguments, path_format);
    JsonNode *response = send_request(ops, node, "GET", parameters, error, path_format, arguments);
    va_end(arguments);
    return response;
}

JsonArray *
update_get_rows(Ops *ops, const char *node, GError **error, const char *path_format, ...)
{
    va_list arguments;

    va_start(arguments, path_format);
    g_autoptr(JsonNode) response =
        send_request(ops, node, "GET", NULL, error, path_format, arguments);
    va_end(arguments);
    if (response == NULL) {
        return NULL;
    }
    JsonArray *rows = q_json_rows(response);
    return rows != NULL ? json_array_ref(rows) : json_array_new();
}

bool
update_await_task(Ops *ops, const char *node, const char *upid, GError **error)
{
    int64_t answered_ms = q_clock_mono_ms();

    for (;; g_usleep(UPDATE_POLL_MS * G_TIME_SPAN_MILLISECOND)) {
        g_autoptr(GError) cause = NULL;
        g_autoptr(JsonNode) response =
            update_get(ops, node, NULL, &cause, "/nodes/%s/tasks/%s/status", node, upid);

        if (response == NULL) {
            if (q_clock_mono_ms() - answered_ms < UNREACHABLE_MAX_MS) {
                continue;
            }
            return q_wrap_error(error, cause, Q_ERROR_UNKNOWN,
                                "the result of task %s is unknown: %s", upid, cause->message);
        }
        answered_ms = q_clock_mono_ms();
        JsonObject *task = json_node_get_object(response);
        if (strcmp(q_json_string(task, "status", ""), "running") != 0) {
            const char *result = q_json_string(task, "exitstatus", "unknown result");

            return strcmp(result, "OK") == 0 || g_str_has_prefix(result, "WARNINGS: ")
                   || q_set_error(error, Q_ERROR_IO, "%s", result);
        }
    }
}

bool
update_post(Ops *ops, const char *node, JsonObject *parameters, GError **error,
            const char *path_format, ...)
{
    va_list arguments;

    va_start(arguments, path_format);
    g_autoptr(JsonNode) response =
        send_request(ops, node, "POST", parameters, error, path_format, arguments);
    va_end(arguments);
    if (response == NULL) {
        return false;
    }
    const char *text = JSON_NODE_HOLDS_VALUE(response) ? json_node_get_string(response) : NULL;
    return text == NULL || !g_str_has_prefix(text, "UPID:")
           || update_await_task(ops, node, text, error);
}

JsonObject *
update_what_if(Ops *ops, const char *question, const char *node, GError **error)
{
    g_autoptr(JsonObject) parameters = q_json_with_string(question, node);
    g_autoptr(JsonNode) response = ops->host->call_node(ops->data, ops->node, "POST",
                                                        "/cluster/ha/what-if", parameters, error);

    return response != NULL ? json_node_dup_object(response) : NULL;
}

JsonObject *
update_find_row(JsonArray *rows, const char *key, const char *value)
{
    for (guint i = 0; rows != NULL && i < json_array_get_length(rows); i++) {
        JsonNode *row = json_array_get_element(rows, i);

        if (JSON_NODE_HOLDS_OBJECT(row)
            && g_strcmp0(q_json_string(json_node_get_object(row), key, NULL), value) == 0) {
            return json_node_get_object(row);
        }
    }
    return NULL;
}

JsonObject *
update_find_vm(JsonArray *rows, uint32_t vmid)
{
    for (guint i = 0; rows != NULL && i < json_array_get_length(rows); i++) {
        JsonObject *row = json_array_get_object_element(rows, i);

        if (q_json_int(row, "vmid", 0) == vmid) {
            return row;
        }
    }
    return NULL;
}
