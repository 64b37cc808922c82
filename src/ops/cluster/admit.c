#include "ops/cluster/membership.h"
#include <stdlib.h>
#include <string.h>
#include "access/keys.h"
#include "cfs/client/cluster_version.h"
#include "cfs/client/queries.h"
#include "ops/cluster/delete.h"
#include "ops/cluster/hosts.h"
#include "ops/cluster/local_edit.h"
#include "ops/cluster/replace.h"
#include "ops/cluster/tree.h"
#include "cluster/cluster_paths.h"
#include "cluster/join_token.h"
#include "cluster/probe.h"
#include "cluster/quorum_status.h"
#include "storage/medium.h"
#include "sys/clock.h"
#include "sys/file.h"
#include "sys/version.h"
#include "sys/wait.h"

#define CLOCK_SLACK_MS 5000 /* between joiner and member */
/* Nodes that join at once are taken in one after the other: rings that form while others do can
 * keep Corosync busy for ever. Who has not come after a while holds up nobody. All waits together
 * stay below JOIN_CALL_TIMEOUT_S. */
#define ADD_TURN_MS 90000
#define ADD_LOOK_MS 200
#define ADD_LOCK_MS 20000 /* its holder may wait for quorum */
#define ADD_FRESH_S 30
#define ADD_RELOAD_MS 5000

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
        if (ABS(ahead_ms) > CLOCK_SLACK_MS) {
            q_set_error(
                error, Q_ERROR_INVALID,
                "the new node's clock is %.1f s %s this node's; synchronize it first (chrony)",
                (double)ABS(ahead_ms) / 1000, ahead_ms > 0 ? "ahead of" : "behind");
            return q_error_add_reason(error, Q_REASON_CLOCK_SKEW);
        }
    }
    return true;
}

