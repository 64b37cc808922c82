#include "api/cluster/config_priv.h"
#include <string.h>
#include "api/backup/config.h"
#include "api/cluster/setup.h"
#include "cfs/client/corosync_test.h"
#include "ops/cluster/certs.h"
#include "ops/cluster/tree.h"
#include "ops/keys/holders.h"
#include "ops/keys/tokens.h"
#include "api/index.h"
#include "api/cluster/keys.h"
#include "cluster/cluster_paths.h"
#include "cluster/host_address.h"
#include "cluster/join_token.h"
#include "sys/clock.h"
#include "sys/file.h"

#define CONF_FILE_MAX (1024 * 1024)

/* ------------------------------------------------------------------ shared */

bool
cluster_check_link(const char *name, const char *value, GError **error)
{
    CorosyncLink link = { 0 };
    bool ok = corosync_link_parse(value, &link, error);

    g_free(link.addr);
    return ok;
}

static JsonNode *
index_run(ApiCall *call, const void *args, GError **error)
{
    return api_children("/cluster/config", "name");
}

static const ApiMethod index_row = {
    .verb = API_GET,
    .path = "/cluster/config",
    .doc = "Directory index of the cluster configuration.",
    .returns = API_ROWS,
    .access = "perm(/, Sys.Audit)",
    .run = index_run,
};

/* ------------------------------------------------------------------ create */

static bool
check_cluster_name(const char *name, const char *value, GError **error)
{
    return corosync_cluster_name_ok(value)
           || q_set_error(error, Q_ERROR_INVALID,
                          "letters, digits and inner hyphens, at most 15 characters");
}

static const ApiParam create_params[] = {
    API_PARAM(ClusterCreate, clustername, API_STRING, .doc = "Name of the cluster.",
              .max_length = 15, .check = check_cluster_name),
    CLUSTER_LINK_PARAM(ClusterCreate),
    API_PARAM(ClusterCreate, nodeid, API_INTEGER, .optional = true, API_MIN(1), .def = "1",
              .doc = "Corosync's id of this node."),
    API_PARAM(ClusterCreate, votes, API_INTEGER, .optional = true, API_MIN(1), .def = "1",
              .doc = "Votes of this node."),
    API_PARAM(ClusterCreate, token_coefficient, API_INTEGER, API_NAME("token-coefficient"),
              .optional = true, API_MIN(0), .def = "0",
              .doc = "Milliseconds that Corosync's token timeout grows with each node beyond two. "
                     "A longer token lengthens the failover."),
    { 0 },
};

static bool
create_prepare(ApiCall *call, const void *data, GError **error)
{
    return cluster_create_check(api_ops(call), data, error);
}

static JsonNode *
create_run(ApiCall *call, const void *data, GError **error)
{
    return cluster_create(api_ops(call), data, error) ? q_json_node_null() : NULL;
}

const ApiMethod api_cluster_config_create = {
    .verb = API_POST,
    .path = "/cluster/config",
    .doc = "Create a new cluster with this node.",
    .params = create_params,
    .returns = API_UPID,
    .task = "clustercreate",
    .task_id = "clustername",
    .access = "root",
    .as_root = true,
    .prepare = create_prepare,
    .run = create_run,
};

/* ------------------------------------------------------------------ looking */

/* A block's keys as JSON; blocks inside by their link number, as clients expect of `interface`. */
static JsonObject *
totem_json(const CorosyncConf *conf)
{
    JsonObject *totem = json_object_new(), *interfaces = NULL;
    g_auto(GStrv) keys = corosync_conf_keys(conf, "totem");

    for (int i = 0; keys[i] != NULL; i++)
        json_object_set_string_member(totem, keys[i], corosync_conf_get(conf, "totem", keys[i]));
    for (int link = 0; link < COROSYNC_LINKS; link++) {
        int priority;
        if (!corosync_conf_interface(conf, link, &priority))
            continue;
        JsonObject *interface = json_object_new();
        g_autofree char *number = g_strdup_printf("%d", link);
        g_autofree char *text = g_strdup_printf("%d", priority);
        json_object_set_string_member(interface, "linknumber", number);
        if (priority > 0)
            json_object_set_string_member(interface, "knet_link_priority", text);
        if (interfaces == NULL) {
            interfaces = json_object_new();
            json_object_set_object_member(totem, "interface", interfaces);
        }
        json_object_set_object_member(interfaces, number, interface);
    }
    return totem;
}

