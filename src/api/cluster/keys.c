#include "api/cluster/keys.h"
#include "cluster/join_token.h"
#include "ops/cluster/tree.h"
#include "ops/keys/checks.h"
#include "ops/keys/fetch.h"
#include "ops/keys/holders.h"
#include "ops/keys/node.h"
#include "ops/keys/rotate.h"
#include "ops/keys/upkeep.h"

static JsonNode *
object_or_null(JsonObject *object)
{
    return object != NULL ? q_json_node_object(object) : NULL;
}

/* ------------------------------------------------------------------ the rotation */

void
api_rotate_due_keys(ApiCall *call)
{
    g_autoptr(GError) error = NULL;

    if (!call->is_cli || !cluster_wait_quorum(CLUSTER_SETTLE_MS, NULL))
        return;
    /* A join has restarted quorate-cfsd. */
    g_autoptr(CfsClient) cfs = cfs_client_connect("pvecm", NULL);
    if (cfs == NULL || !rotation_holders_have_left(cfs))
        return;
    g_autoptr(CorosyncConf) conf = cluster_tree_conf(cfs, NULL, NULL);
    if (!rotation_check(cfs, conf, &error)
        || !ops_post(api_ops(call), call->node, ROTATION_API_PATH, NULL,
                     &(OpsTaskWait){ .prints_log = true }, &error))
        ops_warn(api_ops(call),
                 "the former host's keys are still valid, and the cluster replaces them as soon as "
                 "it can: %s",
                 error->message);
}

static JsonNode *
rotate_run(ApiCall *call, const void *args, GError **error)
{
    return rotation_run(api_ops(call), error) ? q_json_node_null() : NULL;
}

const ApiMethod api_cluster_config_rotate_keys = {
    .verb = API_POST,
    .path = ROTATION_API_PATH,
    .doc = "Replace Corosync's key, the CA, the nodes' certificates and the ticket key while VMs "
           "run, or complete an interrupted rotation. All users must log in again.",
    .returns = API_UPID,
    .task = "rotatekeys",
    .access = "root",
    .as_root = true,
    .needs_quorum = true,
    .run = rotate_run,
};

static const ApiParam node_params[] = {
    API_PARAM(RotationRequest, node, API_NODE, .doc = "Node name."),
    API_PARAM(RotationRequest, serial, API_INTEGER, .optional = true, API_MIN(0), .def = "0",
              .doc = "First wait until the node has the rotation's state with this number."),
    API_PARAM(RotationRequest, key, API_STRING, .optional = true, .secret = true,
              .max_length = 8192, .doc = "Corosync's new key in base64, which the node stages."),
    API_PARAM(RotationRequest, install, API_BOOLEAN, .optional = true, .def = "0",
              .doc = "Install the staged key."),
    { 0 },
};

static const ApiColumn node_columns[] = {
    { "running", API_BOOLEAN, .doc = "A key rotation is running on the node." },
    { "has-key", API_BOOLEAN, .doc = "The node has staged Corosync's new key." },
    { "time", API_INTEGER, .doc = "The node's clock, as Unix time." },
    { 0 },
};

static JsonNode *
node_run(ApiCall *call, const void *args, GError **error)
{
    return object_or_null(rotation_node_serve(api_ops(call), args, error));
}

const ApiMethod api_nodes_key_rotation = {
    .verb = API_POST,
    .path = "/nodes/{node}/key-rotation",
    .doc = "A node's part of a key rotation, at the request of the node that runs the task.",
    .params = node_params,
    .returns = API_OBJECT,
    .columns = node_columns,
    .access = "root",
    .on_node = "node",
    .as_root = true,
    .run = node_run,
};

/* ------------------------------------------------------------------ a node that has missed it */

static const ApiColumn key_id_columns[] = {
    { "key-id", API_STRING, .doc = "A hash of Corosync's key; empty outside a cluster." },
    { "serial", API_INTEGER, .doc = "Increases with each step of a key rotation." },
    { "switching", API_BOOLEAN, .optional = true, .doc = "Corosync is changing to a new key." },
    { "rotating", API_BOOLEAN, .optional = true,
      .doc = "The cluster is replacing the keys of a former member." },
    { 0 },
};