static bool
check_release(CfsClient *cfs, const ClusterAdmit *args, GError **error)
{
    int format = args->version != NULL ? format_version_of(args->version) : 0;

    if (format == 0)
        return true;
    g_autoptr(ClusterVersion) cluster = cluster_version_read(cfs, error);
    return cluster != NULL
           && format_version_check_node(cluster->version, args->node, format, error);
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
    bool again; /* (out) a replacement needs its second update */
    bool spent; /* the first one has consumed the token */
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
spend_token(CfsClient *cfs, const char *token, CfsTxn *txn, GError **error)
{
    uint64_t version;
    g_autofree char *old = cfs_read_or_empty(cfs, JOIN_TOKENS_FILE, &version, error);
    g_autofree char *left =
        old != NULL ? join_tokens_spend(old, token, q_clock_wall_s(), error) : NULL;

    if (left == NULL)
        return false;
    cfs_txn_if_version(txn, JOIN_TOKENS_FILE, version);
    cfs_txn_write(txn, JOIN_TOKENS_FILE, left);
    return true;
}

/* A new node gets its vote when its tree is durable (S4), so one that never starts costs nothing.
 * Returns: (transfer full): @pending with the node */
static char *
add_entry(CfsClient *cfs, CorosyncConf *conf, Adding *adding, const char *pending, GError **error)
{
    const ClusterAdmit *args = adding->args;
    CorosyncNode node = { .name = args->node, .id = (uint32_t)args->nodeid, .votes = 0 };
    g_autofree char *previous = join_pending_field(pending, args->node, JOIN_PENDING_REPLACES);
    bool known = previous != NULL || corosync_conf_node(conf, args->node, NULL);
    bool replaces = args->replace || (args->force && known);

    if (known && !replaces) {
        q_set_error(
            error, Q_ERROR_EXISTS,
            "can't add existing node '%s'; to take the place of a dead member, use --replace 1",
            args->node);
        return NULL;
    }
    if (replaces && previous == NULL)
        previous = corosync_conf_text(conf);
    for (int i = 0; i < COROSYNC_LINKS; i++)
        node.addr[i] = adding->links[i].addr;
    if (replaces ? !cluster_replace_entry(cfs, conf, previous, args, &node, &adding->again, error)
                 : !corosync_conf_add_node(conf, &node, args->new_node_ip, error))
        return NULL;
    g_autofree char *secret =
        args->join_secret != NULL ? g_strdup(args->join_secret) : join_secret_new();
    char *more = join_pending_add(pending, args->node, secret, replaces ? node.votes : args->votes,
                                  q_clock_wall_s());
    join_pending_set_field(&more, args->node, JOIN_PENDING_REPLACES, previous);
    return more;
}

static bool
add_change(CfsClient *cfs, CorosyncConf *conf, CfsTxn *txn, gpointer data, GError **error)
{
    static const char *const folders[] = { "qemu-server", "lxc", "priv" };
    Adding *adding = data;
    const ClusterAdmit *args = adding->args;
    g_autoptr(GArray) before = corosync_conf_nodes(conf);
    g_autofree char *own = g_strdup_printf("nodes/%s", args->node);
    uint64_t version;
    g_autofree char *pending = cfs_read_or_empty(cfs, JOIN_PENDING_FILE, &version, error);
    bool had_directory;

    adding->again = false;
    if (pending == NULL || !check_turn(adding, pending, error)
        || !cluster_tree_has(cfs, own, &had_directory, error)
        || (args->token != NULL && !adding->spent && !spend_token(cfs, args->token, txn, error)))
        return false;
    g_autofree char *more = add_entry(cfs, conf, adding, pending, error);
    if (more == NULL)
        return false;
    join_pending_set_field(&more, args->node, JOIN_PENDING_CREATED, had_directory ? NULL : "1");
    cfs_txn_if_version(txn, JOIN_PENDING_FILE, version);
    cfs_txn_write(txn, JOIN_PENDING_FILE, more);
    corosync_conf_fit_token(conf, before->len);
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
           || q_wrap_error(error, why, Q_ERROR_NO_QUORUM,
                           "cluster not ready: %s; 'pvecm status' there shows the missing nodes",
                           why->message);
}

static bool
add_dry_run(CfsClient *cfs, Adding *adding, CorosyncConf **present, GError **error)
{
    g_autoptr(CorosyncConf) conf = cluster_tree_conf(cfs, NULL, error);
    g_autoptr(CorosyncConf) trial = conf != NULL ? corosync_conf_copy(conf) : NULL;
    g_autoptr(CfsTxn) discarded = cfs_txn_new();

    if (conf == NULL || !corosync_conf_check_present(conf, error)
        || !add_change(cfs, trial, discarded, adding, error)
        || !corosync_conf_check(trial, NULL, error))
        return false;
    *present = g_steal_pointer(&conf);
    return true;
}

/* The new node may get the ID of one that was just deleted, and Corosync refuses a reload that
 * changes an ID's address. A file that stays unloaded is no obstacle: the next one may repair it.
 */
static void
wait_last_reload(CfsClient *cfs)
{
    g_autoptr(CorosyncConf) conf = cluster_tree_conf(cfs, NULL, NULL);
    QWait wait = q_wait_begin(ADD_RELOAD_MS, ADD_LOOK_MS);

    while (conf != NULL && !quorum_has_loaded((uint64_t)corosync_conf_version(conf))
           && q_wait_pause(&wait, NULL))
        continue;
}

static bool
add_now(Ops *ops, Adding *adding, CorosyncConf **fresh, GError **error)
{
    g_autoptr(QFileLock) lock = q_file_lock(PVECM_LOCK_FILE, ADD_LOCK_MS, error);

    adding->early = false;
    if (lock == NULL || !check_reachable(ops, adding->args, adding->links, error))
        return false;
    if (adding->args->dry_run)
        return add_dry_run(ops_cfs(ops, NULL), adding, fresh, error);
    wait_last_reload(ops_cfs(ops, NULL));
    while (cluster_tree_change(ops_cfs(ops, NULL), add_change, adding, fresh, error)) {
        if (!adding->again) {
            /* Before the new host reads the tree. Otherwise its storages need `pvesm adopt`. */
            Q_BEST_EFFORT(storage_media_forget_node(ops_cfs(ops, NULL), adding->args->node,
                                                    adding->args->replace, NULL));
            return true;
        }
        g_clear_pointer(fresh, corosync_conf_free);
        if (adding->spent)
            return q_set_error(error, Q_ERROR_CONFLICT,
                               "the entry of node '%s' was changed meanwhile; try again",
                               adding->args->node);
        adding->spent = true;
    }
    return false;
}

static bool
add_in_turn(Ops *ops, Adding *adding, CorosyncConf **fresh, GError **error)
{
    QWait wait = q_wait_begin(ADD_TURN_MS, ADD_LOOK_MS);

    while (true) {
        g_autoptr(GError) why = NULL;
        g_autofree char *pending =
            cluster_tree_text(ops_cfs(ops, NULL), JOIN_PENDING_FILE, NULL, NULL);
        if (check_turn(adding, pending, &why) && add_now(ops, adding, fresh, &why))
            return true;
        if (!adding->early || !q_wait_pause(&wait, NULL)) {
            return q_propagate_error(error, &why);
        }
    }
}

/* A caller with a secret undoes its join itself. */
static void
undo_admission(Ops *ops, const ClusterAdmit *args)
{
    CfsClient *cfs = args->join_secret == NULL ? ops_cfs(ops, NULL) : NULL;
    g_autoptr(GError) error = NULL;
    const char *state = NULL;

    if (cfs != NULL && !cluster_drop_pending(cfs, args->node, NULL, &state, &error))
        ops_warn(ops, "node '%s' stays in corosync.conf: %s", args->node, error->message);
}

CorosyncConf *
cluster_admit(Ops *ops, const ClusterAdmit *args, GError **error)
{
    CorosyncLink links[COROSYNC_LINKS] = { 0 };
    CfsClient *cfs = ops_cfs(ops, error);
    Adding adding = { .args = args, .links = links };
    CorosyncConf *fresh = NULL;

    if (cfs != NULL && check_token(cfs, args, error) && check_joiner(args, error)
        && check_release(cfs, args, error) && cluster_parse_links(args->link, links, error) >= 0
        && wait_settled(error) && local_edit_check_join(cfs, error))
        add_in_turn(ops, &adding, &fresh, error);
    /* A Corosync that only some members know keeps them from forming a ring, and so from loading
     * the file that would end that. Their leases would expire. */
    if (fresh != NULL && !args->dry_run && !cluster_wait_reload(fresh, error)) {
        g_clear_pointer(&fresh, corosync_conf_free);
        undo_admission(ops, args);
    }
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
    /* With the old ticket key, a replaced host could fetch corosync.conf and return. */
    g_autofree char *previous = join_pending_field(text, node, JOIN_PENDING_REPLACES);
    if ((previous != NULL && !keys_replace(txn, error))
        || !cluster_hosts_append(cfs, txn, node, error))
        return false;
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
    bool again, has_left;
} Dropping;

static bool
drop_entry(CfsClient *cfs, CorosyncConf *conf, CfsTxn *txn, Dropping *dropping, const char *pending,
           GError **error)
{
    const char *name = dropping->node;
    g_autofree char *previous = join_pending_field(pending, name, JOIN_PENDING_REPLACES);
    g_autofree char *created = join_pending_field(pending, name, JOIN_PENDING_CREATED);
    g_autofree char *leaves = join_pending_field(pending, name, JOIN_PENDING_LEAVES);
    CorosyncNode node;

    dropping->again = dropping->has_left = false;
    if (previous != NULL)
        return cluster_restore_entry(cfs, conf, previous, name, &dropping->again, error);
    /* Never one that counts: its weight is in the majority. */
    if (!corosync_conf_node(conf, name, &node) || node.votes > 0)
        return true;
    /* After an interrupted command, the node may have stayed online and received VMs. */
    if (!cluster_check_offline(&node, NULL) && !cluster_check_idle(cfs, &node, error))
        return false;
    corosync_conf_remove_node(conf, name);
    dropping->has_left = leaves != NULL;
    if (dropping->has_left)
        return cluster_retire_node(cfs, txn, name, error);
    return created == NULL || cluster_remove_directory(cfs, txn, name, false, error);
}

static bool
drop_change(CfsClient *cfs, CorosyncConf *conf, CfsTxn *txn, gpointer data, GError **error)
{
    Dropping *dropping = data;
    uint64_t version;
    JoinPending pending;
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
    if (!drop_entry(cfs, conf, txn, dropping, text, error))
        return false;
    dropping->state = "removed";
    g_autofree char *left = join_pending_remove(text, dropping->node);
    cfs_txn_if_version(txn, JOIN_PENDING_FILE, version);
    if (!dropping->again)
        cfs_txn_write(txn, JOIN_PENDING_FILE, left);
    corosync_conf_fit_token(conf, count);
    return true;
}

bool
cluster_drop_pending(CfsClient *cfs, const char *node, const char *secret, const char **state,
                     GError **error)
{
    Dropping dropping = { node, secret, NULL };
    g_autoptr(GError) why = NULL;

    bool done =
        cluster_tree_change(cfs, drop_change, &dropping, NULL, &why)
        && (!dropping.again || cluster_tree_change(cfs, drop_change, &dropping, NULL, &why));
    if (done && dropping.has_left)
        cluster_end_maintenance(cfs, node);
    if (done || (dropping.state != NULL && g_error_matches(why, Q_ERROR, Q_ERROR_NOT_FOUND))) {
        *state = dropping.state;
        return true;
    }
    return q_propagate_error(error, &why);
}
