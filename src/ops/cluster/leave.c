#include "ops/cluster/membership.h"
#include <errno.h>
#include <string.h>
#include <unistd.h>
#include "ops/cluster/certs.h"
#include "ops/cluster/delete.h"
#include "ops/cluster/tree.h"
#include "ops/keys/holders.h"
#include "cfs/client/join_record.h"
#include "cluster/corosync_key.h"
#include "cluster/join_client.h"
#include "cluster/join_state.h"
#include "cluster/join_token.h"
#include "guest/config/file.h"
#include "sys/clock.h"
#include "sys/file.h"
#include "sys/log.h"
#include "sys/service.h"
#include "sys/wait.h"

/* A node leaves as it came, in the other order: first its vote, then its entry, then its tree. */

#define ALONE_QUORUM_MS 30000
#define HANDOVER_MS 60000
#define HANDOVER_POLL_MS 100

typedef struct {
    const char *node, *secret;
} Leaving;

static bool
leave_change(CfsClient *cfs, CorosyncConf *conf, CfsTxn *txn, gpointer data, GError **error)
{
    const Leaving *leaving = data;
    uint64_t version;
    GError *lost = NULL;
    g_autofree char *text = cluster_tree_text(cfs, JOIN_PENDING_FILE, &version, &lost);

    if (lost != NULL) {
        g_propagate_error(error, lost);
        return false;
    }
    g_autofree char *more =
        join_pending_add(text, leaving->node, leaving->secret, 0, q_clock_wall_s());
    join_pending_set_field(&more, leaving->node, JOIN_PENDING_LEAVES, "1");
    cfs_txn_if_version(txn, JOIN_PENDING_FILE, version);
    cfs_txn_write(txn, JOIN_PENDING_FILE, more);
    return corosync_conf_set_votes(conf, leaving->node, 0);
}

/* A member other than us that answers, for the last word after our own cfsd is gone. */
static bool
find_member(CfsClient *cfs, const CorosyncConf *conf, const char *own, JoinState *state,
            GError **error)
{
    g_autoptr(GArray) nodes = corosync_conf_nodes(conf);

    for (guint i = 0; i < nodes->len; i++) {
        const CorosyncNode *node = &g_array_index(nodes, CorosyncNode, i);
        if (strcmp(node->name, own) == 0)
            continue;
        g_autofree char *print = cluster_certs_fingerprint(cfs, node->name, NULL);
        for (int link = 0; print != NULL && link < COROSYNC_LINKS; link++) {
            g_autoptr(JoinClient) client =
                node->addr[link] != NULL ? join_client_new(node->addr[link], print) : NULL;
            g_autofree char *shown = client != NULL ? join_client_look(client, NULL) : NULL;
            if (shown == NULL || strcmp(shown, print) != 0)
                continue;
            state->host = g_strdup(node->addr[link]);
            state->fingerprint = g_strdup(print);
            return true;
        }
    }
    return q_set_error(error, Q_ERROR_UNREACHABLE,
                       "no other member of the cluster responds on port %d", JOIN_PORT);
}

static bool
may_have_weight(CfsClient *cfs, const char *node)
{
    g_autoptr(JsonObject) quorum = cfs_client_call(cfs, "quorum", NULL, CFS_TIMEOUT_MS, NULL);
    JsonArray *voters = quorum != NULL ? q_json_array(quorum, "voters") : NULL;

    for (guint i = 0; voters != NULL && i < json_array_get_length(voters); i++) {
        JsonObject *voter = json_array_get_object_element(voters, i);
        if (strcmp(q_json_string(voter, "node", ""), node) == 0)
            return q_json_int(voter, "weight", 0) > 0;
    }
    return voters == NULL;
}

/* Until cfsd and Corosync have both dropped this node's vote, the others may need it. */
static bool
give_up_vote(Ops *ops, CfsClient *cfs, const JoinState *state, GError **error)
{
    Leaving leaving = { state->node, state->secret };
    g_autoptr(CorosyncConf) fresh = NULL;
    g_autoptr(GError) why = NULL;

    if (!cluster_tree_change(cfs, leave_change, &leaving, &fresh, error))
        return false;
    QWait wait = q_wait_begin(HANDOVER_MS, HANDOVER_POLL_MS);
    while (may_have_weight(cfs, state->node)) {
        if (!q_wait_pause(&wait, NULL))
            return q_set_error(error, Q_ERROR_BUSY,
                               "the cluster still counts this node's vote; repeat 'pvecm leave' "
                               "when the other nodes are online");
    }
    if (!cluster_wait_reload(fresh, &why))
        ops_warn(ops, "%s", why->message);
    ops_log(ops, "this node no longer has a vote");
    return true;
}