static JsonNode *
key_id_run(ApiCall *call, const void *args, GError **error)
{
    return q_json_node_object(rotation_key_status(api_cfs(call, NULL)));
}

const ApiMethod api_cluster_config_key_id = {
    .verb = API_GET,
    .path = "/cluster/config/key-id",
    .doc = "Which Corosync key this node has. A node without quorum compares it with its own.",
    .returns = API_OBJECT,
    .columns = key_id_columns,
    .access = "world",
    .as_root = true,
    .run = key_id_run,
};

typedef struct {
    char *node, *token;
} MemberKeyArgs;

#define MEMBER_PARAM                                                                               \
    API_PARAM(MemberKeyArgs, node, API_STRING, .max_length = 63, .doc = "Name of the member.")

static const ApiParam member_key_params[] = { MEMBER_PARAM, { 0 } };
static const ApiParam token_member_key_params[] = {
    MEMBER_PARAM,
    API_PARAM(MemberKeyArgs, token, API_STRING, .secret = true, .max_length = 128,
              .doc = "Secret of a token from 'pvecm token'."),
    { 0 },
};

static const ApiColumn member_key_columns[] = {
    { "key", API_STRING, .doc = "Corosync's key in base64." },
    { "conf", API_STRING, .doc = "corosync.conf." },
    { "hosts", API_STRING,
      .doc = "IDs of the hosts that have been this member, the current one last." },
    { 0 },
};

static JsonNode *
member_key_run(ApiCall *call, const void *data, GError **error)
{
    const MemberKeyArgs *args = data;
    CfsClient *cfs = api_cfs(call, error);

    return cfs != NULL ? object_or_null(rotation_serve_keys(cfs, args->node, args->token, error))
                       : NULL;
}

const ApiMethod api_cluster_config_member_key = {
    .verb = API_POST,
    .path = "/cluster/config/member-key",
    .doc = "Corosync's key and configuration, for a member that has missed a key rotation.",
    .params = member_key_params,
    .returns = API_OBJECT,
    .columns = member_key_columns,
    .access = "root",
    .as_root = true,
    .run = member_key_run,
};

const ApiMethod api_cluster_config_token_member_key = {
    .verb = API_POST,
    .path = "/cluster/config/token-member-key",
    .doc = "Corosync's key and configuration in exchange for a one-time token.",
    .params = token_member_key_params,
    .returns = API_OBJECT,
    .columns = member_key_columns,
    .access = "world",
    .as_root = true,
    .run = member_key_run,
};

static const ApiParam fetch_params[] = {
    API_PARAM(ClusterJoin, hostname, API_STRING, .optional = true, .max_length = 255,
              .pattern = "[A-Za-z0-9.:-]+",
              .doc = "A member that has the new keys: name or address. Not needed with a token."),
    API_PARAM(ClusterJoin, fingerprint, API_STRING, .optional = true,
              .pattern = "([A-Fa-f0-9]{2}:){31}[A-Fa-f0-9]{2}",
              .doc = "SHA-256 of the member's certificate; prompted for by default."),
    API_PARAM(ClusterJoin, token, API_STRING, .optional = true, .secret = true,
              .doc = "What 'pvecm token' printed on a member, in place of root's password."),
    { 0 },
};

static JsonNode *
fetch_run(ApiCall *call, const void *data, GError **error)
{
    ClusterJoin login = *(const ClusterJoin *)data;
    g_auto(JoinToken) token = { 0 };

    if (login.token != NULL) {
        if (!join_token_parse(login.token, &token, error)) {
            return NULL;
        }
        login.token = token.secret;
        login.fingerprint = token.fingerprint;
        login.hostname = login.hostname != NULL ? login.hostname : token.host;
    }
    if (login.hostname == NULL) {
        api_blame(error, "hostname", "property is missing and it is not optional");
        return NULL;
    }
    return rotation_fetch_keys(api_ops(call), &login, error) ? q_json_node_null() : NULL;
}

const ApiMethod api_pvecm_fetch_keys = {
    .name = "pvecm_fetch_keys",
    .doc = "Rejoin the cluster after this node has missed 'pvecm rotate-keys', with a member's "
           "root password or a one-time token.",
    .params = fetch_params,
    .access = "root",
    .talks = true,
    .run = fetch_run,
};
