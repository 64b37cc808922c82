#include "guest/qemu/qmp_fdsets.h"
#include <string.h>
#include "base/property_string.h"
#include "guest/confine/passing.h"

/* Before version 9.1, a paused QEMU lists a removed fdset until the VM runs again. */
constexpr int REMOVALS_MAX = 64;

void
qmp_fdsets_remove(Qmp *qmp, QmpLimit limit, int64_t id)
{
    g_autoptr(JsonNode) removed =
        qmp_exchange(qmp, "remove-fd", q_json_with_int("fdset-id", id), -1, limit, nullptr);
}

static JsonObject *
row_at(JsonArray *rows, guint index)
{
    JsonNode *row = rows != nullptr && index < json_array_get_length(rows)
                        ? json_array_get_element(rows, index)
                        : nullptr;

    return row != nullptr && JSON_NODE_HOLDS_OBJECT(row) ? json_node_get_object(row) : nullptr;
}

/* Returns: (transfer full): the ID of each fdset, as a string -> its label */
static GHashTable *
query_labels(Qmp *qmp, QmpLimit limit, GError **error)
{
    g_autoptr(JsonNode) response = qmp_exchange(qmp, "query-fdsets", nullptr, -1, limit, error);
    JsonObject *set;

    if (response == nullptr) {
        return nullptr;
    }
    GHashTable *labels = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    for (guint i = 0; (set = row_at(q_json_rows(response), i)) != nullptr; i++) {
        JsonObject *first = row_at(q_json_array(set, "fds"), 0);

        if (first != nullptr) {
            g_hash_table_insert(
                labels, g_strdup_printf("%" G_GINT64_FORMAT, q_json_int(set, "fdset-id", -1)),
                g_strdup(q_json_string(first, "opaque", "")));
        }
    }
    return labels;
}

static bool
has_node(JsonArray *nodes, const char *name)
{
    JsonObject *node;

    for (guint i = 0; (node = row_at(nodes, i)) != nullptr; i++) {
        if (strcmp(q_json_string(node, "name", ""), name) == 0) {
            return true;
        }
    }
    return false;
}

static int
compare_descending(gconstpointer a, gconstpointer b)
{
    int64_t x = g_ascii_strtoll(a, nullptr, 10), y = g_ascii_strtoll(b, nullptr, 10);

    return (x < y) - (x > y);
}

/* QEMU refuses to delete one that is still in use. */
static void
remove_unused_bases(Qmp *qmp, QmpLimit limit, JsonArray *nodes)
{
    JsonObject *node;

    for (guint i = 0; (node = row_at(nodes, i)) != nullptr; i++) {
        const char *name = q_json_string(node, "name", "");

        if (q_matches(PASSING_BASE "[0-9a-f]{16}", name)) {
            g_autoptr(JsonNode) removed = qmp_exchange(
                qmp, "blockdev-del", q_json_with_string("node-name", name), -1, limit, nullptr);
        }
    }
}

/* An fdset stays as long as its node, which may reopen the file. Afterwards it would keep a device
 * busy, or the space of a deleted file. This query of the graph waits for no storage. */
void
qmp_fdsets_remove_unused(Qmp *qmp, QmpLimit limit)
{
    g_autoptr(JsonNode) graph =
        qmp_exchange(qmp, "x-debug-query-block-graph", nullptr, -1, limit, nullptr);
    JsonArray *nodes = graph != nullptr && JSON_NODE_HOLDS_OBJECT(graph)
                           ? q_json_array(json_node_get_object(graph), "nodes")
                           : nullptr;
    g_autoptr(GHashTable) labels = nodes != nullptr ? query_labels(qmp, limit, nullptr) : nullptr;
    g_autoptr(GList) ids = labels != nullptr
                               ? g_list_sort(g_hash_table_get_keys(labels), compare_descending)
                               : nullptr;
    int removals = 0;

    remove_unused_bases(qmp, limit, nodes);
    for (GList *id = ids; id != nullptr && removals < REMOVALS_MAX; id = id->next) {
        g_autofree char *node = passing_label_node(g_hash_table_lookup(labels, id->data));

        if (node != nullptr && !has_node(nodes, node)) {
            qmp_fdsets_remove(qmp, limit, g_ascii_strtoll(id->data, nullptr, 10));
            removals++;
        }
    }
}

/* ------------------------------------------------------------------ responses */

static void
restore_paths(JsonNode *node, GHashTable *labels)
{
    if (JSON_NODE_HOLDS_VALUE(node) && json_node_get_value_type(node) == G_TYPE_STRING) {
        g_autofree char *text = passing_restore_paths(json_node_get_string(node), labels);

        json_node_set_string(node, text);
        return;
    }
    g_autoptr(GList) children =
        JSON_NODE_HOLDS_OBJECT(node)  ? json_object_get_values(json_node_get_object(node))
        : JSON_NODE_HOLDS_ARRAY(node) ? json_array_get_elements(json_node_get_array(node))
                                      : nullptr;
    for (GList *child = children; child != nullptr; child = child->next) {
        restore_paths(child->data, labels);
    }
}

bool
qmp_fdsets_restore_response(Qmp *qmp, QmpLimit limit, JsonNode *response, GError **error)
{
    g_autoptr(GHashTable) labels = query_labels(qmp, limit, error);

    if (labels != nullptr) {
        restore_paths(response, labels);
    }
    return labels != nullptr;
}

void
qmp_fdsets_restore_message(Qmp *qmp, QmpLimit limit, GError *failure)
{
    g_autoptr(GHashTable) labels = strstr(q_error_quote(failure), PASSING_FDSET) != nullptr
                                       ? query_labels(qmp, limit, nullptr)
                                       : nullptr;

    if (labels != nullptr) {
        char *message = passing_restore_paths(failure->message, labels);

        g_free(failure->message);
        failure->message = message;
    }
}