/* The cluster's tree becomes a backup, Corosync's files go, cfsd starts with an empty tree. */
static bool
become_alone(Ops *ops, JoinState *state, GError **error)
{
    if (!cluster_check_no_local_vms(error) || !join_state_enter(state, JOIN_REQUEST, error)
        || !q_service_stop(COROSYNC_SERVICE, error)
        || !join_swap_database(state, ops_say, ops, error))
        return false;
    if ((unlink(COROSYNC_CONF_FILE) != 0 && errno != ENOENT)
        || (unlink(COROSYNC_KEY_FILE) != 0 && errno != ENOENT))
        return q_set_error_errno(error, errno, "removing the files in " COROSYNC_DIR);
    unlink(COROSYNC_STAGED_KEY_FILE);
    unlink(COROSYNC_PREVIOUS_KEY_FILE);
    return q_service_start(CFSD_SERVICE, error) && join_finish(state, ops_say, ops, error)
           && cluster_wait_quorum(ALONE_QUORUM_MS, error);
}

/* Deleted while it was off, a node still takes itself for a member whom nobody answers. */
static bool
check_heard(CfsClient *cfs, GError **error)
{
    return cfs_quorate(cfs, NULL)
           || q_set_error(error, Q_ERROR_NO_QUORUM,
                          "no quorum: the others have to agree. If they have deleted this node, "
                          "clear it by hand: systemctl stop quorate-cfsd; systemctl stop corosync; "
                          "rm " COROSYNC_CONF_FILE " " COROSYNC_KEY_FILE
                          " /var/lib/pve-cluster/config.db*; reboot");
}

static bool
begin_leave(Ops *ops, const ClusterDelete *args, JoinState *state, GError **error)
{
    CfsClient *cfs = ops_cfs(ops, error);
    g_autoptr(CorosyncConf) conf = cfs != NULL ? cluster_tree_conf(cfs, NULL, error) : NULL;
    const CorosyncNode self = { .name = ops->node };

    join_state_clear(state);
    *state =
        (JoinState){ .node = g_strdup(ops->node), .secret = join_secret_new(), .leaves = true };
    if (conf == NULL || !check_heard(cfs, error))
        return false;
    join_record_note_origin(state, cfs);
    g_autoptr(GArray) members = corosync_conf_nodes(conf);
    if (members->len == 1) { /* there is no vote to hand over, and no member to notify */
        state->host = g_strdup("");
        state->fingerprint = g_strdup("");
        return cluster_check_removal(ops, conf, &self, args, error);
    }
    if (!find_member(cfs, conf, ops->node, state, error)
        || !cluster_check_removal(ops, conf, &self, args, error))
        return false;
    return args->dry_run || give_up_vote(ops, cfs, state, error);
}

/* The interrupted leave, or the administrator, has already cleared the node. */
static bool
is_alone(Ops *ops)
{
    CfsClient *cfs = access(COROSYNC_KEY_FILE, F_OK) != 0 ? ops_cfs(ops, NULL) : NULL;
    bool is_member = true;

    return cfs != NULL && cluster_tree_has(cfs, CLUSTER_CONF_PATH, &is_member, NULL) && !is_member;
}

/* The node may have been used since the interruption, so its present state decides. */
static bool
check_again(Ops *ops, const ClusterDelete *args, JoinState *state, GError **error)
{
    CfsClient *cfs = ops_cfs(ops, NULL);
    g_autoptr(CorosyncConf) conf = cfs != NULL ? cluster_tree_conf(cfs, NULL, NULL) : NULL;
    g_autoptr(GArray) members = conf != NULL ? corosync_conf_nodes(conf) : NULL;
    bool was_last = *state->host == '\0';
    CorosyncNode self;

    if (cfs == NULL)
        return !was_last || state->step >= JOIN_DATABASE
               || q_set_error(error, Q_ERROR_UNREACHABLE,
                              "cannot check that this node has no VMs: run 'systemctl start "
                              "quorate-cfsd', and repeat the command");
    if (conf != NULL && corosync_conf_node(conf, ops->node, &self) && self.votes > 0)
        return members->len > 1 ? begin_leave(ops, args, state, error)
                                : cluster_check_last_member(cfs, args->force, error);
    g_autoptr(GArray) vmids = guest_list(cfs, ops->node, error);
    return vmids != NULL
           && (vmids->len == 0 || args->force
               || q_set_error(error, Q_ERROR_BUSY,
                              "node '%s' still has guests: migrate them, or --force", ops->node));
}

