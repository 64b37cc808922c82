#pragma once
#include "cfs/client/client.h"

/* The lists of the hosts that have been a node: cluster/host_id.h. */

/** cluster_hosts_read: (transfer full): the list of @node; "" if there is none */
char *cluster_hosts_read(CfsClient *cfs, const char *node);

/** cluster_hosts_append: adds to @txn that this host is now @node */
bool cluster_hosts_append(CfsClient *cfs, CfsTxn *txn, const char *node, GError **error);

/** cluster_hosts_record: commits the same */
bool cluster_hosts_record(CfsClient *cfs, const char *node, GError **error);

/** cluster_hosts_ensure: begins the list of a node that joined with an earlier release */
bool cluster_hosts_ensure(CfsClient *cfs, const char *node, GError **error);

/** cluster_exclude_if_replaced: stops Corosync for good if @hosts has a later host than this one.
 *  Returns: whether it has */
bool cluster_exclude_if_replaced(const char *hosts);
