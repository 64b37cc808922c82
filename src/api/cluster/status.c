#include "api/cluster/config_priv.h"
#include <string.h>
#include "cfs/client/clocks.h"
#include "cfs/client/cluster_version.h"
#include "cfs/client/conditions.h"
#include "guest/config/import_hold.h"
#include "import/files.h"
#include "ops/cluster/tree.h"
#include "cluster/quorum_status.h"
#include "sys/version.h"

/* What @node runs, or ran before it went offline. Returns: false if it has published no version */
static bool
node_version(CfsClient *cfs, const char *node, char **version, char **commit)
{
    g_autofree char *text = cfs_status_get(cfs, node, Q_VERSION_STATUS_KEY, NULL);
    g_auto(GStrv) words = g_strsplit(text != NULL ? text : "", " ", -1);

    if (g_strv_length(words) < 2)
        return false;
    *version = g_strdup(words[0]);
    *commit = g_strdup(words[1]);
    return true;
}

/* ------------------------------------------------------------------ GET /cluster/status */

static JsonObject *
status_node(const char *name, JsonObject *member, const ApiCall *call, CfsClient *cfs)
{
    JsonObject *row = json_object_new();
    g_autofree char *id = g_strdup_printf("node/%s", name);
    const char *ip = member != NULL ? q_json_string(member, "ip", NULL) : NULL;
    bool local = strcmp(name, call->node) == 0;

    json_object_set_string_member(row, "type", "node");
    json_object_set_string_member(row, "id", id);
    json_object_set_string_member(row, "name", name);
    json_object_set_int_member(row, "nodeid", member != NULL ? q_json_int(member, "id", 0) : 0);
    q_json_set_optional(row, "ip", ip);
    json_object_set_int_member(row, "online",
                               local || (member != NULL && q_json_bool(member, "online", false)));
    json_object_set_int_member(row, "local", local);
    json_object_set_string_member(row, "level", "");
    g_autofree char *version = NULL, *commit = NULL;
    node_version(cfs, name, &version, &commit);
    q_json_set_optional(row, "quorate-version", version);
    q_json_set_optional(row, "quorate-commit", commit);
    JsonObject *clock = member != NULL ? q_json_object(member, "clock") : NULL;
    if (clock != NULL)
        json_object_set_int_member(row, "clock-offset-ms", q_json_int(clock, "offset_ms", 0));
    return row;
}

static void
add_cluster_version(JsonObject *row, CfsClient *cfs)
{
    g_autoptr(ClusterVersion) cluster = cluster_version_read(cfs, NULL);

    if (cluster != NULL) {
        g_autofree char *holders = cluster_version_holders(cluster, FORMAT_VERSION);

        json_object_set_int_member(row, "cluster-version", cluster->version);
        q_json_set_optional(row, "cluster-version-waits-for", holders);
    }
}

static JsonNode *
status_run(ApiCall *call, const void *args, GError **error)
{
    CfsClient *cfs = api_cfs(call, error);
    g_autoptr(JsonObject) members = cfs != NULL ? cfs_members_with_clocks(cfs, error) : NULL;

    if (members == NULL)
        return NULL;
    JsonObject *cluster = q_json_object(members, "cluster");
    JsonObject *list = q_json_object(members, "nodelist");
    JsonArray *rows = json_array_new();
    if (cluster == NULL || list == NULL) {
        JsonObject *row = status_node(call->node, NULL, call, cfs);
        add_cluster_version(row, cfs);
        json_array_add_object_element(rows, row);
        return q_json_node_array(rows);
    }
    JsonObject *first = json_object_new();
    json_object_set_string_member(first, "type", "cluster");
    json_object_set_string_member(first, "id", "cluster");
    json_object_set_string_member(first, "name", q_json_string(cluster, "name", ""));
    json_object_set_int_member(first, "nodes", json_object_get_size(list));
    json_object_set_int_member(first, "version", q_json_int(cluster, "version", 0));
    json_object_set_int_member(first, "quorate", q_json_int(cluster, "quorate", 0));
    add_cluster_version(first, cfs);
    json_array_add_object_element(rows, first);
    g_autoptr(GList) names = g_list_sort(json_object_get_members(list), (GCompareFunc)strcmp);
    for (GList *name = names; name != NULL; name = name->next)
        json_array_add_object_element(
            rows, status_node(name->data, q_json_object(list, name->data), call, cfs));
    return q_json_node_array(rows);
}