static JsonNode *
totem_run(ApiCall *call, const void *args, GError **error)
{
    CfsClient *cfs = api_cfs(call, error);
    g_autoptr(CorosyncConf) conf = cfs != NULL ? cluster_tree_conf(cfs, NULL, error) : NULL;

    return conf != NULL ? q_json_node_object(totem_json(conf)) : NULL;
}

const ApiMethod api_cluster_config_totem = {
    .verb = API_GET,
    .path = "/cluster/config/totem",
    .doc = "Corosync's totem settings.",
    .returns = API_OBJECT,
    .access = "perm(/, Sys.Audit)",
    .run = totem_run,
};

static JsonObject *
node_json(const CorosyncNode *node)
{
    JsonObject *row = json_object_new();
    g_autofree char *id = g_strdup_printf("%u", node->id);
    g_autofree char *votes = g_strdup_printf("%u", node->votes);

    json_object_set_string_member(row, "name", node->name);
    json_object_set_string_member(row, "nodeid", id);
    json_object_set_string_member(row, "quorum_votes", votes);
    for (int i = 0; i < COROSYNC_LINKS; i++) {
        g_autofree char *key = g_strdup_printf("ring%d_addr", i);
        if (node->addr[i] != NULL)
            json_object_set_string_member(row, key, node->addr[i]);
    }
    return row;
}

static JsonNode *
nodes_run(ApiCall *call, const void *args, GError **error)
{
    CfsClient *cfs = api_cfs(call, error);
    g_autoptr(CorosyncConf) conf = cfs != NULL ? cluster_tree_conf(cfs, NULL, error) : NULL;

    if (conf == NULL)
        return NULL;
    g_autoptr(GArray) nodes = corosync_conf_nodes(conf);
    JsonArray *rows = json_array_new();
    for (guint i = 0; i < nodes->len; i++) {
        JsonObject *row = node_json(&g_array_index(nodes, CorosyncNode, i));
        json_object_set_string_member(row, "node", q_json_string(row, "name", ""));
        json_array_add_object_element(rows, row);
    }
    return q_json_node_array(rows);
}

static const ApiColumn nodes_columns[] = {
    { "node", API_STRING, .doc = "Name of the node." },
    { 0 },
};

const ApiMethod api_cluster_config_nodes = {
    .verb = API_GET,
    .path = "/cluster/config/nodes",
    .doc = "Nodes as corosync.conf lists them.",
    .returns = API_ROWS,
    .columns = nodes_columns,
    .access = "perm(/, Sys.Audit)",
    .run = nodes_run,
};

static JsonNode *
apiversion_run(ApiCall *call, const void *args, GError **error)
{
    return q_json_node_int(CLUSTER_JOIN_API);
}

const ApiMethod api_cluster_config_apiversion = {
    .verb = API_GET,
    .path = "/cluster/config/apiversion",
    .doc = "Version of the join protocol.",
    .returns = API_INTEGER,
    .access = "perm(/, Sys.Audit)",
    .run = apiversion_run,
};

typedef struct {
    char **words;
} TunnelArgs;

static const ApiParam tunnel_params[] = {
    API_PARAM(TunnelArgs, words, API_ARRAY, API_NAME("extra-args"), .optional = true,
              .doc = "Ignored."),
    { 0 },
};

static JsonNode *
tunnel_run(ApiCall *call, const void *args, GError **error)
{
    q_set_error(error, Q_ERROR_UNSUPPORTED,
                "there is no SSH tunnel: nodes communicate over mutual TLS on port 8006");
    return NULL;
}

const ApiMethod api_pvecm_mtunnel = {
    .name = "pvecm_mtunnel",
    .doc = "Report that migration needs no tunnel; for scripts that expect this command.",
    .params = tunnel_params,
    .returns = API_NULL,
    .access = "root",
    .run = tunnel_run,
};

typedef struct {
    char *node;
} JoinInfoArgs;

