#pragma once
#include <stdint.h>
#include "base/error.h"

/*
 * Votequorum's flag, in the main loop. It comes after CPG's view change and counts votes that store
 * nothing, so it may forbid but never allow (docs/internals/cfs-protocol.md). Corosync is looked
 * for every 50 ms while it is away; away counts as "not quorate".
 */
typedef struct ClusterVotequorum ClusterVotequorum;

/** @quorate: called at each change, first when Corosync was reached. */
typedef void (*ClusterQuorumFunc)(bool quorate, gpointer data);

ClusterVotequorum *cluster_votequorum_new(ClusterQuorumFunc changed, gpointer data);
void cluster_votequorum_free(ClusterVotequorum *votequorum); /* NULL is fine */
G_DEFINE_AUTOPTR_CLEANUP_FUNC(ClusterVotequorum, cluster_votequorum_free)

/** cluster_running_version: config_version of the file from which Corosync has its votes now.
 *  Waits for Corosync: not for the main loop. Returns: 0: it does not run */
uint64_t cluster_running_version(void);
