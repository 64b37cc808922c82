#pragma once
#include "ops/ops.h"

/*
 * The network through which guests and their disks go from node to node: datacenter.cfg may keep
 * them away from the cluster's own, "migration: secure,network=10.1.0.0/24", and `replication:`
 * likewise.
 */

/** stream_address_there: (transfer full): q_local_address() of @node, which is asked. */
char *stream_address_there(Ops *ops, const char *node, const char *network, GError **error);

/** stream_open: a tunnel through @network (nullable): a ReplicationOpen with the Ops as data. */
GIOStream *stream_open(const char *node, const char *network, const char *path, gpointer data,
                       GError **error);

/** stream_open_insecure: likewise, but the data is not encrypted if the other node supports that.
 */
GIOStream *stream_open_insecure(const char *node, const char *network, const char *path,
                                gpointer data, GError **error);

/** stream_detour_network: (transfer full) (nullable): a network of one address of @node, on another
 *  Corosync link, if its usual address is behind a faulty link or a lost uplink. May take seconds.
 */
char *stream_detour_network(CfsClient *cfs, const char *node);
