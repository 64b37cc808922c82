#include "history/reader.h"

HistoryStore *
history_read(CfsClient *cfs, char **problem, GError **error)
{
    g_autoptr(JsonObject) ok = cfs_client_call(cfs, "history.flush", NULL, CFS_TIMEOUT_MS, error);

    if (ok == NULL) {
        q_prefix_error(error, "cannot read the configuration history: ");
        return NULL;
    }
    if (problem != NULL) {
        *problem = g_strdup(q_json_string(ok, "problem", NULL));
    }
    return history_store_open(q_json_string(ok, "file", ""), false, error);
}
