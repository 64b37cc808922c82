#include <string.h>
#include <unistd.h>
#include "cluster/corosync_key.h"
#include "cluster/host_address.h"
#include "cluster/host_id.h"
#include "cluster/join_state.h"
#include "ops/cluster/certs.h"
#include "ops/cluster/membership.h"
#include "ops/cluster/hosts.h"
#include "ops/cluster/tree.h"
#include "sys/file.h"
#include "sys/paths.h"
#include "sys/process.h"
#include "sys/service.h"
#include "sys/wait.h"

#define CREATE_QUORUM_MS 30000
#define SETTLE_POLL_MS 200
#define TOKEN_MS 1000 /* safety.md S38: 1 s to 8 nodes */

int
cluster_parse_links(char **given, CorosyncLink links[COROSYNC_LINKS], GError **error)
{
    int count = 0;

    for (int i = 0; given != NULL && i < COROSYNC_LINKS; i++) {
        if (given[i] == NULL)
            continue;
        if (!corosync_link_parse(given[i], &links[i], error))
            return -1;
        for (int k = 0; k < i; k++)
            if (g_strcmp0(links[k].addr, links[i].addr) == 0) {
                g_autofree char *name = g_strdup_printf("link%d", i);
                q_error_blame(error, name, "link%d has the same address '%s'", k, links[i].addr);
                return -1;
            }
        count++;
    }
    return count;
}

bool
cluster_check_own_name(Ops *ops, GError **error)
{
    g_autofree char *now = q_host_name();

    if (strcmp(now, ops->node) != 0)
        return q_set_error(error, Q_ERROR_INVALID,
                           "this host was renamed to '%s', and is '%s' until it is restarted: "
                           "restart it first",
                           now, ops->node);
    return corosync_node_name_ok(ops->node)
           || q_set_error(error, Q_ERROR_INVALID,
                          "this node's name '%s' cannot be used: letters, digits, inner hyphens",
                          ops->node);
}

bool
cluster_write_key(const char *path, GError **error)
{
    if (access(path, F_OK) == 0)
        return q_set_error(error, Q_ERROR_EXISTS, "key file '%s' already exists", path);
    g_autoptr(GBytes) key = corosync_key_new();
    return corosync_key_write(path, key, error);
}

static bool
create_links(Ops *ops, const ClusterCreate *args, CorosyncLink links[COROSYNC_LINKS],
             GError **error)
{
    int count = cluster_parse_links(args->link, links, error);

    if (count < 0)
        return false;
    if (count == 0) {
        links[0].addr = host_address_of(ops->node, error);
        return links[0].addr != NULL;
    }
    for (int i = 0; i < COROSYNC_LINKS; i++) {
        g_autofree char *name = g_strdup_printf("link%d", i);
        if (links[i].addr != NULL && !host_address_is_ours(links[i].addr))
            return q_error_blame(error, name, "cannot use IP '%s', not found on local node!",
                                 links[i].addr);
    }
    return true;
}

/* The new cluster would get the other one's key, and an undo would take it away. */
static bool
check_not_interrupted(GError **error)
{
    g_auto(JoinState) state = { 0 };

    if (!join_state_load(&state, error))
        return false;
    if (state.leaves)
        return q_set_error(error, Q_ERROR_BUSY,
                           "this node has not finished leaving its cluster: repeat 'pvecm leave'");
    return state.step < JOIN_FILES
           || q_set_error(error, Q_ERROR_BUSY,
                          "a join to '%s' has not finished: undo it first with 'pvecm add --abort'",
                          state.host);
}

bool
cluster_create_check(Ops *ops, const ClusterCreate *args, GError **error)
{
    CorosyncLink links[COROSYNC_LINKS] = { 0 };
    CfsClient *cfs = ops_cfs(ops, error);
    bool there;

    if (cfs == NULL || !cluster_tree_has(cfs, CLUSTER_CONF_PATH, &there, error))
        return false;
    if (there)
        return q_set_error(error, Q_ERROR_EXISTS, "cluster config '%s/%s' already exists",
                           Q_PVE_DIR, CLUSTER_CONF_PATH);
    if (!cluster_check_own_name(ops, error) || !check_not_interrupted(error))
        return false;
    bool ok = create_links(ops, args, links, error);
    corosync_links_clear(links);
    return ok;
}

