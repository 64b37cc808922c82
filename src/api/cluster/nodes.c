#include "api/cluster/config_priv.h"
#include <string.h>
#include "api/cluster/keys.h"
#include "api/preflight/preflight.h"
#include "cluster/cluster_paths.h"
#include "cluster/join_token.h"
#include "ops/cluster/tree.h"
#include "sys/file.h"

/* The member's side of a join. */

/* clang-format off */
#define ADD_PARAMS                                                                                  \
    API_PARAM(ClusterAdmit, node, API_STRING, .max_length = 63, .doc = "Name of the new node."),        \
    API_PARAM(ClusterAdmit, new_node_ip, API_STRING, .optional = true,                                   \
              .doc = "Address of the new node, for clusters with one link and no 'link0' given."), \
    CLUSTER_LINK_PARAM(ClusterAdmit),                                                                    \
    API_PARAM(ClusterAdmit, nodeid, API_INTEGER, .optional = true, API_MIN(1),                           \
              .doc = "Corosync's id of the new node; the lowest free one unless given."),          \
    API_PARAM(ClusterAdmit, votes, API_INTEGER, .optional = true, API_MIN(0), .def = "1",                \
              .doc = "Votes of the new node, once it has synchronized /etc/pve."),                  \
    API_PARAM(ClusterAdmit, apiversion, API_INTEGER, .optional = true, .def = "1",                       \
              .doc = "Version of the join protocol."),                           \
    CLUSTER_REPLACE_PARAM(ClusterAdmit), CLUSTER_DRY_RUN_PARAM(ClusterAdmit),                       \
    API_PARAM(ClusterAdmit, force, API_BOOLEAN, .optional = true, .def = "0",                            \
              .doc = "Replace a dead member of that name if its ID and votes match."),                     \
    API_PARAM(ClusterAdmit, join_secret, API_STRING, API_NAME("join-secret"), .optional = true,          \
              .secret = true, .min_length = 32, .max_length = 128,                                 \
              .doc = "Secret with which the new node can cancel its join."),                             \
    API_PARAM(ClusterAdmit, version, API_STRING, .optional = true, .max_length = 64,                     \
              .doc = "Version of Quorate on the new node."),                                       \
    API_PARAM(ClusterAdmit, now_ms, API_INTEGER, API_NAME("now-ms"), .optional = true,                   \
              .doc = "The new node's wall clock, unix time in milliseconds."),                     \
    API_PARAM(ClusterAdmit, probe_port, API_INTEGER, API_NAME("probe-port"), .optional = true,           \
              API_MIN(1), API_MAX(65528),                                                           \
              .doc = "UDP port on which the new node answers link probes; link n uses this port + n.")
/* clang-format on */

static const ApiParam add_params[] = { ADD_PARAMS, { 0 } };
static const ApiParam token_join_params[] = {
    ADD_PARAMS,
    API_PARAM(ClusterAdmit, token, API_STRING, .secret = true, .max_length = 128,
              .doc = "Secret of a token from 'pvecm token'."),
    { 0 },
};

/* Bytes as code points 0..255; a key with zero bytes travels in base64 alone. */
static void
put_key(JsonObject *answer, const char *key, size_t length)
{
    g_autofree char *base64 = g_base64_encode((const unsigned char *)key, length);
    GString *text = g_string_new(NULL);

    for (size_t i = 0; i < length; i++)
        g_string_append_unichar(text, (unsigned char)key[i]);
    if (memchr(key, 0, length) == NULL)
        json_object_set_string_member(answer, "corosync_authkey", text->str);
    json_object_set_string_member(answer, "corosync_authkey_base64", base64);
    g_string_free(text, TRUE);
}

static JsonNode *
add_answer(const CorosyncConf *conf, GPtrArray *warnings, bool dry_run, GError **error)
{
    size_t length = 0;
    g_autofree char *key =
        dry_run ? g_strdup("") : q_file_read(COROSYNC_KEY_FILE, 4096, &length, error);
    g_autofree char *text = corosync_conf_text(conf);

    if (key == NULL)
        return NULL;
    JsonObject *answer = json_object_new();
    JsonArray *lines = json_array_new();
    for (guint i = 0; warnings != NULL && i < warnings->len; i++)
        json_array_add_string_element(lines, warnings->pdata[i]);
    put_key(answer, key, length);
    json_object_set_string_member(answer, "corosync_conf", text);
    json_object_set_array_member(answer, "warnings", lines);
    return q_json_node_object(answer);
}

