#include "ops/ops.h"
#include <unistd.h>
#include "sys/wait.h"
#include "task/task.h"

enum { FORMING_MAX_MS = 15000, FORMING_POLL_MS = 20 };

CfsClient *
ops_cfs(Ops *ops, GError **error)
{
    if (ops->cfs == NULL) {
        ops->cfs =
            cfs_client_connect(ops->is_cli || ops->is_task ? "quorate" : "quorate-apid", error);
    }
    return ops->cfs;
}

bool
ops_check_quorum(Ops *ops, GError **error)
{
    CfsClient *cfs = ops_cfs(ops, error);
    if (cfs == NULL) {
        return false;
    }
    /* Each node that joins interrupts the quorum briefly, as it does after a blackout while VMs
     * start. An update waits for that too. */
    for (QWait wait = q_wait_begin(FORMING_MAX_MS, FORMING_POLL_MS);;) {
        g_autoptr(GError) cause = NULL;
        g_autoptr(JsonObject) quorum = cfs_client_call(cfs, "quorum", NULL, CFS_TIMEOUT_MS, &cause);

        if (quorum != NULL && q_json_bool(quorum, "quorate", false)) {
            return true;
        }
        if (quorum == NULL || !q_json_bool(quorum, "forming", false)
            || !q_wait_pause(&wait, NULL)) {
            const char *why = quorum != NULL ? q_json_string(quorum, "why", "") : cause->message;

            return q_set_error(error, Q_ERROR_NO_QUORUM, "cluster not ready - no quorum?%s%s%s",
                               why[0] != '\0' ? " (" : "", why, why[0] != '\0' ? ")" : "");
        }
    }
}

/* Returns: (transfer full): the task's exit status */
static char *
poll_task(Ops *ops, const char *node, const char *upid, const OpsTaskWait *how, GError **error)
{
    g_autofree char *path = g_strdup_printf("/nodes/%s/tasks/%s/status", node, upid);
    QWait wait = q_wait_begin(how->unreachable_ms, how->poll_ms);

    for (;;) {
        g_autoptr(GError) cause = NULL;
        g_autoptr(JsonObject) parameters = json_object_new();
        g_autoptr(JsonNode) response =
            ops->host->call_node(ops->data, node, "GET", path, parameters, &cause);

        if (response != NULL) {
            JsonObject *task = json_node_get_object(response);

            if (!g_str_equal(q_json_string(task, "status", ""), "running")) {
                return g_strdup(q_json_string(task, "exitstatus", "unknown result"));
            }
            wait = q_wait_begin(MAX(how->unreachable_ms, how->poll_ms), how->poll_ms);
        } else if (how->unreachable_ms == 0) {
            q_propagate_error(error, &cause);
            q_prefix_error(error, "the outcome is unknown: ");
            return NULL;
        }
        if (!q_wait_pause(&wait, NULL)) {
            q_wrap_error(error, cause, Q_ERROR_UNKNOWN, "the result of task %s is unknown: %s",
                         upid, cause != NULL ? cause->message : "timed out");
            return NULL;
        }
    }
}

bool
ops_await_task(Ops *ops, const char *node, const char *upid, const OpsTaskWait *how, GError **error)
{
    g_autofree char *status = how->prints_log ? task_log_follow(upid, STDOUT_FILENO, NULL, error)
                                              : poll_task(ops, node, upid, how, error);

    return status != NULL
           && (g_str_equal(status, "OK") || g_str_has_prefix(status, "WARNINGS: ")
               || q_set_error(error, Q_ERROR_IO, "%s", status));
}

bool
ops_post(Ops *ops, const char *node, const char *path, JsonObject *parameters,
         const OpsTaskWait *how, GError **error)
{
    g_autoptr(JsonNode) response =
        ops->host->call_node(ops->data, node, "POST", path, parameters, error);

    if (response == NULL) {
        return false;
    }
    const char *text = JSON_NODE_HOLDS_VALUE(response) ? json_node_get_string(response) : NULL;
    return text == NULL || !g_str_has_prefix(text, "UPID:")
           || ops_await_task(ops, node, text, how, error);
}

static void
put(Ops *ops, FILE *out, const char *text, const char *end)
{
    if (out != NULL) {
        fprintf(out, "%s%s%s", ops->mid_line ? "\n" : "", text, end);
        fflush(out);
    }
    ops->mid_line = false;
}

void
ops_say(const char *line, gpointer ops)
{
    put(ops, ((Ops *)ops)->log, line, "\n");
}

void
ops_log_begin(Ops *ops, const char *text)
{
    put(ops, ops->log, text, "");
    ops->begun = text;
    ops->mid_line = true;
}

void
ops_log_end(Ops *ops, const char *text)
{
    bool mid_line = ops->mid_line;
    g_autofree char *line = g_strconcat(mid_line ? "" : ops->begun, text, NULL);

    ops->mid_line = false;
    ops_say(line, ops);
}

void
ops_log(Ops *ops, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    g_autofree char *line = g_strdup_vprintf(format, args);
    va_end(args);
    ops_say(line, ops);
}

void
ops_warn(Ops *ops, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    g_autofree char *text = g_strdup_vprintf(format, args);
    va_end(args);
    g_autofree char *line = g_strconcat("WARN: ", text, NULL);
    ops->warnings++;
    put(ops, ops->warn, line, "\n");
}

bool
ops_blame(const Ops *ops, GError **error, const char *key, const char *why)
{
    return ops->is_task ? q_set_error(error, Q_ERROR_INVALID, "%s: %s", key, why)
                        : q_error_blame(error, key, "%s", why);
}

void
ops_clear(Ops *ops)
{
    if (ops->mid_line) {
        put(ops, ops->log, "", "");
    }
    cfs_client_free(ops->cfs);
    ops->cfs = NULL;
}
