#include "ops/cluster/membership.h"
#include <stdlib.h>
#include <string.h>
#include "ops/cluster/tree.h"
#include "cluster/cluster_paths.h"
#include "cluster/join_token.h"
#include "cluster/probe.h"
#include "sys/clock.h"
#include "sys/file.h"
#include "sys/version.h"

#define CLOCK_SLACK_MS 5000 /* between joiner and member */
/* Nodes that join at once are taken in one after the other: rings that form while others do can
 * keep Corosync busy for ever. Who has not come after a while holds up nobody. All waits together
 * stay below JOIN_CALL_TIMEOUT_S. */
#define ADD_TURN_MS 90000
#define ADD_LOOK_MS 200
#define ADD_LOCK_MS 20000 /* its holder may wait for quorum */
#define ADD_FRESH_S 30

/* The member's side of a join, and of its end. */

/* ------------------------------------------------------------------ checks */

static bool
check_joiner(const ClusterAdmit *args, GError **error)
{
    if (args->apiversion < CLUSTER_JOIN_API)
        return q_set_error(error, Q_ERROR_UNSUPPORTED,
                           "unsupported old API version on joining node ('%" G_GINT64_FORMAT
                           "' < '%d'), please upgrade it",
                           args->apiversion, CLUSTER_JOIN_API);
    if (args->apiversion > CLUSTER_JOIN_API)
        return q_set_error(error, Q_ERROR_UNSUPPORTED,
                           "unsupported newer API version on joining node ('%" G_GINT64_FORMAT
                           "' > '%d'), please upgrade this cluster",
                           args->apiversion, CLUSTER_JOIN_API);
    if (!corosync_node_name_ok(args->node))
        return q_error_blame(error, "node", "'%s': letters, digits and inner hyphens, at most 63",
                             args->node);
    if (args->version != NULL && strtol(args->version, NULL, 10) != strtol(q_version(), NULL, 10))
        return q_set_error(error, Q_ERROR_UNSUPPORTED,
                           "the new node runs version %s, this one %s"
                           ": another major version; bring both to the same first",
                           args->version, q_version());
    if (args->join_secret != NULL && args->has_now) {
        int64_t ahead_ms = args->now_ms - q_clock_wall_ms();
        if (ABS(ahead_ms) > CLOCK_SLACK_MS)
            return q_set_error(
                error, Q_ERROR_INVALID,
                "the new node's clock is %.1f s %s this node's; synchronize it first (chrony)",
                (double)ABS(ahead_ms) / 1000, ahead_ms > 0 ? "ahead of" : "behind");
    }
    return true;
}

/* UDP both ways on each link, from the member's own address, in full-size packets. */
static bool
check_reachable(Ops *ops, const ClusterAdmit *args, const CorosyncLink *links, GError **error)
{
    CfsClient *cfs = ops_cfs(ops, error);
    g_autoptr(CorosyncConf) conf = cfs != NULL ? cluster_tree_conf(cfs, NULL, error) : NULL;
    CorosyncNode self;

    if (conf == NULL)
        return false;
    if (args->probe_port == 0 || !corosync_conf_node(conf, ops->node, &self))
        return true;
    for (int i = 0; i < COROSYNC_LINKS; i++) {
        const char *target = links[i].addr;
        if (target == NULL && i == 0)
            target = args->new_node_ip; /* the fallback on a cluster with one link */
        if (target == NULL || self.addr[i] == NULL)
            continue;
        if (!probe_send(self.addr[i], target, (uint16_t)(args->probe_port + i), error))
            return q_prefix_error(error, "link %d: ", i);
    }
    return true;
}

/* ------------------------------------------------------------------ adding */

typedef struct {
    const ClusterAdmit *args;
    const CorosyncLink *links;
    bool early; /* (out) another node is joining: again later */
} Adding;

static bool
check_turn(Adding *adding, const char *pending, GError **error)
{
    g_autofree char *rival =
        join_pending_rival(pending, adding->args->node, q_clock_wall_s(), ADD_FRESH_S);

    adding->early = rival != NULL;
    return !adding->early
           || q_set_error(error, Q_ERROR_BUSY,
                          "node '%s' is joining at this moment; try again when it is done", rival);
}

