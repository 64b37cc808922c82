#include "ops/site/nodes.h"
#include <string.h>
#include "base/sorted.h"
#include "cfs/client/queries.h"

static void
node_free(RecoveryNode *node)
{
    g_free(node->name);
    g_hash_table_unref(node->space);
    g_hash_table_unref(node->bridges);
    g_free(node);
}

/* @key: (nullable): of a parameter */
static JsonNode *
get(Ops *ops, const char *node, const char *what, const char *key, const char *value,
    GError **error)
{
    g_autofree char *path = g_strdup_printf("/nodes/%s/%s", node, what);
    g_autoptr(JsonObject) parameters =
        key != NULL ? q_json_with_string(key, value) : json_object_new();

    return ops->host->call_node(ops->data, node, "GET", path, parameters, error);
}

static void
add_storage(RecoveryNode *node, JsonObject *row, GHashTable *space)
{
    const char *id = q_json_string(row, "storage", "");
    g_autofree char *key =
        g_strconcat(q_json_bool(row, "shared", false) ? "" : node->name, "/", id, NULL);
    int64_t bytes = q_json_int(row, "total", 0) > 0 ? q_json_int(row, "avail", 0) : G_MAXINT64;

    if (!g_hash_table_contains(space, key)) {
        g_hash_table_insert(space, g_strdup(key), g_memdup2(&bytes, sizeof bytes));
    }
    g_hash_table_insert(node->space, g_strdup(id), g_hash_table_lookup(space, key));
}

static RecoveryNode *
read_node(Ops *ops, const char *name, GHashTable *space, GError **error)
{
    g_autoptr(JsonNode) status = get(ops, name, "status", NULL, NULL, error);
    g_autoptr(JsonNode) storages =
        status != NULL ? get(ops, name, "storage", "content", "images", error) : NULL;
    g_autoptr(JsonNode) bridges =
        storages != NULL ? get(ops, name, "network", "type", "any_bridge", error) : NULL;

    if (bridges == NULL) {
        return NULL;
    }
    JsonObject *memory = q_json_object(json_node_get_object(status), "memory");
    RecoveryNode node = { g_strdup(name), memory != NULL ? q_json_int(memory, "available", 0) : 0,
                          g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL),
                          g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL) };
    for (guint i = 0; i < json_array_get_length(q_json_rows(storages)); i++) {
        JsonObject *row = json_array_get_object_element(q_json_rows(storages), i);

        if (q_json_bool(row, "active", false)) {
            add_storage(&node, row, space);
        }
    }
    for (guint i = 0; i < json_array_get_length(q_json_rows(bridges)); i++) {
        JsonObject *row = json_array_get_object_element(q_json_rows(bridges), i);

        if (q_json_bool(row, "active", false)) {
            g_hash_table_add(node.bridges, g_strdup(q_json_string(row, "iface", "")));
        }
    }
    return g_memdup2(&node, sizeof node);
}

GPtrArray *
site_nodes_read(Ops *ops, bool with_others, GHashTable *space, GError **error)
{
    g_autoptr(GHashTable) online = cfs_online_nodes(ops->cfs);
    g_autoptr(GPtrArray) names = q_sorted_keys(online);
    RecoveryNode *own = read_node(ops, ops->node, space, error);

    if (own == NULL) {
        return NULL;
    }
    GPtrArray *nodes = g_ptr_array_new_with_free_func((GDestroyNotify)node_free);
    g_ptr_array_add(nodes, own);
    for (guint i = 0; with_others && i < names->len; i++) {
        g_autoptr(GError) cause = NULL;
        const char *name = names->pdata[i];
        RecoveryNode *node =
            strcmp(name, ops->node) != 0 ? read_node(ops, name, space, &cause) : NULL;

        if (node != NULL) {
            g_ptr_array_add(nodes, node);
        } else if (cause != NULL) {
            ops_warn(ops, "node '%s' gets no VM: %s", name, cause->message);
        }
    }
    return nodes;
}
