#include "api/cluster/config_priv.h"
#include "cfs/client/queries.h"
#include "ops/cluster/missed_conf.h"
#include "ops/cluster/tree.h"
#include "cluster/host_address.h"
#include "cluster/link_report.h"
#include "sys/clock.h"

/* ------------------------------------------------------------------ GET /cluster/links */

/* @state: (nullable): what @node has told */
static JsonObject *
link_row(const GArray *nodes, const CorosyncNode *node, int link, JsonObject *state)
{
    JsonObject *row = json_object_new();
    JsonArray *peers[] = { [LINK_UNKNOWN] = json_array_new(),
                           [LINK_UP] = json_array_new(),
                           [LINK_DOWN] = json_array_new() };

    for (guint i = 0; i < nodes->len; i++) {
        const CorosyncNode *peer = &g_array_index(nodes, CorosyncNode, i);
        if (peer != node) {
            json_array_add_string_element(peers[link_report_link(state, peer->id, link)],
                                          peer->name);
        }
    }
    json_object_set_string_member(row, "node", node->name);
    json_object_set_int_member(row, "link", link);
    json_object_set_string_member(row, "address", node->addr[link]);
    json_object_set_array_member(row, "up", peers[LINK_UP]);
    json_object_set_array_member(row, "down", peers[LINK_DOWN]);
    json_object_set_array_member(row, "unknown", peers[LINK_UNKNOWN]);
    json_object_set_int_member(row, "flapping", link_report_flaps(state, link));
    return row;
}

/* What one has told before it went is not how things are. */
static JsonObject *
told_by(CfsClient *cfs, JsonObject *list, const char *node)
{
    JsonObject *member = q_json_object(list, node);
    g_autofree char *text = member != NULL && q_json_bool(member, "online", false)
                                ? cfs_status_get(cfs, node, LINK_REPORT_KEY, NULL)
                                : NULL;

    return link_report_parse(text, q_clock_wall_s());
}

static JsonNode *
links_run(ApiCall *call, const void *args, GError **error)
{
    CfsClient *cfs = api_cfs(call, error);
    g_autoptr(JsonObject) members =
        cfs != NULL ? cfs_client_call(cfs, "members", NULL, CFS_TIMEOUT_MS, error) : NULL;

    if (members == NULL) {
        return NULL;
    }
    JsonObject *list = q_json_object(members, "nodelist");
    if (list == NULL || q_json_object(members, "cluster") == NULL) {
        return q_json_node_array(json_array_new()); /* it stands alone */
    }
    g_autoptr(CorosyncConf) conf = cluster_tree_conf(cfs, NULL, error);
    if (conf == NULL) {
        return NULL;
    }
    g_autoptr(GArray) nodes = corosync_conf_nodes(conf);
    JsonArray *rows = json_array_new();
    for (guint i = 0; i < nodes->len; i++) {
        const CorosyncNode *node = &g_array_index(nodes, CorosyncNode, i);
        g_autoptr(JsonObject) state = told_by(cfs, list, node->name);
        for (int link = 0; link < COROSYNC_LINKS; link++) {
            if (node->addr[link] != NULL) {
                json_array_add_object_element(rows, link_row(nodes, node, link, state));
            }
        }
    }
    return q_json_node_array(rows);
}

static const ApiColumn links_columns[] = {
    { "node", API_STRING, .doc = "Node that reports." },
    { "link", API_INTEGER, .doc = "Link number." },
    { "address", API_STRING, .doc = "Address of the node on this link." },
    { "up", API_STRINGS, .doc = "Nodes that are reachable over this link." },
    { "down", API_STRINGS,
      .doc = "Nodes that are unreachable over this link, including offline ones." },
    { "unknown", API_STRINGS,
      .doc =
          "Nodes without a report: this node is offline, or its quorate-schedd is not running." },
    { "flapping", API_BOOLEAN, .doc = "The link is flapping." },
    { 0 },
};

const ApiMethod api_cluster_links = {
    .verb = API_GET,
    .path = "/cluster/links",
    .doc = "State of the Corosync links of each node, updated every ten seconds.",
    .returns = API_ROWS,
    .columns = links_columns,
    .access = "perm(/, Sys.Audit)",
    .as_root = true,
    .run = links_run,
};

/* ------------------------------------------------------------------ pvecm addlink */

typedef struct {
    char *node;
} NodeArgs;

static JsonNode *
addresses_run(ApiCall *call, const void *args, GError **error)
{
    g_auto(GStrv) addresses = host_addresses();
    JsonArray *list = json_array_new();

    for (int i = 0; addresses[i] != NULL; i++) {
        json_array_add_string_element(list, addresses[i]);
    }
    return q_json_node_array(list);
}

const ApiMethod api_nodes_addresses = {
    .verb = API_GET,
    .path = "/nodes/{node}/addresses",
    .doc = "The IP addresses that the node's interfaces have now, except loopback and link-local.",
    .params = (const ApiParam[]){ API_PARAM(NodeArgs, node, API_NODE, .doc = "Node name."), { 0 } },
    .returns = API_STRINGS,
    .access = "perm(/nodes/{node}, Sys.Audit)",
    .on_node = "node",
    .as_root = true,
    .run = addresses_run,
};

