#include "api/compat.h"

/* clang-format off */
static const struct {
    const char *path; /* of a GET method; '*' matches any text */
    const char *field;
    bool is_string; /* else it is left out if it is "" or 0 */
} differences[] = {
    { "*/firewall/*/{pos}",    "pos", .is_string = true },
    { "/cluster/mapping/*",    "description" },
    { "/cluster/mapping/pci*", "mdev" },
    { "/cluster/mapping/pci*", "live-migration-capable" },
    { "/access/domains",       "comment" },
};
/* clang-format on */

/* Every list outside /nodes counts, except those that a login and the diagnosis of an outage need.
 * Of a node's lists, only those that come from /etc/pve count. */
static bool
lists_objects(const ApiMethod *method)
{
    if (method->verb != API_GET || method->path == NULL) {
        return false;
    }
    if (method->returns != API_ROWS && method->returns != API_LIST) {
        /* These objects list their members. */
        return q_is_word_of("/pools/{poolid} /access/groups/{groupid}", method->path);
    }
    if (g_str_has_prefix(method->path, "/nodes")) {
        return q_matches("/nodes/[^/]+/(qemu|storage|replication|sdn/.+|qemu/[^/]+/snapshot"
                         "|(qemu/[^/]+/)?firewall/(rules|aliases|refs|ipset.*))",
                         method->path);
    }
    return !q_matches("/(access(/domains)?|cluster(/(status|links|log|tasks|history|firewall/status"
                      "|config/nodes|ha/(status.*|history|timeline)))?)?",
                      method->path);
}

bool
api_compat_check_list(ApiCall *call, GError **error)
{
    return call->caller != API_CALLER_CLIENT || !lists_objects(call->method)
           || cfs_quorate(api_cfs(call, NULL), NULL)
           || q_set_error(error, Q_ERROR_NO_QUORUM,
                          "node '%s' has no quorum, so its list may lack objects; ask another node",
                          call->node);
}

static void
adjust_row(JsonNode *node, const char *field, bool is_string)
{
    JsonObject *row = JSON_NODE_HOLDS_OBJECT(node) ? json_node_get_object(node) : NULL;
    JsonNode *member = row != NULL ? json_object_get_member(row, field) : NULL;

    if (member == NULL) {
        return;
    }
    g_autofree char *json = q_json_text(member, Q_JSON_COMPACT);
    if (is_string) {
        json_object_set_string_member(row, field, json);
    } else if (q_is_word_of("\"\" 0", json)) {
        json_object_remove_member(row, field);
    }
}

void
api_compat_adjust(const ApiMethod *method, JsonNode *answer)
{
    JsonArray *rows = JSON_NODE_HOLDS_ARRAY(answer) ? json_node_get_array(answer) : NULL;

    for (size_t i = 0; i < G_N_ELEMENTS(differences); i++) {
        if (method->verb != API_GET || method->path == nullptr
            || !g_pattern_match_simple(differences[i].path, method->path)) {
            continue;
        }
        adjust_row(answer, differences[i].field, differences[i].is_string);
        for (guint n = 0; rows != NULL && n < json_array_get_length(rows); n++) {
            adjust_row(json_array_get_element(rows, n), differences[i].field,
                       differences[i].is_string);
        }
    }
}

static bool
is_not_found(const GError *error)
{
    return g_error_matches(error, Q_ERROR, Q_ERROR_NOT_FOUND)
           || q_error_has_reason(error, Q_REASON_MISSING_OBJECT);
}

void
api_compat_check_not_found(ApiCall *call, GError **error)
{
    if (!is_not_found(*error) || call->is_cli || call->is_task) {
        return;
    }
    CfsClient *cfs = api_cfs(call, NULL);
    if (cfs == NULL || !cfs_quorate(cfs, NULL)) {
        g_clear_error(error);
        q_set_error(error, Q_ERROR_NO_QUORUM,
                    "node '%s' has no quorum, so it cannot tell whether the object exists",
                    call->node);
    }
}