static const ApiParam join_info_params[] = {
    API_PARAM(JoinInfoArgs, node, API_NODE, .optional = true,
              .doc = "Node to join through; this node by default."),
    { 0 },
};

static JsonArray *
join_info_nodes(CfsClient *cfs, const CorosyncConf *conf)
{
    g_autoptr(GArray) nodes = corosync_conf_nodes(conf);
    JsonArray *rows = json_array_new();

    for (guint i = 0; i < nodes->len; i++) {
        const CorosyncNode *node = &g_array_index(nodes, CorosyncNode, i);
        JsonObject *row = node_json(node);
        g_autofree char *print = cluster_certs_fingerprint(cfs, node->name, NULL);
        g_autofree char *addr = node->addr[0] != NULL && !host_address_is_numeric(node->addr[0])
                                    ? host_address_of(node->addr[0], NULL)
                                    : g_strdup(node->addr[0]);
        q_json_set_optional(row, "pve_addr", addr);
        if (print != NULL) /* none yet: it is about to join */
            json_object_set_string_member(row, "pve_fp", print);
        json_array_add_object_element(rows, row);
    }
    return rows;
}

static JsonNode *
join_info_run(ApiCall *call, const void *data, GError **error)
{
    const JoinInfoArgs *args = data;
    const char *preferred = args->node != NULL ? args->node : call->node;
    CfsClient *cfs = api_cfs(call, error);
    g_autofree char *text = NULL;

    if (cfs == NULL)
        return NULL;
    text = cluster_tree_text(cfs, CLUSTER_CONF_PATH, NULL, error);
    if (text == NULL) {
        if (error == NULL || *error == NULL)
            api_status(error, Q_ERROR_NOT_FOUND, 424,
                       "node is not in a cluster, no join info available!");
        return NULL;
    }
    g_autoptr(CorosyncConf) conf = corosync_conf_parse(text, error);
    if (conf == NULL)
        return NULL;
    if (!corosync_conf_node(conf, preferred, NULL)) {
        q_set_error(error, Q_ERROR_NOT_FOUND, "no such cluster node '%s'", preferred);
        return NULL;
    }
    g_autofree char *digest = g_compute_checksum_for_string(G_CHECKSUM_SHA1, text, -1);
    JsonObject *info = json_object_new();
    json_object_set_string_member(info, "preferred_node", preferred);
    json_object_set_string_member(info, "config_digest", digest);
    json_object_set_object_member(info, "totem", totem_json(conf));
    json_object_set_array_member(info, "nodelist", join_info_nodes(cfs, conf));
    return q_json_node_object(info);
}

static const ApiColumn join_columns[] = {
    { "config_digest", API_STRING, .doc = "Digest of corosync.conf." },
    { "nodelist", API_ROWS, .doc = "Members, with addresses and fingerprints." },
    { "preferred_node", API_STRING, .doc = "Node to join through." },
    { "totem", API_OBJECT, .doc = "Settings of Corosync." },
    { 0 },
};

const ApiMethod api_cluster_config_join_info = {
    .verb = API_GET,
    .path = "/cluster/config/join",
    .doc = "What a new node needs to know to join.",
    .params = join_info_params,
    .returns = API_OBJECT,
    .columns = join_columns,
    .access = "perm(/, Sys.Audit)",
    .run = join_info_run,
};

/* ------------------------------------------------------------------ pvecm's own */

typedef struct {
    char *file;
} FileArgs;

static const ApiParam keygen_params[] = {
    API_PARAM(FileArgs, file, API_STRING, .doc = "File to write; it must not exist."),
    { 0 },
};

static JsonNode *
keygen_run(ApiCall *call, const void *data, GError **error)
{
    return cluster_write_key(((const FileArgs *)data)->file, error) ? q_json_node_null() : NULL;
}

const ApiMethod api_pvecm_keygen = {
    .name = "pvecm_keygen",
    .doc = "Generate a new Corosync key.",
    .params = keygen_params,
    .access = "root",
    .run = keygen_run,
};

typedef struct {
    int64_t ttl;
} TokenArgs;