static JsonNode *
corosync_conf_run(ApiCall *call, const void *args, GError **error)
{
    CfsClient *cfs = api_cfs(call, error);
    g_autofree char *text = cfs != NULL ? missed_conf_newest(cfs, error) : NULL;

    return text != NULL ? q_json_node_string(text) : NULL;
}

const ApiMethod api_nodes_corosync_conf = {
    .verb = API_GET,
    .path = "/nodes/{node}/corosync-conf",
    .doc = "The cluster's corosync.conf as this node has it; empty outside a cluster.",
    .params = (const ApiParam[]){ API_PARAM(NodeArgs, node, API_NODE, .doc = "Node name."), { 0 } },
    .returns = API_STRING,
    .access = "root",
    .on_node = "node",
    .as_root = true,
    .run = corosync_conf_run,
};

typedef struct {
    char *node, *proof, *sealed;
} SealedConfArgs;

static const ApiParam sealed_conf_params[] = {
    API_PARAM(SealedConfArgs, node, API_STRING, .max_length = 63, .doc = "Name of the member."),
    API_PARAM(SealedConfArgs, proof, API_STRING, .max_length = 64,
              .doc = "An HMAC with the member's private key."),
    { 0 },
};

static JsonNode *
sealed_conf_run(ApiCall *call, const void *data, GError **error)
{
    const SealedConfArgs *args = data;
    CfsClient *cfs = api_cfs(call, error);
    g_autofree char *sealed =
        cfs != NULL ? missed_conf_seal(cfs, args->node, args->proof, error) : NULL;

    return sealed != NULL ? q_json_node_string(sealed) : NULL;
}

const ApiMethod api_cluster_config_sealed_conf = {
    .verb = API_GET,
    .path = "/cluster/config/sealed-conf",
    .doc = "corosync.conf, encrypted for a member that missed a change and has no valid ticket.",
    .params = sealed_conf_params,
    .returns = API_STRING,
    .access = "world",
    .as_root = true,
    .run = sealed_conf_run,
};

static const ApiParam take_conf_params[] = {
    API_PARAM(SealedConfArgs, sealed, API_STRING, .secret = true, .max_length = 256 * 1024,
              .doc = "corosync.conf, encrypted with this node's private key."),
    { 0 },
};

static JsonNode *
take_conf_run(ApiCall *call, const void *data, GError **error)
{
    const SealedConfArgs *args = data;
    CfsClient *cfs = api_cfs(call, error);

    return cfs != NULL && missed_conf_take(cfs, call->node, args->sealed, NULL, error)
               ? q_json_node_null()
               : NULL;
}

const ApiMethod api_cluster_config_take_conf = {
    .verb = API_PUT,
    .path = "/cluster/config/sealed-conf",
    .doc = "Give the cluster's corosync.conf to this member, if it has missed a change.",
    .params = take_conf_params,
    .access = "world",
    .as_root = true,
    .run = take_conf_run,
};

static const ApiParam add_link_params[] = {
    API_PARAM(ClusterAddLink, addresses, API_ARRAY,
              .doc = "The network of the new link, such as 10.0.1.0/24, in which each node has one "
                     "address; or NODE=IP-ADDRESS for every node."),
    API_PARAM(ClusterAddLink, link, API_INTEGER, .optional = true, API_MIN(0),
              API_MAX(COROSYNC_LINKS - 1), .doc = "Number of the link; else the lowest free one."),
    API_PARAM(ClusterAddLink, priority, API_INTEGER, .optional = true, API_MIN(0), API_MAX(255),
              .def = "0",
              .doc = "Corosync uses the working link with the highest priority. Above 0, it sets "
                     "link_mode to passive, which needs a restart of Corosync if it was active."),
    { 0 },
};

static JsonNode *
add_link_run(ApiCall *call, const void *data, GError **error)
{
    ClusterAddLink args = *(const ClusterAddLink *)data;

    args.link = api_given(call, "link") ? args.link : -1;
    return cluster_add_link(api_ops(call), &args, error) ? q_json_node_null() : NULL;
}

const ApiMethod api_pvecm_add_link = {
    .name = "pvecm_add_link",
    .doc = "Add a Corosync link to the running cluster. Every node must be online and have its "
           "address configured.",
    .params = add_link_params,
    .returns = API_NULL,
    .access = "root",
    .needs_quorum = true,
    .talks = true,
    .run = add_link_run,
};

const ApiMethod api_cluster_config_add_link = {
    .verb = API_POST,
    .path = "/cluster/config/links",
    .doc = "Add a Corosync link, as 'pvecm addlink' does.",
    .params = add_link_params,
    .returns = API_UPID,
    .task = "clusteraddlink",
    .access = "root",
    .as_root = true,
    .needs_quorum = true,
    .run = add_link_run,
};
