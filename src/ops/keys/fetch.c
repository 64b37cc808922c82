#include "ops/keys/fetch.h"
#include <string.h>
#include <unistd.h>
#include "cluster/corosync_file.h"
#include "cluster/corosync_key.h"
#include "cluster/host_id.h"
#include "cluster/quorum_status.h"
#include "ops/cluster/hosts.h"
#include "ops/cluster/tree.h"
#include "ops/keys/tokens.h"
#include "sys/service.h"

enum { QUORUM_MS = 60000, CONF_MAX_BYTES = 1024 * 1024 };

JsonObject *
rotation_serve_keys(CfsClient *cfs, const char *node, const char *token, GError **error)
{
    if (token != NULL && !rotation_token_spend(cfs, token, error)) {
        return NULL;
    }
    g_autofree char *text = cfs_read(cfs, CLUSTER_CONF_PATH, NULL, NULL, error);
    g_autoptr(CorosyncConf) conf = text != NULL ? corosync_conf_parse(text, error) : NULL;
    if (conf == NULL) {
        return NULL;
    }
    if (!corosync_conf_node(conf, node, NULL)) {
        q_set_error(error, Q_ERROR_DENIED, "node '%s' is not a member of cluster '%s'", node,
                    corosync_conf_cluster_name(conf));
        return NULL;
    }
    g_autoptr(GBytes) key = corosync_key_read(COROSYNC_KEY_FILE, error);
    if (key == NULL) {
        return NULL;
    }
    g_autofree char *base64 = corosync_key_encode(key);
    JsonObject *response = q_json_with_string("key", base64);
    g_autofree char *hosts = cluster_hosts_read(cfs, node);
    json_object_set_string_member(response, "conf", text);
    json_object_set_string_member(response, "hosts", hosts);
    return response;
}

static JsonObject *
request_keys(Ops *ops, const ClusterJoin *login, GError **error)
{
    g_autoptr(JoinClient) client = cluster_join_login(ops, login, error);
    g_autoptr(JsonObject) parameters = q_json_with_string("node", ops->node);
    const char *path =
        login->token != NULL ? "/cluster/config/token-member-key" : "/cluster/config/member-key";

    q_json_set_optional(parameters, "token", login->token);
    g_autoptr(JsonNode) response =
        client != NULL ? join_client_call(client, "POST", path, parameters, error) : NULL;
    if (response != NULL && !JSON_NODE_HOLDS_OBJECT(response)) {
        q_set_error(error, Q_ERROR_IO, "unexpected response to %s", path);
        return NULL;
    }
    return response != NULL ? json_node_dup_object(response) : NULL;
}

static bool
install(Ops *ops, const char *present, JsonObject *response, GError **error)
{
    const char *conf = q_json_string(response, "conf", "");
    g_autoptr(GBytes) key = corosync_key_decode(q_json_string(response, "key", ""), error);
    g_autoptr(QFileLock) lock = key != NULL ? corosync_key_lock(error) : NULL;

    if (lock == NULL) {
        return false;
    }
    if (!g_str_equal(conf, present)
        && (!corosync_conf_check_missed(present, conf, ops->node, error)
            || !corosync_file_install(COROSYNC_CONF_FILE, conf, error))) {
        return q_prefix_error(error, "cannot use the other node's corosync.conf: ");
    }
    /* The key of an earlier rotation must not be loaded over this one. */
    unlink(COROSYNC_STAGED_KEY_FILE);
    return corosync_key_write(COROSYNC_KEY_FILE, key, error);
}

static bool
has_peer(void)
{
    g_autoptr(QuorumStatus) status = quorum_status_read(NULL);

    return status != NULL && status->members->len > 1;
}

/* Other nodes may be missing too, and then this one has done its part. */
static bool
await_return(Ops *ops, const char *member, GError **error)
{
    g_autoptr(GError) why = NULL;

    ops_log_begin(ops, "waiting for quorum...");
    if (cluster_wait_quorum(QUORUM_MS, &why)) {
        ops_log_end(ops, "OK");
    } else if (has_peer()) {
        ops_warn(ops, "this node has rejoined, but more nodes are needed: %s", why->message);
    } else {
        return q_wrap_error(error, why, Q_ERROR_NO_QUORUM,
                            "Corosync runs with the key of '%s', but there is %s", member,
                            why->message);
    }
    ops_log(ops, "node '%s' has the cluster's keys", ops->node);
    return true;
}

bool
rotation_fetch_keys(Ops *ops, const ClusterJoin *login, GError **error)
{
    g_autoptr(QFileLock) lock = q_file_lock(PVECM_LOCK_FILE, PVECM_LOCK_WAIT_MS, error);
    CfsClient *cfs = lock != NULL ? ops_cfs(ops, error) : NULL;
    g_autoptr(CorosyncConf) conf = cfs != NULL ? cluster_tree_conf(cfs, NULL, error) : NULL;

    if (conf == NULL || !corosync_file_check_not_replaced(error)) {
        return false;
    }
    if (cfs_quorate(cfs, NULL)) {
        ops_log(ops, "this node has quorum, so it has the cluster's keys");
        return true;
    }
    g_autofree char *present = q_file_read(COROSYNC_CONF_FILE, CONF_MAX_BYTES, NULL, error);
    g_autoptr(JsonObject) response = present != NULL ? request_keys(ops, login, error) : NULL;
    if (response != NULL && host_id_is_replaced(q_json_string(response, "hosts", ""))) {
        return q_set_error(error, Q_ERROR_DENIED, HOST_IS_REPLACED ". " HOST_IS_REPLACED_REMEDY);
    }
    return response != NULL && install(ops, present, response, error)
           && q_service_restart(COROSYNC_SERVICE, error)
           && await_return(ops, login->hostname, error);
}
