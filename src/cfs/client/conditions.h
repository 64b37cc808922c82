#pragma once
#include "base/node_condition.h"
#include "cfs/client/client.h"

/* Publishing and reading node conditions (base/node_condition.h) through quorate-cfsd. */

/**
 * cfs_conditions_publish:
 * @source: names the publisher, such as "clock"
 * @conditions: (element-type NodeCondition): replaces all earlier ones of @source
 *
 * They end when @client disconnects, so call this after every connect and on every change.
 */
bool cfs_conditions_publish(CfsClient *client, const char *source, const GPtrArray *conditions,
                            GError **error);

/** cfs_conditions_arguments: (transfer full): the same for cfs_client_send() of "status.set" */
JsonObject *cfs_conditions_arguments(const char *source, const GPtrArray *conditions);

/**
 * cfs_client_set_relay:
 *
 * For the clients that take VMs off this node or report its faults. While its database cannot be
 * written, another node commits their updates (cfs/host/relay.h), and they see quorum if that is
 * possible.
 *
 * Returns: the previous setting
 */
bool cfs_client_set_relay(CfsClient *client, bool relay);

/** cfs_conditions_read: (transfer full) (element-type NodeCondition): of @node, or of this node if
 *  it is %NULL; empty if they are unknown. Those of an offline node are the last it published. */
GPtrArray *cfs_conditions_read(CfsClient *client, const char *node);