static const ApiColumn status_columns[] = {
    { "id", API_STRING, .doc = "\"cluster\" or \"node/NAME\"." },
    { "type", API_STRING, .doc = "\"cluster\" or \"node\"." },
    { "name", API_STRING, .doc = "Name of the cluster or node." },
    { "nodeid", API_INTEGER, .optional = true, .doc = "Corosync's id; 0 if there is no cluster." },
    { "ip", API_STRING, .optional = true, .doc = "Address of the node." },
    { "online", API_BOOLEAN, .optional = true, .doc = "The node is online." },
    { "local", API_BOOLEAN, .optional = true, .doc = "This is the node that responded." },
    { "level", API_STRING, .optional = true, .doc = "Always empty." },
    { "quorate-version", API_STRING, .optional = true, .doc = "Version of Quorate on the node." },
    { "quorate-commit", API_STRING, .optional = true, .doc = "Git commit of that version." },
    { "clock-offset-ms", API_INTEGER, .optional = true,
      .doc = "How far the node's clock is ahead of cluster time; negative if it is behind." },
    { "nodes", API_INTEGER, .optional = true, .doc = "How many nodes the cluster has." },
    { "version", API_INTEGER, .optional = true, .doc = "Version of corosync.conf." },
    { "quorate", API_BOOLEAN, .optional = true, .doc = "The cluster has quorum." },
    { "cluster-version", API_INTEGER, .optional = true,
      .doc = "The committed version of options and formats. A single node has it in its own row." },
    { "cluster-version-waits-for", API_STRING, .optional = true,
      .doc = "The older or offline nodes that keep the cluster version from rising." },
    { 0 },
};

const ApiMethod api_cluster_status = {
    .verb = API_GET,
    .path = "/cluster/status",
    .doc = "The cluster and its nodes.",
    .returns = API_ROWS,
    .columns = status_columns,
    .access = "perm(/, Sys.Audit)",
    .as_root = true,
    .run = status_run,
};

/* ------------------------------------------------------------------ pvecm status, nodes, expected
 */

static void
remark_conditions(CfsClient *cfs, const CorosyncConf *conf, GPtrArray *remarks)
{
    g_autoptr(GArray) nodes = corosync_conf_nodes(conf);

    for (guint i = 0; i < nodes->len; i++) {
        const char *node = g_array_index(nodes, CorosyncNode, i).name;
        g_autoptr(GPtrArray) conditions = cfs_conditions_read(cfs, node);

        for (guint k = 0; k < conditions->len; k++) {
            const NodeCondition *condition = conditions->pdata[k];

            if (condition->kind == NODE_CLOCK || condition->kind == NODE_LINK)
                g_ptr_array_add(remarks, g_strdup_printf("%s: %s", node, condition->text));
        }
    }
}

static void
remark_versions(CfsClient *cfs, QuorumStatus *status)
{
    g_autoptr(ClusterVersion) cluster = cluster_version_read(cfs, NULL);

    if (cluster == NULL)
        return;
    g_autofree char *holders = cluster_version_holders(cluster, FORMAT_VERSION);
    status->cluster_version = cluster->version;
    if (holders != NULL)
        g_ptr_array_add(status->remarks, g_strdup_printf("Cluster version %d waits for: %s",
                                                         FORMAT_VERSION, holders));
    g_ptr_array_extend_and_steal(status->remarks, cluster_version_refusals(cluster));
}

static JsonNode *
pvecm_status_run(ApiCall *call, const void *args, GError **error)
{
    CfsClient *cfs = api_cfs(call, error);
    g_autoptr(CorosyncConf) conf = cfs != NULL ? cluster_tree_conf(cfs, NULL, error) : NULL;
    g_autoptr(QuorumStatus) status = conf != NULL ? quorum_status_read(error) : NULL;

    if (status == NULL)
        return NULL;
    g_autofree char *why = NULL;
    if (!cfs_quorate(cfs, &why) && status->quorate)
        g_ptr_array_add(status->remarks,
                        g_strdup_printf("the cluster filesystem is read-only: %s", why));
    uint64_t running = status->config_version;
    if (running > 0 && running < (uint64_t)corosync_conf_version(conf))
        g_ptr_array_add(status->remarks,
                        g_strdup_printf("Corosync still runs with version %" G_GUINT64_FORMAT
                                        " of corosync.conf. If it does not reload the file within "
                                        "seconds, " COROSYNC_RESTART_ADVICE,
                                        running));
    bool decides = false;
    char *witness = cluster_witness_text(cfs, call->node, &decides);
    if (witness != NULL)
        g_ptr_array_add(status->remarks, witness);
    g_autofree char *import = guest_import_state(cfs, NULL);
    if (import != NULL && guest_import_state_holds(import))
        g_ptr_array_add(status->remarks, g_strdup("HA, onboot and jobs wait: " IMPORT_HOLD_TEXT));
    remark_versions(cfs, status);
    remark_conditions(cfs, conf, status->remarks);
    import_files_without_effect(cfs, status->remarks);
    g_autofree char *text = quorum_status_text(status, conf);
    JsonObject *answer = json_object_new();
    json_object_set_string_member(answer, "text", text);
    json_object_set_int_member(answer, "quorate", status->quorate || decides);
    return q_json_node_object(answer);
}

