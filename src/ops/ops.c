#include "ops/ops.h"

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
    g_autofree char *why = NULL;
    if (!cfs_quorate(cfs, &why)) {
        return q_set_error(error, Q_ERROR_NO_QUORUM, "cluster not ready - no quorum?%s%s%s",
                           why[0] != '\0' ? " (" : "", why, why[0] != '\0' ? ")" : "");
    }
    return true;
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
