#pragma once
#include "ops/cluster/membership.h"

/* The steps that `pvecm delnode`, `pvecm leave` and the replacement of a node share. */

/** cluster_check_offline: Errors: Q_ERROR_BUSY: @node is in Corosync's membership */
[[nodiscard]] bool cluster_check_offline(const CorosyncNode *node, GError **error);

/** cluster_check_idle: S4. Errors: Q_ERROR_BUSY: @node holds its HA lease, or may run a VM */
[[nodiscard]] bool cluster_check_idle(CfsClient *cfs, const CorosyncNode *node, GError **error);

/** cluster_check_no_local_vms: before this host's /etc/pve is exchanged, after which its VMs would
 *  be killed for lack of a run record. Errors: Q_ERROR_BUSY */
[[nodiscard]] bool cluster_check_no_local_vms(GError **error);

/** cluster_has_online_majority: whether the online nodes have most of the votes of @conf.
 *  @without: (nullable): a node that does not count at all */
bool cluster_has_online_majority(CfsClient *cfs, const CorosyncConf *conf, const char *without);

/** cluster_check_last_member: whether the cluster's configuration may be discarded.
 *  Errors: Q_ERROR_BUSY */
[[nodiscard]] bool cluster_check_last_member(CfsClient *cfs, bool force, GError **error);

/** cluster_check_removal: all checks before @node is removed. Warns of what stays behind, and logs
 *  the result of a dry run. */
[[nodiscard]] bool cluster_check_removal(Ops *ops, const CorosyncConf *conf,
                                         const CorosyncNode *node, const ClusterDelete *args,
                                         GError **error);

/** cluster_void_runs: S57: a VM that is only suspended on @node must never be resumed. */
bool cluster_void_runs(CfsClient *cfs, const CorosyncNode *node, GError **error);

/** cluster_retire_node: adds to the update that removes a former member's entry: a new ticket key,
 *  and the move of its directory. Call cluster_end_maintenance() after the commit. */
bool cluster_retire_node(CfsClient *cfs, CfsTxn *txn, const char *name, GError **error);
void cluster_end_maintenance(CfsClient *cfs, const char *node);

/** cluster_remove_directory: adds the removal of nodes/@name to @txn, unless it has VMs.
 *  @keep: moves it to priv/removed-nodes instead */
bool cluster_remove_directory(CfsClient *cfs, CfsTxn *txn, const char *name, bool keep,
                              GError **error);