static const ApiColumn pvecm_status_columns[] = {
    { "text", API_STRING, .doc = "The status as text." },
    { "quorate", API_BOOLEAN, .doc = "Corosync has quorum." },
    { 0 },
};

const ApiMethod api_pvecm_status = {
    .name = "pvecm_status",
    .doc = "Cluster, quorum and membership according to Corosync. Exit status 0: quorate, 2: not "
           "quorate.",
    .returns = API_OBJECT,
    .columns = pvecm_status_columns,
    .access = "root",
    .run = pvecm_status_run,
};

static JsonNode *
pvecm_nodes_run(ApiCall *call, const void *args, GError **error)
{
    CfsClient *cfs = api_cfs(call, error);
    g_autoptr(CorosyncConf) conf = cfs != NULL ? cluster_tree_conf(cfs, NULL, error) : NULL;
    g_autoptr(QuorumStatus) status = conf != NULL ? quorum_status_read(error) : NULL;

    if (status == NULL)
        return NULL;
    for (guint i = 0; i < status->members->len; i++) {
        QuorumMember *member = &g_array_index(status->members, QuorumMember, i);
        g_autofree char *version = NULL, *commit = NULL;
        if (*member->name != '\0' && node_version(cfs, member->name, &version, &commit))
            member->version = g_strdup_printf("%s (%.8s)", version, commit);
        else
            member->version = g_strdup("unknown");
    }
    g_autofree char *text = quorum_nodes_text(status);
    return q_json_node_string(text);
}

const ApiMethod api_pvecm_nodes = {
    .name = "pvecm_nodes",
    .doc = "Current members of the cluster, with the version and commit that each runs.",
    .returns = API_STRING,
    .access = "root",
    .run = pvecm_nodes_run,
};

typedef struct {
    int64_t expected;
} ExpectedArgs;

static const ApiParam expected_params[] = {
    API_PARAM(ExpectedArgs, expected, API_INTEGER, API_MIN(1), .doc = "Expected votes."),
    { 0 },
};

static JsonNode *
expected_run(ApiCall *call, const void *data, GError **error)
{
    const ExpectedArgs *args = data;
    CfsClient *cfs = api_cfs(call, error);
    g_autoptr(CorosyncConf) conf = cfs != NULL ? cluster_tree_conf(cfs, NULL, error) : NULL;
    g_autofree char *why = NULL;

    /* Elsewhere this is how one node of two is made to go on. */
    if (conf != NULL && !cfs_quorate(cfs, &why)) {
        q_set_error(error, Q_ERROR_NO_QUORUM,
                    "cluster not ready - no quorum? (%s) Lowering the expected votes is refused, "
                    "because two partitions could then both continue. Bring the other nodes back; "
                    "if they are permanently lost, run 'pvecm recover --lost NODE,…'",
                    why);
        return NULL;
    }
    g_autoptr(QuorumStatus) status = conf != NULL ? quorum_status_read(error) : NULL;

    if (status == NULL)
        return NULL;
    if (args->expected < status->total_votes) {
        q_set_error(error, Q_ERROR_INVALID,
                    "Unable to set expected votes: %u votes are present, %" G_GINT64_FORMAT
                    " is less",
                    status->total_votes, args->expected);
        return NULL;
    }
    if (args->expected / 2 + 1 > status->total_votes) {
        q_set_error(error, Q_ERROR_INVALID,
                    "Unable to set expected votes: with %" G_GINT64_FORMAT
                    ", the %u votes present would have no quorum",
                    args->expected, status->total_votes);
        return NULL;
    }
    return quorum_expect((uint32_t)args->expected, error) ? q_json_node_null() : NULL;
}

const ApiMethod api_pvecm_expected = {
    .name = "pvecm_expected",
    .doc = "Set Corosync's expected votes until its membership changes. The cluster filesystem "
           "counts the votes in corosync.conf, which this does not change, and still needs a "
           "majority of them.",
    .params = expected_params,
    .access = "root",
    .run = expected_run,
};
