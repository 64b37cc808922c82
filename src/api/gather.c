#include "api/gather.h"
#include "api/ha/ha_priv.h"

static void
ask(ApiCall *call, const char *node, const char *below, JsonObject *arguments, GPtrArray *rows)
{
    g_autofree char *path = g_strdup_printf("/nodes/%s/%s", node, below);
    g_autoptr(GError) error = NULL;
    g_autoptr(JsonNode) answer = api_on_node(call, node, API_GET, path, arguments, &error);

    if (answer == NULL) {
        api_warn(call, "the record of %s cannot be read: %s", node, error->message);
        return;
    }
    JsonArray *list = json_node_get_array(answer);
    for (guint i = 0; i < json_array_get_length(list); i++) {
        g_ptr_array_add(rows, json_array_dup_element(list, i));
    }
}

GPtrArray *
api_gather(ApiCall *call, const char *below, JsonObject *arguments, GError **error)
{
    CfsClient *cfs = api_cfs(call, error);
    g_autoptr(GHashTable) online = NULL;
    g_autoptr(GPtrArray) nodes = cfs != NULL ? ha_cluster_nodes(cfs, &online, error) : NULL;

    if (nodes == NULL) {
        return NULL;
    }
    GPtrArray *rows = g_ptr_array_new_with_free_func((GDestroyNotify)json_node_unref);
    for (guint i = 0; i < nodes->len; i++) {
        if (g_hash_table_contains(online, nodes->pdata[i])) {
            ask(call, nodes->pdata[i], below, arguments, rows);
        } else {
            api_warn(call, "the record of %s cannot be read: it is offline",
                     (char *)nodes->pdata[i]);
        }
    }
    return rows;
}
