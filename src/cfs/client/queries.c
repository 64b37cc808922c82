#include "cfs/client/queries.h"

char *
cfs_read_or_empty(CfsClient *client, const char *path, uint64_t *version, GError **error)
{
    g_autoptr(GError) cause = NULL;
    char *text = cfs_read(client, path, version, NULL, &cause);

    if (g_error_matches(cause, Q_ERROR, Q_ERROR_NOT_FOUND)) {
        if (version != NULL) {
            *version = CFS_ABSENT;
        }
        return g_strdup("");
    }
    if (text == NULL) {
        g_propagate_error(error, g_steal_pointer(&cause));
    }
    return text;
}

GHashTable *
cfs_online_nodes(CfsClient *client)
{
    GHashTable *online = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    g_autoptr(JsonObject) members = cfs_client_call(client, "members", NULL, CFS_TIMEOUT_MS, NULL);
    JsonObject *list = members != NULL ? q_json_object(members, "nodelist") : NULL;
    g_autoptr(GList) names = list != NULL ? json_object_get_members(list) : NULL;

    for (GList *item = names; item != NULL; item = item->next) {
        JsonObject *row = q_json_object(list, item->data);

        if (row != NULL && q_json_bool(row, "online", false)) {
            g_hash_table_add(online, g_strdup(item->data));
        }
    }
    return online;
}

char *
cfs_node_address(CfsClient *client, const char *node)
{
    g_autoptr(JsonObject) members = cfs_client_call(client, "members", NULL, CFS_TIMEOUT_MS, NULL);
    JsonObject *list = members != NULL ? q_json_object(members, "nodelist") : NULL;
    JsonObject *member = list != NULL ? q_json_object(list, node) : NULL;

    return member != NULL ? g_strdup(q_json_string(member, "ip", NULL)) : NULL;
}

bool
cfs_node_is_removed(CfsClient *client, const char *node)
{
    g_autoptr(JsonObject) members = cfs_client_call(client, "members", NULL, CFS_TIMEOUT_MS, NULL);
    JsonObject *list = members != NULL ? q_json_object(members, "nodelist") : NULL;

    return list != NULL && !json_object_has_member(list, node);
}

void
cfs_try_mkdir(CfsClient *client, const char *path)
{
    CfsTxn *txn = cfs_txn_new();

    cfs_txn_mkdir(txn, path);
    Q_BEST_EFFORT(cfs_txn_commit(client, txn, NULL, NULL));
}

const CfsRun *
cfs_runs_find(GPtrArray *runs, uint32_t vmid)
{
    for (guint i = 0; i < runs->len; i++) {
        if (((CfsRun *)runs->pdata[i])->vmid == vmid) {
            return runs->pdata[i];
        }
    }
    return NULL;
}
