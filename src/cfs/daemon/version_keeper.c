#include "cfs/daemon/version_keeper.h"
#include "base/conversion_record.h"
#include "cfs/daemon/change_counter.h"
#include "sys/log.h"

enum {
    RETRY_MS = 1000,
    STATUS_WAIT_MS = 5000, /* for the report of a node that has just come online */
};

struct CfsVersionKeeper {
    CfsDaemon *daemon; /* NULL: stopped */
    int logged_version;
    bool is_raising;
    guint raise_source;
    guint status_source; /* runs while reports may be missing */
};

static ClusterVersion *
read_cluster(const CfsVersionKeeper *keeper)
{
    const CfsDaemon *daemon = keeper->daemon;
    const CorosyncConf *conf = cfs_virtual_conf(daemon->virtual);
    g_autoptr(GArray) nodes = conf != NULL ? corosync_conf_nodes(conf) : NULL;
    ClusterVersion *cluster =
        cluster_version_new(replica_cluster_version(cfs_host_replica(daemon->host)));

    for (guint i = 0; nodes != NULL && i < nodes->len; i++) {
        const CorosyncNode *node = &g_array_index(nodes, CorosyncNode, i);

        cluster_version_add(cluster, node->name,
                            replica_member_format(cfs_host_replica(daemon->host), node->id));
    }
    return cluster;
}

bool
cfs_version_keeper_can_raise(const CfsVersionKeeper *keeper)
{
    const CfsDaemon *daemon = keeper->daemon;
    const Replica *replica = cfs_host_replica(daemon->host);

    if (replica_cluster_version(replica) >= FORMAT_VERSION || cfs_host_local(daemon->host)
        || replica_quorum(replica).state != QUORUM_YES) {
        return false;
    }
    if (daemon->clustered && cfs_virtual_conf(daemon->virtual) == NULL) {
        return false; /* the members are unknown */
    }
    g_autoptr(ClusterVersion) cluster = read_cluster(keeper);
    g_autofree char *holders = cluster_version_holders(cluster, FORMAT_VERSION);
    return holders == NULL;
}

static gboolean on_raise_due(gpointer data);

/* Whatever the outcome, the version is checked again. */
static void
on_raised(const CfsOutcome *outcome, gpointer data)
{
    CfsVersionKeeper *keeper = data;

    keeper->is_raising = false;
    if (keeper->daemon != NULL) {
        keeper->raise_source = g_timeout_add(RETRY_MS, on_raise_due, keeper);
    }
}

static void
on_conversion_ordered(const CfsOutcome *outcome, gpointer data)
{
    CfsVersionKeeper *keeper = data;

    if (outcome->result.code != UPDATE_DONE) {
        on_raised(outcome, keeper);
        return;
    }
    keeper->is_raising = false;
    cfs_version_keeper_check(keeper);
}

/* An earlier release or Proxmox VE wrote whatever the tree holds; a new node's tree is empty. */
static bool
order_conversion(CfsVersionKeeper *keeper)
{
    CfsHost *host = keeper->daemon->host;
    const Tree *tree = cfs_host_tree(host);

    if (tree_figures(tree).bytes == 0 || tree_lookup(tree, CONVERSION_FILE) != nullptr) {
        return false;
    }
    g_autoptr(GBytes) empty = g_bytes_new_static("", 0);
    Update *update = update_new();
    if (tree_lookup(tree, "priv") == nullptr) {
        update_mkdir(update, "priv");
    }
    update_create(update, CONVERSION_FILE, empty, false);
    keeper->is_raising = true;
    cfs_host_update(host, update, on_conversion_ordered, keeper, nullptr);
    return true;
}

static gboolean
on_raise_due(gpointer data)
{
    CfsVersionKeeper *keeper = data;

    keeper->raise_source = 0;
    if (cfs_version_keeper_can_raise(keeper) && !order_conversion(keeper)) {
        CfsHost *host = keeper->daemon->host;
        const TreeEntry *conf = tree_lookup(cfs_host_tree(host), "corosync.conf");
        Update *update = update_new();

        update_if_version(update, "corosync.conf", conf != NULL ? conf->version : 0);
        update_cluster_version(update, FORMAT_VERSION);
        keeper->is_raising = true;
        cfs_host_update(host, update, on_raised, keeper, NULL);
    }
    return G_SOURCE_REMOVE;
}

void
cfs_version_keeper_check(CfsVersionKeeper *keeper)
{
    if (keeper->daemon == NULL) {
        return;
    }
    int version = replica_cluster_version(cfs_host_replica(keeper->daemon->host));
    if (version > keeper->logged_version) {
        keeper->logged_version = version;
        q_info("the cluster version is now %d", version);
    }
    if (version < FORMAT_VERSION && !keeper->is_raising && keeper->raise_source == 0) {
        keeper->raise_source = g_timeout_add(0, on_raise_due, keeper);
    }
}

static gboolean
on_status_complete(gpointer data)
{
    CfsVersionKeeper *keeper = data;

    keeper->status_source = 0;
    g_autoptr(ClusterVersion) cluster = read_cluster(keeper);
    g_autoptr(GPtrArray) refusals = cluster_version_refusals(cluster);
    for (guint i = 0; i < refusals->len; i++) {
        q_err("%s", (char *)refusals->pdata[i]);
    }
    if (refusals->len > 0) {
        /* A refusal changes the list of members, but need not change the quorum. */
        cfs_change_counter_state(keeper->daemon->counter);
    }
    cfs_version_keeper_check(keeper);
    return G_SOURCE_REMOVE;
}

void
cfs_version_keeper_members(CfsVersionKeeper *keeper)
{
    if (keeper->daemon != NULL) {
        g_clear_handle_id(&keeper->status_source, g_source_remove);
        keeper->status_source = g_timeout_add(STATUS_WAIT_MS, on_status_complete, keeper);
    }
}

void
cfs_op_cluster_version(CfsRequest *request, gpointer data)
{
    const CfsDaemon *daemon = data;
    g_autoptr(ClusterVersion) cluster = read_cluster(daemon->version_keeper);
    JsonObject *ok = cluster_version_json(cluster);

    json_object_set_boolean_member(ok, "rising",
                                   cfs_version_keeper_can_raise(daemon->version_keeper));
    cfs_request_ok(request, ok);
}

CfsVersionKeeper *
cfs_version_keeper_new(CfsDaemon *daemon)
{
    CfsVersionKeeper *keeper = g_new0(CfsVersionKeeper, 1);

    keeper->daemon = daemon;
    keeper->logged_version = replica_cluster_version(cfs_host_replica(daemon->host));
    cfs_version_keeper_check(keeper);
    return keeper;
}

void
cfs_version_keeper_stop(CfsVersionKeeper *keeper)
{
    if (keeper != NULL) {
        g_clear_handle_id(&keeper->raise_source, g_source_remove);
        g_clear_handle_id(&keeper->status_source, g_source_remove);
        keeper->daemon = NULL;
    }
}

void
cfs_version_keeper_free(CfsVersionKeeper *keeper)
{
    g_free(keeper);
}
