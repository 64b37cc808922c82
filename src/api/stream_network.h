#pragma once
#include <gio/gio.h>
#include "api/method.h"

/*
 * The network through which guests and their disks go from node to node: datacenter.cfg may keep
 * them away from the cluster's own, "migration: secure,network=10.1.0.0/24", and `replication:`
 * likewise.
 */

/** stream_network: (transfer full) (nullable): CIDR of the first of @keys ("replication migration")
 *  that names one; NULL: the cluster's own */
char *stream_network(CfsClient *cfs, const char *keys);

/** stream_address_here: (transfer full): this node's address in @network. Errors:
 *  Q_ERROR_INVALID "this node has no address in network …" */
char *stream_address_here(const char *network, GError **error);

/** stream_address_there: (transfer full): the same of @node, which is asked. */
char *stream_address_there(ApiCall *call, const char *node, const char *network, GError **error);

/** stream_open: api_tunnel() by @network (nullable): a ReplicationOpen with the ApiCall as data. */
GIOStream *stream_open(const char *node, const char *network, const char *path, gpointer call,
                       GError **error);

extern const ApiMethod *const api_stream_network_methods[];