static const ApiParam token_params[] = {
    API_PARAM(TokenArgs, ttl, API_INTEGER, .optional = true, API_MIN(10), API_MAX(86400),
              .def = G_STRINGIFY(JOIN_TOKEN_TTL_S), .doc = "Validity in seconds."),
    { 0 },
};

static JsonNode *
token_run(ApiCall *call, const void *data, GError **error)
{
    g_autofree char *secret = join_secret_new();
    CfsClient *cfs = api_cfs(call, error);
    g_autoptr(CorosyncConf) conf = cfs != NULL ? cluster_tree_conf(cfs, NULL, error) : NULL;
    CorosyncNode node;

    if (conf == NULL)
        return NULL;
    if (!corosync_conf_node(conf, call->node, &node)) {
        q_set_error(error, Q_ERROR_NOT_FOUND, "this node, '%s', is not in corosync.conf",
                    call->node);
        return NULL;
    }
    const char *addr = NULL;
    for (int i = COROSYNC_LINKS - 1; i >= 0; i--)
        addr = node.addr[i] != NULL ? node.addr[i] : addr;
    if (call->is_cli) /* the rotation would make the token invalid */
        rotation_await_imminent(cfs);
    g_autofree char *print = cluster_certs_fingerprint(cfs, call->node, error);
    if (print == NULL
        || !rotation_token_add(api_ops(call), secret, ((const TokenArgs *)data)->ttl, error))
        return NULL;
    g_autofree char *text = join_token_text(addr, print, secret);
    return q_json_node_string(text);
}

const ApiMethod api_pvecm_token = {
    .verb = API_POST,
    .path = "/cluster/config/join-token",
    .name = "pvecm_token",
    .doc = "Create a one-time token with which a new node may join: HOST#FINGERPRINT#SECRET.",
    .params = token_params,
    .returns = API_STRING,
    .access = "root",
    .as_root = true,
    .run = token_run,
};

typedef struct {
    bool force, silent, unmerge_known_hosts;
} UpdatecertsArgs;

static const ApiParam updatecerts_params[] = {
    API_PARAM(UpdatecertsArgs, force, API_BOOLEAN, .optional = true, .def = "0",
              .doc = "Regenerate the node's certificate even if it is valid."),
    API_PARAM(UpdatecertsArgs, silent, API_BOOLEAN, .optional = true, .def = "0",
              .doc = "Print nothing, even without quorum."),
    API_PARAM(UpdatecertsArgs, unmerge_known_hosts, API_BOOLEAN, API_NAME("unmerge-known-hosts"),
              .optional = true, .def = "0", .doc = "Ignored: nodes do not use SSH."),
    { 0 },
};

#define UPDATECERTS_QUORUM_MS 80000
#define UPDATECERTS_QUIET_MS 1000

/* A minute without a word would look as if it hung. */
static bool
wait_for_quorum(ApiCall *call, bool silent, GError **error)
{
    if (cluster_wait_quorum(UPDATECERTS_QUIET_MS, NULL))
        return true;
    if (!silent)
        ops_log_begin(api_ops(call), "waiting for quorum...");
    if (!cluster_wait_quorum(UPDATECERTS_QUORUM_MS, error))
        return false;
    if (!silent)
        ops_log_end(api_ops(call), "OK");
    return true;
}

static JsonNode *
updatecerts_run(ApiCall *call, const void *data, GError **error)
{
    const UpdatecertsArgs *args = data;
    const ClusterCertsOptions options = { .force = args->force,
                                          .say = args->silent ? NULL : api_say,
                                          .data = call };
    g_autoptr(GError) why = NULL;

    if (!args->silent)
        api_log(call, "(re)generate node files");
    bool ok = wait_for_quorum(call, args->silent, &why);
    CfsClient *cfs = ok ? api_cfs(call, &why) : NULL;
    ok = cfs != NULL && cluster_certs_ensure(cfs, call->node, &options, &why);
    if (ok || args->silent)
        return q_json_node_null();
    g_propagate_error(error, g_steal_pointer(&why));
    return NULL;
}

const ApiMethod api_pvecm_updatecerts = {
    .name = "pvecm_updatecerts",
    .doc = "Create missing directories, keys and certificates.",
    .params = updatecerts_params,
    .access = "root",
    .talks = true,
    .run = updatecerts_run,
};