static bool
resume_leave(Ops *ops, const ClusterDelete *args, JoinState *state, GError **error)
{
    bool is_cleared = is_alone(ops);

    if (!is_cleared && !check_again(ops, args, state, error))
        return false;
    ops_log(ops, "%s an interrupted leave",
            args->dry_run ? "dry run: would complete" : "completing");
    if (args->dry_run)
        return true;
    if (is_cleared)
        return join_finish(state, ops_say, ops, error);
    return become_alone(ops, state, error);
}

bool
cluster_leave(Ops *ops, const ClusterDelete *args, GError **error)
{
    g_autoptr(QFileLock) lock = q_file_lock(PVECM_LOCK_FILE, PVECM_LOCK_WAIT_MS, error);
    g_auto(JoinState) state = { 0 };
    g_autoptr(GError) why = NULL;

    if (lock == NULL || !join_state_load(&state, error))
        return false;
    bool is_obsolete = false;
    if (state.leaves && !cluster_record_check(&state, args->dry_run, &is_obsolete, error))
        return false;
    if (is_obsolete && !args->dry_run && !cluster_record_discard(ops, &state, error))
        return false;
    bool resumes = state.leaves && !is_obsolete;
    if (!(resumes ? resume_leave(ops, args, &state, error) : begin_leave(ops, args, &state, error)))
        return false;
    if (args->dry_run)
        return true;
    if (!resumes && !become_alone(ops, &state, error))
        return false;
    /* The member changes the keys only now, so that this node does not receive the new ones. */
    g_autofree char *said = *state.host != '\0'
                                ? cluster_join_request(&state, "/cluster/config/join-undo", &why)
                                : NULL;
    if (said == NULL && why != NULL)
        ops_warn(ops, "cannot remove its entry on '%s': %s; it expires within 10 minutes",
                 state.host, why->message);
    g_autoptr(CfsClient) alone = cfs_client_connect("pvecm", error);
    if (alone == NULL || !cluster_certs_ensure(alone, ops->node, NULL, error))
        return false;
    if (said != NULL)
        rotation_follow_at(ops, state.host);
    ops_log(ops, "node '%s' has left the cluster", ops->node);
    return true;
}

/* ------------------------------------------------------------------ once a minute */

struct ClusterUpkeep {
    GHashTable *seen; /* "NODE ADDED" → int64_t *: when this process first saw that entry */
};

ClusterUpkeep *
cluster_upkeep_new(void)
{
    ClusterUpkeep *upkeep = g_new0(ClusterUpkeep, 1);

    upkeep->seen = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    return upkeep;
}

/* Ten minutes of our own monotonic clock: nobody's wall clock decides. */
static void
end_pending(ClusterUpkeep *upkeep, CfsClient *cfs, const char *text, const char *node)
{
    JoinPending pending = { 0 };
    int64_t now_ms = q_clock_mono_ms();
    const char *state;
    g_autoptr(GError) error = NULL;

    join_pending_get(text, node, &pending);
    g_autofree char *key = g_strdup_printf("%s %" G_GINT64_FORMAT, node, pending.added_s);
    const int64_t *since_ms = g_hash_table_lookup(upkeep->seen, key);
    if (since_ms == NULL) {
        g_hash_table_insert(upkeep->seen, g_steal_pointer(&key), g_memdup2(&now_ms, sizeof now_ms));
        return;
    }
    if (now_ms - *since_ms < JOIN_PENDING_S * 1000LL)
        return;
    if (!cluster_drop_pending(cfs, node, NULL, &state, &error))
        q_warn("cannot remove the entry of '%s', which never completed its join: %s", node,
               error->message);
    else if (strcmp(state, "removed") == 0)
        q_notice("removed the entry of '%s': it did not complete its join within 10 minutes", node);
}

void
cluster_upkeep(ClusterUpkeep *upkeep, CfsClient *cfs, const char *node)
{
    g_autoptr(GError) error = NULL;

    if (!cluster_join_resume(node, &error))
        q_warn("completing the join: %s", error->message);
    g_autofree char *text = cluster_tree_text(cfs, JOIN_PENDING_FILE, NULL, NULL);
    g_auto(GStrv) nodes = join_pending_nodes(text);
    for (int i = 0; nodes[i] != NULL; i++)
        end_pending(upkeep, cfs, text, nodes[i]);
}
