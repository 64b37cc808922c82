#include "ha/readiness.h"
#include "base/sorted.h"
#include "cfs/client/client.h"

enum { WAIT_MS = 2000 };

/* @responses: keeps the text alive */
static HaReport
read_report(CfsClient *cfs, const char *node, const char *key, GPtrArray *responses)
{
    JsonObject *arguments = q_json_with_string("node", node);

    json_object_set_string_member(arguments, "key", key);
    JsonObject *response = cfs_client_call(cfs, "status.get", arguments, WAIT_MS, NULL);
    if (response == NULL) {
        return (HaReport){ .age_ms = -1 };
    }
    g_ptr_array_add(responses, response);
    return (HaReport){ q_json_string(response, "text", NULL), q_json_int(response, "age_ms", -1) };
}

static HaReadiness
read_node(CfsClient *cfs, const char *node)
{
    g_autoptr(GPtrArray) responses =
        g_ptr_array_new_with_free_func((GDestroyNotify)json_object_unref);
    HaReports reports = {
        .cfsd = read_report(cfs, node, HA_READY_CFSD_KEY, responses),
        .crm = read_report(cfs, node, HA_READY_CRM_KEY, responses),
        .lrm = read_report(cfs, node, HA_READY_LRM_KEY, responses),
        .statistics = read_report(cfs, node, "node-capacity", responses),
    };

    return ha_readiness_judge(&reports);
}

/* Quorum is counted from the committed voters, which corosync.conf may be ahead of (S2, S6). */
static void
apply_votes(HaNode *node, JsonArray *voters)
{
    JsonObject *voter = NULL;

    for (guint i = 0; i < json_array_get_length(voters); i++) {
        JsonObject *row = json_array_get_object_element(voters, i);
        if (g_str_equal(q_json_string(row, "node", ""), node->name)) {
            voter = row;
        }
    }
    node->weight = voter != NULL ? (int)q_json_int(voter, "weight", 0) : 0;
    if (node->online && node->readiness.vote_fault == NULL
        && (voter == NULL || !q_json_bool(voter, "installed", false))) {
        node->readiness.vote_fault = g_strdup("its database has no vote yet");
    }
}

void
ha_readiness_read(HaWorld *world)
{
    g_autoptr(CfsClient) cfs = cfs_client_connect("ha-insight", NULL);
    g_autoptr(JsonObject) quorum =
        cfs != NULL ? cfs_client_call(cfs, "quorum", NULL, WAIT_MS, NULL) : NULL;
    JsonArray *voters = quorum != NULL && q_json_bool(quorum, "quorate", false)
                            ? q_json_array(quorum, "voters")
                            : NULL;
    g_autofree HaNode **nodes = q_sorted_values(world->nodes);

    for (guint i = 0; nodes[i] != NULL; i++) {
        if (nodes[i]->online) {
            nodes[i]->readiness = quorum != NULL ? read_node(cfs, nodes[i]->name)
                                                 : ha_readiness_judge(&(HaReports){ 0 });
        }
        if (voters != NULL && json_array_get_length(voters) > 1) {
            apply_votes(nodes[i], voters);
        }
    }
}
