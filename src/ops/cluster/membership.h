#pragma once
#include "cluster/corosync_conf.h"
#include "cluster/join_client.h"
#include "cluster/join_state.h"
#include "ops/ops.h"

/* Creating a cluster, and adding and removing nodes. Each operation takes pvecm's lock itself. The
 * fields of the structs are the parameters of pvecm; `link` has COROSYNC_LINKS elements, NULL where
 * none is given. */

typedef struct {
    char *clustername;
    char **link;
    int64_t nodeid, votes, token_coefficient;
} ClusterCreate;

[[nodiscard]] bool cluster_create_check(Ops *ops, const ClusterCreate *args,
                                        GError **error); /* changes nothing */
bool cluster_create(Ops *ops, const ClusterCreate *args, GError **error);

typedef struct {
    char *hostname, *fingerprint, *password, *token;
    char **link;
    int64_t nodeid, votes;
    bool force, abort, replace, dry_run;
    bool rotate_keys;   /* ignored */
    char **storage_cfg; /* (optional): a dry run replaces it with the cluster's file, or NULL */
} ClusterJoin;

/** cluster_join: joins this node to a cluster. A failure is rolled back on both sides. */
bool cluster_join(Ops *ops, const ClusterJoin *args, GError **error);
/** cluster_join_abort: rolls back an interrupted join. */
bool cluster_join_abort(Ops *ops, const ClusterJoin *args, GError **error);

typedef struct {
    char *node, *new_node_ip, *join_secret, *version, *token;
    char **link;
    int64_t nodeid, votes, apiversion, now_ms, probe_port;
    bool force, replace, dry_run;
    bool has_now; /* now_ms was given */
} ClusterAdmit;

/** cluster_admit: the member's side of a join: adds the node, without a vote, and waits until
 *  Corosync knows it on every online node.
 *  Returns: (transfer full): the new corosync.conf; after a dry run the present one */
CorosyncConf *cluster_admit(Ops *ops, const ClusterAdmit *args, GError **error);

typedef struct {
    char **addresses; /* one network as CIDR, or NODE=ADDRESS for every node */
    int64_t link;     /* -1: the lowest free number */
    int64_t priority;
} ClusterAddLink;

/** cluster_add_link: adds a Corosync link to the running cluster, and waits until it is up. */
bool cluster_add_link(Ops *ops, const ClusterAddLink *args, GError **error);

/** cluster_warn_single_link: logs a warning if Corosync has only one link. */
void cluster_warn_single_link(Ops *ops);

typedef struct {
    char *node;
    bool force, dry_run;
    bool rotate_keys; /* ignored */
} ClusterDelete;

/** cluster_leave: takes this node out of the cluster, or completes that. Ignores @args->node. */
bool cluster_leave(Ops *ops, const ClusterDelete *args, GError **error);

/** cluster_delete_node: removes a node that is switched off for good. */
bool cluster_delete_node(Ops *ops, const ClusterDelete *args, GError **error);

/** cluster_recover: continues without the nodes in @lost, which held the majority. */
bool cluster_recover(Ops *ops, char **lost, GError **error);

/** cluster_upkeep: once a minute by apid, in a thread: ends entries of nodes that never completed
 *  their join (ten minutes after this process first saw them), completes a join of this node that
 *  was interrupted after its vote was asked for. Says what it did in the log. */
typedef struct ClusterUpkeep ClusterUpkeep;
ClusterUpkeep *cluster_upkeep_new(void);
void cluster_upkeep(ClusterUpkeep *upkeep, CfsClient *cfs, const char *node);

/* ------------------------------------------------------------------ steps that they share */

/** cluster_join_login: (transfer full): a client of the member in @args, whose certificate is
 *  accepted. It is logged in as root unless @args has a token. */
JoinClient *cluster_join_login(Ops *ops, const ClusterJoin *args, GError **error);

/** cluster_join_request: posts the node and secret of @state to @path on the member in @state.
 *  Returns: (transfer full): the response, a string */
char *cluster_join_request(const JoinState *state, const char *path, GError **error);

/** cluster_parse_links: Returns: how many are given; -1 with @error. */
int cluster_parse_links(char **given, CorosyncLink links[COROSYNC_LINKS], GError **error);

/** cluster_check_own_name: may this host be called as it is, in a cluster that it founds or joins?
 */
[[nodiscard]] bool cluster_check_own_name(Ops *ops, GError **error);

/** cluster_write_key: Corosync's key, new; 0400. Errors: Q_ERROR_EXISTS. */
bool cluster_write_key(const char *path, GError **error);

/** cluster_give_vote: this node's own vote, once its tree is the cluster's (safety.md S4). */
bool cluster_give_vote(CfsClient *cfs, const char *node, GError **error);

/** cluster_drop_pending: undoes the join of @node, or completes its leaving.
 *  @secret: (nullable): must be the one with which it was added; Q_ERROR_DENIED.
 *  @state: (out): "removed", "member" (it has its vote), "absent" */
bool cluster_drop_pending(CfsClient *cfs, const char *node, const char *secret, const char **state,
                          GError **error);

/** cluster_join_resume: completes an interrupted join whose vote was asked for. */
bool cluster_join_resume(const char *node, GError **error);

/** cluster_record_check: whether the record of an interrupted join or leave is from before the
 *  node's present cluster. Starts quorate-cfsd if that is needed to find out, unless @dry_run. */
[[nodiscard]] bool cluster_record_check(const JoinState *state, bool dry_run, bool *is_obsolete,
                                        GError **error);

/** cluster_record_discard: ends an obsolete record. A database that it set aside becomes a backup.
 */
bool cluster_record_discard(Ops *ops, JoinState *state, GError **error);