/* Corosync first: if it does not start, the tree has not changed. */
static bool
start_cluster(CfsClient *cfs, const char *text, GError **error)
{
    bool old_key = access(COROSYNC_KEY_FILE, F_OK) == 0;
    bool ok = q_file_make_dir(COROSYNC_DIR, 0755, error)
              && (old_key || cluster_write_key(COROSYNC_KEY_FILE, error))
              && q_file_write_atomic(COROSYNC_CONF_FILE, text, strlen(text), 0644, error)
              && q_service_restart(COROSYNC_SERVICE, error)
              && cfs_write(cfs, CLUSTER_CONF_PATH, text, CFS_ABSENT, error);

    if (!ok && !g_error_matches(error != NULL ? *error : NULL, Q_ERROR, Q_ERROR_UNKNOWN)) {
        q_service_stop(COROSYNC_SERVICE, NULL);
        unlink(COROSYNC_CONF_FILE);
        if (!old_key)
            unlink(COROSYNC_KEY_FILE);
    }
    return ok;
}

/* The new cluster is quorate, and its files are there. cfsd goes over from alone to cluster
 * meanwhile: what it was asked just before may be lost. */
static bool
settle(Ops *ops, GError **error)
{
    QWait wait = q_wait_begin(CREATE_QUORUM_MS, SETTLE_POLL_MS);
    const ClusterCertsOptions certs = { .say = ops_say, .data = ops };

    while (true) {
        g_autoptr(GError) why = NULL;
        g_autoptr(CfsClient) cfs = NULL;
        if (cluster_wait_quorum(CREATE_QUORUM_MS, &why)
            && (cfs = cfs_client_connect("pvecm", &why)) != NULL
            && cluster_certs_ensure(cfs, ops->node, &certs, &why)
            && cluster_hosts_record(cfs, ops->node, &why))
            return true;
        if (!q_wait_pause(&wait, NULL)) {
            return q_propagate_error(error, &why);
        }
    }
}

bool
cluster_create(Ops *ops, const ClusterCreate *args, GError **error)
{
    CorosyncLink links[COROSYNC_LINKS] = { 0 };
    g_autoptr(QFileLock) lock = q_file_lock(PVECM_LOCK_FILE, PVECM_LOCK_WAIT_MS, error);
    CfsClient *cfs = lock != NULL ? ops_cfs(ops, error) : NULL;

    /* Again, now that nobody else creates or joins on this node. */
    if (cfs == NULL || !cluster_create_check(ops, args, error)
        || !create_links(ops, args, links, error))
        return false;
    const CorosyncConfNew options = {
        .cluster_name = args->clustername,
        .node = ops->node,
        .node_id = (uint32_t)args->nodeid,
        .votes = (uint32_t)args->votes,
        .token_ms = TOKEN_MS,
        .token_coefficient = args->token_coefficient,
        .links = links,
    };
    g_autoptr(CorosyncConf) conf = corosync_conf_new(&options);
    corosync_links_clear(links);
    g_autofree char *text =
        corosync_conf_check(conf, NULL, error) ? corosync_conf_checked_text(conf, error) : NULL;
    if (text == NULL)
        return false;
    ops_log(ops, "Corosync Cluster Engine Authentication key: %s", COROSYNC_KEY_FILE);
    ops_log(ops, "Writing corosync config to %s/%s", Q_PVE_DIR, CLUSTER_CONF_PATH);
    g_autofree char *hosts = cluster_hosts_read(cfs, ops->node);
    /* A restored configuration can list this host as replaced, which would deny it quorum. */
    if ((host_id_is_replaced(hosts) && !cluster_hosts_record(cfs, ops->node, error))
        || !start_cluster(cfs, text, error))
        return q_prefix_error(error, "cluster '%s' was not created: ", args->clustername);
    ops_log(ops, "Restart corosync and cluster filesystem");
    if (!settle(ops, error))
        return q_prefix_error(error, "cluster '%s' is created, but ", args->clustername);
    cluster_warn_single_link(ops);
    return true;
}
