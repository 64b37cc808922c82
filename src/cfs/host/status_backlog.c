#include "cfs/host/status_backlog.h"
#include "cfs/host/cluster_log.h"

struct StatusBacklog {
    GHashTable *keys; /* key → its newest message */
    ClusterLog *log;
};

StatusBacklog *
status_backlog_new(void)
{
    StatusBacklog *backlog = g_new0(StatusBacklog, 1);

    backlog->keys =
        g_hash_table_new_full(g_str_hash, g_str_equal, g_free, (GDestroyNotify)json_object_unref);
    backlog->log = cluster_log_new();
    return backlog;
}

void
status_backlog_free(StatusBacklog *backlog)
{
    g_hash_table_unref(backlog->keys);
    cluster_log_free(backlog->log);
    g_free(backlog);
}

void
status_backlog_add(StatusBacklog *backlog, JsonObject *message)
{
    JsonArray *log = q_json_array(message, "log");
    const char *key = q_json_string(message, "key", NULL);

    if (log != NULL) {
        cluster_log_merge(backlog->log, log);
    } else if (key != NULL) {
        g_hash_table_insert(backlog->keys, g_strdup(key), json_object_ref(message));
    }
}

GPtrArray *
status_backlog_messages(const StatusBacklog *backlog)
{
    GPtrArray *messages = g_ptr_array_new_with_free_func((GDestroyNotify)json_object_unref);
    g_autoptr(GPtrArray) chunks = cluster_log_chunks(backlog->log, CFS_LOG_BYTES_MAX);
    GHashTableIter iter;
    gpointer message;

    g_hash_table_iter_init(&iter, backlog->keys);
    while (g_hash_table_iter_next(&iter, NULL, &message)) {
        g_ptr_array_add(messages, json_object_ref(message));
    }
    for (guint i = 0; i < chunks->len; i++) {
        JsonObject *entries = json_object_new();

        json_object_set_array_member(entries, "log", json_array_ref(chunks->pdata[i]));
        g_ptr_array_add(messages, entries);
    }
    return messages;
}