static JsonNode *
add_run(ApiCall *call, const void *data, GError **error)
{
    ClusterAdmit args = *(const ClusterAdmit *)data;
    g_autoptr(GPtrArray) warnings = NULL;

    args.has_now = api_given(call, "now-ms");
    g_autoptr(CorosyncConf) fresh = cluster_admit(api_ops(call), &args, error);
    if (fresh == NULL)
        return NULL;
    (void)corosync_conf_check(fresh, &warnings, NULL);
    JsonNode *answer = add_answer(fresh, warnings, args.dry_run, error);
    if (answer != NULL && !args.replace) {
        PreflightRequest request = { PREFLIGHT_ADD_NODE, .node = args.node, .votes = args.votes };

        json_object_set_object_member(
            json_node_get_object(answer), "preflight",
            api_preflight_report(call, &request, API_PREFLIGHT_ACTION_MS));
    }
    if (answer != NULL && args.dry_run) {
        g_autofree char *text = cluster_tree_text(api_cfs(call, NULL), "storage.cfg", NULL, NULL);
        q_json_set_optional(json_node_get_object(answer), "storage_cfg", text);
    }
    return answer;
}

static const ApiColumn add_columns[] = {
    { "corosync_authkey", API_STRING, .optional = true,
      .doc = "Corosync's key, one character per byte." },
    { "corosync_authkey_base64", API_STRING,
      .doc = "The same in base64. Both are empty after a dry run." },
    { "corosync_conf", API_STRING, .doc = "corosync.conf with the new node." },
    { "storage_cfg", API_STRING, .optional = true, .doc = "storage.cfg, after a dry run." },
    { "warnings", API_STRINGS, .doc = "Warnings." },
    { "preflight", API_OBJECT, .optional = true,
      .doc = "The consequences for the cluster, as from GET /cluster/preflight." },
    { 0 },
};

const ApiMethod api_cluster_config_add_node = {
    .verb = API_POST,
    .path = "/cluster/config/nodes/{node}",
    .doc = "Add a joining node to the cluster. It gets its vote once it has synchronized /etc/pve; "
           "otherwise the entry expires after ten minutes.",
    .params = add_params,
    .returns = API_OBJECT,
    .columns = add_columns,
    .access = "root",
    .as_root = true,
    .run = add_run,
};

const ApiMethod api_cluster_config_token_join = {
    .verb = API_POST,
    .path = "/cluster/config/token-join",
    .doc = "Add a joining node with a one-time token, which the same update consumes.",
    .params = token_join_params,
    .returns = API_OBJECT,
    .columns = add_columns,
    .access = "world",
    .as_root = true,
    .run = add_run,
};

typedef struct {
    char *node, *join_secret;
    bool rotate_keys;
} UndoArgs;

/* clang-format off */
#define PENDING_PARAMS \
    API_PARAM(UndoArgs, node, API_STRING, .doc = "Name of the node that wanted to join."), \
    API_PARAM(UndoArgs, join_secret, API_STRING, API_NAME("join-secret"), .secret = true, \
              .min_length = 32, .max_length = 128, .doc = "The secret with which it was added.")
/* clang-format on */

static const ApiParam join_conf_params[] = { PENDING_PARAMS, { 0 } };
static const ApiParam undo_params[] = {
    PENDING_PARAMS,
    API_ROTATE_KEYS_PARAM(UndoArgs),
    { 0 },
};

/* Others may join at the same time: Corosync stops a newcomer whose file is older than the others'.
 */
static JsonNode *
join_conf_run(ApiCall *call, const void *data, GError **error)
{
    const UndoArgs *args = data;
    CfsClient *cfs = api_cfs(call, error);
    g_autofree char *text =
        cfs != NULL ? cluster_tree_text(cfs, JOIN_PENDING_FILE, NULL, error) : NULL;

    if (text == NULL || !join_pending_knows(text, args->node, args->join_secret)) {
        if (error == NULL || *error == NULL)
            q_set_error(error, Q_ERROR_DENIED, "no pending join of '%s' with this secret",
                        args->node);
        return NULL;
    }
    g_autofree char *conf = cfs_read(cfs, CLUSTER_CONF_PATH, NULL, NULL, error);
    return conf != NULL ? q_json_node_string(conf) : NULL;
}

const ApiMethod api_cluster_config_join_conf = {
    .verb = API_POST,
    .path = "/cluster/config/join-conf",
    .doc = "The current corosync.conf, for a joining node.",
    .params = join_conf_params,
    .returns = API_STRING,
    .access = "world",
    .as_root = true,
    .run = join_conf_run,
};

static JsonNode *
undo_run(ApiCall *call, const void *data, GError **error)
{
    const UndoArgs *args = data;
    CfsClient *cfs = api_cfs(call, error);
    const char *state;

    if (cfs == NULL || !cluster_drop_pending(cfs, args->node, args->join_secret, &state, error))
        return NULL;
    return q_json_node_string(state);
}

const ApiMethod api_cluster_config_join_undo = {
    .verb = API_POST,
    .path = "/cluster/config/join-undo",
    .doc = "Cancel a node's incomplete join. Returns removed, member (it already has its vote) or "
           "absent.",
    .params = undo_params,
    .returns = API_STRING,
    .access = "world",
    .as_root = true,
    .run = undo_run,
};