static bool
add_secrets(CfsClient *cfs, Adding *adding, CfsTxn *txn, GError **error)
{
    const ClusterAdmit *args = adding->args;
    int64_t now_s = q_clock_wall_s();
    uint64_t version;
    GError *lost = NULL;

    if (args->token != NULL) {
        g_autofree char *old = cluster_tree_text(cfs, JOIN_TOKENS_FILE, &version, &lost);
        g_autofree char *left =
            lost == NULL ? join_tokens_spend(old, args->token, now_s, &lost) : NULL;
        if (left == NULL) {
            g_propagate_error(error, lost);
            return false;
        }
        cfs_txn_if_version(txn, JOIN_TOKENS_FILE, version);
        cfs_txn_write(txn, JOIN_TOKENS_FILE, left);
    }
    g_autofree char *pending = cluster_tree_text(cfs, JOIN_PENDING_FILE, &version, &lost);
    if (lost != NULL) {
        g_propagate_error(error, lost);
        return false;
    }
    if (!check_turn(adding, pending, error))
        return false;
    g_autofree char *random = args->join_secret == NULL ? join_secret_new() : NULL;
    g_autofree char *more = join_pending_add(
        pending, args->node, random != NULL ? random : args->join_secret, args->votes, now_s);
    cfs_txn_if_version(txn, JOIN_PENDING_FILE, version);
    cfs_txn_write(txn, JOIN_PENDING_FILE, more);
    return true;
}

/* Its vote comes when its tree is durable (safety.md S4): a node that never starts costs nothing.
 */
static bool
add_change(CfsClient *cfs, CorosyncConf *conf, CfsTxn *txn, gpointer data, GError **error)
{
    static const char *const folders[] = { "qemu-server", "lxc", "priv" };
    Adding *adding = data;
    const ClusterAdmit *args = adding->args;
    CorosyncNode node = { .name = args->node, .id = (uint32_t)args->nodeid, .votes = 0 };
    g_autoptr(GArray) before = corosync_conf_nodes(conf);
    guint count = before->len;
    g_autofree char *own = g_strdup_printf("nodes/%s", args->node);
    CorosyncNode old;

    if (args->force && corosync_conf_node(conf, args->node, &old)
        && strcmp(old.name, args->node) == 0)
        node.votes = (uint32_t)args->votes; /* the old entry again: it must fit */
    for (int i = 0; i < COROSYNC_LINKS; i++)
        node.addr[i] = adding->links[i].addr;
    if (!corosync_conf_add_node(conf, &node, args->force, args->new_node_ip, error)
        || !add_secrets(cfs, adding, txn, error))
        return false;
    corosync_conf_set_votes(conf, args->node, 0);
    corosync_conf_fit_token(conf, count);
    if (!cluster_tree_make_dirs(cfs, txn, own, error))
        return false;
    for (size_t i = 0; i < G_N_ELEMENTS(folders); i++) {
        g_autofree char *path = g_strdup_printf("%s/%s", own, folders[i]);
        bool there;
        if (!cluster_tree_has(cfs, path, &there, error))
            return false;
        if (!there)
            cfs_txn_mkdir(txn, path);
    }
    return true;
}

/* Anybody may call with a token. Until it is known to be a good one nobody waits for anything, and
 * no packets are sent to addresses that a stranger names. */
static bool
check_token(CfsClient *cfs, const ClusterAdmit *args, GError **error)
{
    g_autoptr(GError) lost = NULL;
    g_autofree char *text =
        args->token != NULL ? cluster_tree_text(cfs, JOIN_TOKENS_FILE, NULL, &lost) : NULL;

    if (lost != NULL) {
        return q_propagate_error(error, &lost);
    }
    g_autofree char *left =
        args->token != NULL ? join_tokens_spend(text, args->token, q_clock_wall_s(), error) : NULL;
    return args->token == NULL || left != NULL;
}

/* While Corosync takes in who joined a moment ago, there is no quorum for some seconds. */
static bool
wait_settled(GError **error)
{
    g_autoptr(GError) why = NULL;

    return cluster_wait_quorum(CLUSTER_SETTLE_MS, &why)
           || q_set_error(error, Q_ERROR_NO_QUORUM,
                          "cluster not ready: %s; 'pvecm status' there shows the missing nodes",
                          why->message);
}

static bool
add_now(Ops *ops, Adding *adding, CorosyncConf **fresh, GError **error)
{
    g_autoptr(QFileLock) lock = q_file_lock(PVECM_LOCK_FILE, ADD_LOCK_MS, error);

    adding->early = false;
    return lock != NULL && check_reachable(ops, adding->args, adding->links, error)
           && cluster_tree_change(ops_cfs(ops, NULL), add_change, adding, fresh, error);
}