static const ApiParam config_check_params[] = {
    API_PARAM(FileArgs, file, API_STRING, .doc = "Candidate file for corosync.conf."),
    { 0 },
};

static JsonNode *
config_check_run(ApiCall *call, const void *data, GError **error)
{
    const FileArgs *args = data;
    g_autofree char *text = q_file_read(args->file, CONF_FILE_MAX, NULL, error);
    g_autoptr(CorosyncConf) fresh = NULL;
    g_autoptr(GPtrArray) warnings = NULL;
    CfsClient *cfs = text != NULL ? api_cfs(call, NULL) : NULL;

    if (text == NULL)
        return NULL;
    g_autofree char *old =
        cfs != NULL ? cluster_tree_text(cfs, CLUSTER_CONF_PATH, NULL, NULL) : NULL;
    if (cfs == NULL)
        api_warn(call,
                 "quorate-cfsd is not running, so the file is not compared with the current one");
    if (!corosync_conf_check_change(old, text, old != NULL ? call->node : NULL, &fresh, error)
        || !corosync_conf_check(fresh, &warnings, error))
        return NULL;
    /* Outside a cluster, Corosync would only report that it has no key. */
    if ((old != NULL || g_file_test(COROSYNC_KEY_FILE, G_FILE_TEST_EXISTS))
        && !corosync_test(text, error))
        return NULL;
    for (guint i = 0; i < warnings->len; i++)
        api_warn(call, "%s", (char *)warnings->pdata[i]);
    g_autofree char *advice = corosync_conf_restart_advice(old, text);
    g_autofree char *line = g_strdup_printf(
        "%s: %s, config_version %" G_GINT64_FORMAT "%s%s", args->file,
        advice == NULL ? "good" : "needs a restart of Corosync", corosync_conf_version(fresh),
        advice != NULL ? ": " : "", advice != NULL ? advice : "");
    return q_json_node_string(line);
}

const ApiMethod api_pvecm_config_check = {
    .name = "pvecm_config_check",
    .doc = "Check whether a file would be accepted as corosync.conf.",
    .params = config_check_params,
    .returns = API_STRING,
    .access = "root",
    .run = config_check_run,
};

const ApiMethod *const api_cluster_config_methods[] = {
    &index_row,
    &api_cluster_config_create,
    &api_cluster_config_totem,
    &api_cluster_config_nodes,
    &api_cluster_config_apiversion,
    &api_cluster_config_join_info,
    &api_cluster_config_add_node,
    &api_cluster_config_token_join,
    &api_cluster_config_join_conf,
    &api_cluster_config_join_undo,
    &api_cluster_config_leave,
    &api_cluster_config_delete_node,
    &api_cluster_config_join,
    &api_pvecm_add,
    &api_pvecm_leave,
    &api_cluster_config_rotate_keys,
    &api_nodes_key_rotation,
    &api_cluster_config_key_id,
    &api_cluster_config_member_key,
    &api_cluster_config_token_member_key,
    &api_pvecm_fetch_keys,
    &api_cluster_status,
    &api_cluster_links,
    &api_nodes_addresses,
    &api_nodes_corosync_conf,
    &api_cluster_config_sealed_conf,
    &api_cluster_config_take_conf,
    &api_pvecm_add_link,
    &api_pvecm_status,
    &api_pvecm_nodes,
    &api_pvecm_expected,
    &api_pvecm_token,
    &api_pvecm_keygen,
    &api_pvecm_updatecerts,
    &api_pvecm_config_check,
    &api_pvecm_mtunnel,
    &api_pvecm_qdevice_setup,
    &api_pvecm_qdevice_remove,
    &api_cluster_config_qdevice,
    &api_cluster_config_qdevice_setup,
    &api_cluster_config_qdevice_remove,
    &api_cluster_config_add_link,
    &api_pvecm_recover,
    &api_pvecm_import,
    &api_pvecm_setup,
    &api_node_copy_position,
    &api_node_moved_disks,
    &api_pvecm_backup,
    &api_pvecm_fetch_backup,
    &api_node_host_files,
    NULL,
};
