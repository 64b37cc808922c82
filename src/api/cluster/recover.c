#include "api/cluster/config_priv.h"
#include <gio/gio.h>
#include <string.h>
#include "ops/cluster/tree.h"
#include "api/ha/ha_priv.h"
#include "cluster/cluster_paths.h"
#include "cluster/quorum_status.h"
#include "sys/file.h"

/* Forced recovery (safety.md S5): a majority is gone for good, and an administrator says so. */

enum { API_PORT = 8006, KNOCK_S = 2, QUORUM_MS = 30000 };

typedef struct {
    char **lost;
} RecoverArgs;

static const ApiParam recover_params[] = {
    API_PARAM(RecoverArgs, lost, API_LIST,
              .doc = "Every node that is gone for good: destroyed, or off and never to be started "
                     "with its old disk again."),
    { 0 },
};

/* ------------------------------------------------------------------ signs of life */

static bool
answers(const char *address)
{
    g_autoptr(GSocketClient) client = g_socket_client_new();

    g_socket_client_set_enable_proxy(client, FALSE);
    g_socket_client_set_timeout(client, KNOCK_S);
    g_autoptr(GSocketConnection) connection =
        g_socket_client_connect_to_host(client, address, API_PORT, NULL, NULL);
    return connection != NULL;
}

/* cfsd looks at its own view; Corosync and the nodes' API may see more. */
static bool
check_silent(const CorosyncConf *conf, const QuorumStatus *status, const char *name, GError **error)
{
    CorosyncNode node;

    if (!corosync_conf_node(conf, name, &node))
        return q_set_error(error, Q_ERROR_NOT_FOUND,
                           "Node/IP: %s is not a known host of the cluster.", name);
    for (guint i = 0; i < status->members->len; i++)
        if (g_array_index(status->members, QuorumMember, i).id == node.id)
            return q_set_error(error, Q_ERROR_BUSY,
                               "node '%s' is not lost: it is a member of the running cluster",
                               name);
    for (int link = 0; link < COROSYNC_LINKS; link++)
        if (node.addr[link] != NULL && answers(node.addr[link]))
            return q_set_error(error, Q_ERROR_BUSY, "node '%s' is not lost: its API answers at %s",
                               name, node.addr[link]);
    return true;
}

static bool
check_unpowered(CfsClient *cfs, const char *name, GError **error)
{
    g_autofree char *device = ha_fence_device_on(cfs, name);

    return device == NULL
           || q_set_error(error, Q_ERROR_BUSY,
                          "node '%s' may only be cut off: its device '%s' says that it has power; "
                          "switch it off first",
                          name, device);
}

/* ------------------------------------------------------------------ afterwards */

static bool
remove_lost(CfsClient *cfs, CorosyncConf *conf, CfsTxn *txn, gpointer data, GError **error)
{
    char **lost = data;
    g_autoptr(GArray) before = corosync_conf_nodes(conf);

    for (int i = 0; lost[i] != NULL; i++)
        corosync_conf_remove_node(conf, lost[i]);
    corosync_conf_fit_token(conf, before->len);
    return true;
}

static void
tell_guests(ApiCall *call, CfsClient *cfs, char **lost)
{
    g_autoptr(GPtrArray) runs = cfs_runs(cfs, 0, NULL);

    for (guint i = 0; runs != NULL && i < runs->len; i++) {
        const CfsRun *run = runs->pdata[i];
        if (!run->dead && g_strv_contains((const char *const *)lost, run->node))
            api_log(call,
                    "guest %u ran on '%s' and stays where it is until you say that it is dead: "
                    "qm recover %u --node-is-off %s",
                    run->vmid, run->node, run->vmid, run->node);
    }
}

static bool
begin_lineage(CfsClient *cfs, char **lost, GError **error)
{
    JsonObject *arguments = json_object_new();
    JsonArray *names = json_array_new();

    for (int i = 0; lost[i] != NULL; i++)
        json_array_add_string_element(names, lost[i]);
    json_object_set_array_member(arguments, "lost", names);
    g_autoptr(JsonObject) ok = cfs_client_call(cfs, "recover", arguments, CFS_TIMEOUT_MS, error);
    return ok != NULL;
}

static JsonNode *
recover_run(ApiCall *call, const void *data, GError **error)
{
    const RecoverArgs *args = data;
    g_autoptr(QFileLock) lock = q_file_lock(PVECM_LOCK_FILE, PVECM_LOCK_WAIT_MS, error);
    CfsClient *cfs = lock != NULL ? api_cfs(call, error) : NULL;
    g_autoptr(CorosyncConf) conf = cfs != NULL ? cluster_tree_conf(cfs, NULL, error) : NULL;
    g_autoptr(QuorumStatus) status = conf != NULL ? quorum_status_read(error) : NULL;
    g_autoptr(GError) why = NULL;

    if (status == NULL)
        return NULL;
    for (int i = 0; args->lost[i] != NULL; i++)
        if (!check_silent(conf, status, args->lost[i], error)
            || !check_unpowered(cfs, args->lost[i], error))
            return NULL;
    if (!begin_lineage(cfs, args->lost, error))
        return NULL;
    api_log(call, "a new lineage begins on this node");
    /* Corosync's own count would forbid it until it has read the shorter list. */
    if (status->total_votes > 0 && !quorum_expect(status->total_votes, &why))
        api_warn(call, "corosync: %s", why->message);
    if (!cluster_wait_quorum(QUORUM_MS, error)
        || !cluster_tree_change(cfs, remove_lost, args->lost, NULL, error))
        return NULL;
    for (int i = 0; args->lost[i] != NULL; i++) {
        CorosyncNode node;
        if (corosync_conf_node(conf, args->lost[i], &node))
            quorum_forget_node(node.id, NULL);
    }
    g_autofree char *names = g_strjoinv(", ", args->lost);
    api_log(call, "the cluster goes on without: %s", names);
    tell_guests(call, cfs, args->lost);
    return q_json_node_null();
}

const ApiMethod api_pvecm_recover = {
    .name = "pvecm_recover",
    .doc = "Go on without a majority that is gone for good. Refused while one of the lost nodes "
           "shows a sign of life. A node that was named lost is never let in again with its old "
           "disk: install it anew and add it.",
    .params = recover_params,
    .returns = API_NULL,
    .access = "root",
    .run = recover_run,
};
