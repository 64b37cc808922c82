#include "ops/ha/node_down.h"
#include <string.h>
#include "ops/cluster/witness.h"
#include "ops/ha/files.h"

enum { CFS_WAIT_MS = 5000 };

char *
node_down_boot(CfsClient *cfs, const char *node)
{
    g_autoptr(JsonObject) answer = cfs_client_call(cfs, "records", NULL, CFS_WAIT_MS, NULL);
    JsonObject *boots = answer != NULL ? q_json_object(answer, "boots") : NULL;

    return boots != NULL ? g_strdup(q_json_string(boots, node, NULL)) : NULL;
}

bool
node_down_is_online(CfsClient *cfs, const char *node)
{
    g_autoptr(GHashTable) online = NULL;
    g_autoptr(GPtrArray) nodes = ha_cluster_nodes(cfs, &online, NULL);

    return nodes != NULL && g_hash_table_contains(online, node);
}

static bool
runs_nothing(CfsClient *cfs, const char *node, const char *effect, GError **error)
{
    g_autoptr(JsonObject) answer = cfs_client_call(cfs, "records", NULL, CFS_WAIT_MS, error);
    JsonArray *rows = answer != NULL ? q_json_array(answer, "records") : NULL;
    g_autoptr(GString) guests = g_string_new(NULL);

    if (answer == NULL) {
        return false;
    }
    for (guint i = 0; rows != NULL && i < json_array_get_length(rows); i++) {
        JsonObject *row = json_array_get_object_element(rows, i);
        if (strcmp(q_json_string(row, "node", ""), node) == 0 && !q_json_bool(row, "dead", false)) {
            g_string_append_printf(guests, " %d", (int)q_json_int(row, "vmid", 0));
        }
    }
    return guests->len == 0
           || q_set_error(error, Q_ERROR_BUSY,
                          "the test %s '%s', where these guests run:%s; move them "
                          "away first: ha-manager crm-command node-maintenance enable %s",
                          effect, node, guests->str, node);
}

static bool
quorum_stays(Ops *ops, CfsClient *cfs, const char *node, GError **error)
{
    g_autoptr(JsonObject) answer = cfs_client_call(cfs, "quorum", NULL, CFS_WAIT_MS, error);
    JsonArray *voters = answer != NULL ? q_json_array(answer, "voters") : NULL;
    int64_t all = 0;
    int64_t left = 0;

    if (answer == NULL) {
        return false;
    }
    for (guint i = 0; voters != NULL && i < json_array_get_length(voters); i++) {
        JsonObject *voter = json_array_get_object_element(voters, i);
        int64_t weight = q_json_int(voter, "weight", 0);
        bool stays = q_json_bool(voter, "installed", false)
                     && strcmp(q_json_string(voter, "node", ""), node) != 0;
        all += weight;
        left += stays ? weight : 0;
    }
    bool alone = voters == NULL || json_array_get_length(voters) <= 1;
    return alone || 2 * left > all || (2 * left == all && cluster_witness_answers(cfs, ops->node))
           || q_set_error(error, Q_ERROR_NO_QUORUM,
                          "without '%s' the cluster would have no quorum; run the test when all "
                          "other nodes are online, or the witness of a two-node cluster is",
                          node);
}

bool
node_down_check(Ops *ops, const char *node, const char *effect, GError **error)
{
    CfsClient *cfs = ops_cfs(ops, error);

    return cfs != NULL && quorum_stays(ops, cfs, node, error)
           && runs_nothing(cfs, node, effect, error);
}
