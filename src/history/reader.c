#include "history/reader.h"

/* @arguments: (transfer full) (nullable) */
static HistoryStore *
flush_and_open(CfsClient *cfs, JsonObject *arguments, char **problem, GError **error)
{
    g_autoptr(JsonObject) ok =
        cfs_client_call(cfs, "history.flush", arguments, CFS_TIMEOUT_MS, error);

    if (ok == NULL) {
        q_prefix_error(error, "cannot read the configuration history: ");
        return NULL;
    }
    if (problem != NULL) {
        *problem = g_strdup(q_json_string(ok, "problem", NULL));
    }
    return history_store_open(q_json_string(ok, "file", ""), false, error);
}

HistoryStore *
history_read(CfsClient *cfs, char **problem, GError **error)
{
    return flush_and_open(cfs, NULL, problem, error);
}

bool
history_erase(CfsClient *cfs, const char *key, uint64_t number, bool *is_known, GError **error)
{
    JsonObject *arguments = q_json_with_string("erase", key);
    g_autofree char *problem = NULL;

    json_object_set_int_member(arguments, "number", (int64_t)number);
    g_autoptr(HistoryStore) store = flush_and_open(cfs, arguments, &problem, error);
    if (store == NULL) {
        return false;
    }
    if (problem != NULL) {
        return q_set_error(error, Q_ERROR_BUSY, "the history may not be saved yet: %s", problem);
    }
    const GPtrArray *versions = g_hash_table_lookup(history_store_log(store)->files, key);
    const HistoryVersion *first = versions != NULL ? versions->pdata[0] : NULL;
    *is_known = first != NULL && first->is_erased && first->number >= number;
    return true;
}
