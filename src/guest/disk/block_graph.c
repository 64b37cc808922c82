#include "guest/disk/block_graph.h"
#include <string.h>

JsonObject *
block_graph_query(Qmp *qmp, GError **error)
{
    g_autoptr(JsonNode) graph =
        qmp_command(qmp, "x-debug-query-block-graph", NULL, QMP_COMMAND_MS, error);

    return graph != NULL ? json_node_dup_object(graph) : NULL;
}

static const char *
node_name(JsonArray *nodes, int64_t id)
{
    for (guint i = 0; i < json_array_get_length(nodes); i++) {
        JsonObject *node = json_array_get_object_element(nodes, i);

        if (q_json_int(node, "id", -1) == id) {
            return q_json_string(node, "name", "");
        }
    }
    return "";
}

const char *
block_graph_child(JsonObject *graph, const char *parent, const char *role)
{
    JsonArray *nodes = q_json_array(graph, "nodes"), *edges = q_json_array(graph, "edges");

    for (guint i = 0; i < json_array_get_length(edges); i++) {
        JsonObject *edge = json_array_get_object_element(edges, i);

        if (strcmp(q_json_string(edge, "name", ""), role) == 0
            && strcmp(node_name(nodes, q_json_int(edge, "parent", -1)), parent) == 0) {
            return node_name(nodes, q_json_int(edge, "child", -1));
        }
    }
    return "";
}
