#pragma once
#include "ops/cluster/membership.h"

/*
 * The entry in corosync.conf of a dead member whose place a joining host takes.
 *
 * With the same addresses the entry stays as it is, with its votes: the new database counts only
 * once it has the cluster's state (S6). Corosync cannot change an address while it runs. So with
 * other addresses, one update removes the entry, and a second one adds it after every node has
 * reloaded the first. Both functions are for a ClusterChange, and set @again after the first.
 */

/**
 * cluster_replace_entry:
 * @previous: corosync.conf from before the replacement
 * @node: the joining host; receives the ID and the votes that it will have
 *
 * Errors: Q_ERROR_BUSY: the member may be alive
 */
bool cluster_replace_entry(CfsClient *cfs, CorosyncConf *conf, const char *previous,
                           const ClusterAdmit *args, CorosyncNode *node, bool *again,
                           GError **error);

/** cluster_restore_entry: gives node @name the entry that it has in @previous. */
bool cluster_restore_entry(CfsClient *cfs, CorosyncConf *conf, const char *previous,
                           const char *name, bool *again, GError **error);
