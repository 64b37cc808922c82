#include "api/compat.h"
#include <string.h>
#include "cfs/client/datacenter.h"

typedef enum {
    AS_STRING,
    OMIT,
    OMIT_IF_UNSET, /* "" or 0 */
} Adjustment;

typedef struct {
    const char *path; /* of a GET method; '*' matches any text */
    const char *field;
    Adjustment adjustment;
} Difference;

/* clang-format off */
static const Difference differences[] = {
    { "*/firewall/*/{pos}",               "pos",                    AS_STRING },
    { "*/firewall/*/{pos}",               "line",                   OMIT },
    { "*/firewall/rules",                 "line",                   OMIT },
    { "/cluster/firewall/groups/{group}", "line",                   OMIT },
    { "/cluster/mapping/*",               "description",            OMIT_IF_UNSET },
    { "/cluster/mapping/pci*",            "mdev",                   OMIT_IF_UNSET },
    { "/cluster/mapping/pci*",            "live-migration-capable", OMIT_IF_UNSET },
    { "/access/domains",                  "comment",                OMIT_IF_UNSET },
};
/* clang-format on */

int
api_compat_level(ApiCall *call)
{
    g_autofree char *value = datacenter_get(api_cfs(call, NULL), "pve-compat");

    return datacenter_level("pve-compat", value);
}

bool
api_compat_is_on(ApiCall *call)
{
    return api_compat_level(call) >= 1;
}

bool
api_is_http(const ApiCall *call)
{
    return call->caller == API_CALLER_CLIENT || call->caller == API_CALLER_CONSOLE;
}

bool
api_compat_keeps_replaced(ApiCall *call)
{
    return (call->caller == API_CALLER_CLIENT || call->caller == API_CALLER_PVESH)
           && api_compat_level(call) >= 2;
}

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
           || api_compat_level(call) < 2 || cfs_quorate(api_cfs(call, NULL), NULL)
           || q_set_error(error, Q_ERROR_NO_QUORUM,
                          "node '%s' has no quorum, so its list may lack objects; ask another node",
                          call->node);
}

static bool
applies(const Difference *difference, const ApiMethod *method)
{
    return method->verb == API_GET && method->path != NULL
           && g_pattern_match_simple(difference->path, method->path);
}

bool
api_compat_affects(const ApiMethod *method)
{
    for (size_t i = 0; i < G_N_ELEMENTS(differences); i++) {
        if (applies(&differences[i], method)) {
            return true;
        }
    }
    return false;
}

static void
adjust_row(const Difference *difference, JsonNode *node)
{
    JsonObject *row = JSON_NODE_HOLDS_OBJECT(node) ? json_node_get_object(node) : NULL;
    JsonNode *member = row != NULL ? json_object_get_member(row, difference->field) : NULL;

    if (member == NULL) {
        return;
    }
    g_autofree char *json = q_json_text(member, Q_JSON_COMPACT);
    if (difference->adjustment == AS_STRING) {
        json_object_set_string_member(row, difference->field, json);
    } else if (difference->adjustment == OMIT || q_is_word_of("\"\" 0", json)) {
        json_object_remove_member(row, difference->field);
    }
}

void
api_compat_adjust(const ApiMethod *method, JsonNode *answer)
{
    JsonArray *rows = JSON_NODE_HOLDS_ARRAY(answer) ? json_node_get_array(answer) : NULL;

    for (size_t i = 0; i < G_N_ELEMENTS(differences); i++) {
        if (!applies(&differences[i], method)) {
            continue;
        }
        adjust_row(&differences[i], answer);
        for (guint n = 0; rows != NULL && n < json_array_get_length(rows); n++) {
            adjust_row(&differences[i], json_array_get_element(rows, n));
        }
    }
}

void
api_compat_adjust_error(ApiCall *call, GError *error)
{
    static const char elsewhere[] = ".conf' does not exist: VM "; /* of guest_file_read() */

    if (q_error_has_reason(error, Q_REASON_VM_ELSEWHERE) && api_compat_is_on(call)) {
        GString *message = g_string_new(error->message);

        g_string_replace(message, elsewhere, ".conf' is not on this node: VM ", 1);
        g_free(error->message);
        error->message = g_string_free(message, FALSE);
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
    if (is_not_found(*error) && !call->is_cli && !call->is_task && api_compat_is_on(call)
        && !cfs_quorate(api_cfs(call, NULL), NULL)) {
        g_clear_error(error);
        q_set_error(error, Q_ERROR_NO_QUORUM,
                    "node '%s' has no quorum, so it cannot tell whether the object exists",
                    call->node);
    }
}