static bool
add_in_turn(Ops *ops, Adding *adding, CorosyncConf **fresh, GError **error)
{
    int64_t deadline = q_clock_mono_ms() + ADD_TURN_MS;

    while (true) {
        g_autoptr(GError) why = NULL;
        g_autofree char *pending =
            cluster_tree_text(ops_cfs(ops, NULL), JOIN_PENDING_FILE, NULL, NULL);
        if (check_turn(adding, pending, &why) && add_now(ops, adding, fresh, &why))
            return true;
        if (!adding->early || q_clock_mono_ms() >= deadline) {
            return q_propagate_error(error, &why);
        }
        g_usleep(ADD_LOOK_MS * 1000);
    }
}

CorosyncConf *
cluster_admit(Ops *ops, const ClusterAdmit *args, GError **error)
{
    CorosyncLink links[COROSYNC_LINKS] = { 0 };
    CfsClient *cfs = ops_cfs(ops, error);
    Adding adding = { .args = args, .links = links };
    CorosyncConf *fresh = NULL;

    if (cfs != NULL && check_token(cfs, args, error) && check_joiner(args, error)
        && cluster_parse_links(args->link, links, error) >= 0 && wait_settled(error))
        add_in_turn(ops, &adding, &fresh, error);
    corosync_links_clear(links);
    return fresh;
}

/* ------------------------------------------------------------------ the vote, or the end */

static bool
vote_change(CfsClient *cfs, CorosyncConf *conf, CfsTxn *txn, gpointer data, GError **error)
{
    const char *node = data;
    uint64_t version;
    JoinPending pending;
    GError *lost = NULL;
    g_autofree char *text = cluster_tree_text(cfs, JOIN_PENDING_FILE, &version, &lost);

    if (lost != NULL) {
        g_propagate_error(error, lost);
        return false;
    }
    if (!join_pending_get(text, node, &pending))
        return q_set_error(error, Q_ERROR_NOT_FOUND,
                           "the cluster no longer has a pending join of '%s'", node);
    g_autofree char *left = join_pending_remove(text, node);
    cfs_txn_if_version(txn, JOIN_PENDING_FILE, version);
    cfs_txn_write(txn, JOIN_PENDING_FILE, left);
    return corosync_conf_set_votes(conf, node, (uint32_t)pending.votes)
           || q_set_error(error, Q_ERROR_NOT_FOUND, "corosync.conf no longer lists '%s'", node);
}

bool
cluster_give_vote(CfsClient *cfs, const char *node, GError **error)
{
    return cluster_tree_change(cfs, vote_change, (gpointer)node, NULL, error);
}

typedef struct {
    const char *node, *secret, *state;
} Dropping;

static bool
drop_change(CfsClient *cfs, CorosyncConf *conf, CfsTxn *txn, gpointer data, GError **error)
{
    Dropping *dropping = data;
    uint64_t version;
    JoinPending pending;
    CorosyncNode node;
    GError *lost = NULL;
    g_autofree char *text = cluster_tree_text(cfs, JOIN_PENDING_FILE, &version, &lost);
    g_autoptr(GArray) before = corosync_conf_nodes(conf);
    guint count = before->len;

    if (lost != NULL) {
        g_propagate_error(error, lost);
        return false;
    }
    if (!join_pending_get(text, dropping->node, &pending)) {
        dropping->state = corosync_conf_node(conf, dropping->node, NULL) ? "member" : "absent";
        return q_set_error(error, Q_ERROR_NOT_FOUND, "no pending join of '%s'", dropping->node);
    }
    if (dropping->secret != NULL && !join_pending_knows(text, dropping->node, dropping->secret))
        return q_set_error(error, Q_ERROR_DENIED, "wrong secret for the join of '%s'",
                           dropping->node);
    dropping->state = "removed";
    g_autofree char *left = join_pending_remove(text, dropping->node);
    cfs_txn_if_version(txn, JOIN_PENDING_FILE, version);
    cfs_txn_write(txn, JOIN_PENDING_FILE, left);
    /* Never one that counts: its weight is in the majority. */
    if (corosync_conf_node(conf, dropping->node, &node) && node.votes == 0)
        corosync_conf_remove_node(conf, dropping->node);
    corosync_conf_fit_token(conf, count);
    return true;
}

bool
cluster_drop_pending(CfsClient *cfs, const char *node, const char *secret, const char **state,
                     GError **error)
{
    Dropping dropping = { node, secret, NULL };
    g_autoptr(GError) why = NULL;

    if (cluster_tree_change(cfs, drop_change, &dropping, NULL, &why)
        || (dropping.state != NULL && g_error_matches(why, Q_ERROR, Q_ERROR_NOT_FOUND))) {
        *state = dropping.state;
        return true;
    }
    return q_propagate_error(error, &why);
}
