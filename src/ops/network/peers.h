#pragma once
#include "network/core/change.h"
#include "ops/ops.h"

/* The required flows and devices (flows/required.h) that a node must keep across a network change.
 */
typedef struct NetworkPeers NetworkPeers;

/** network_peers_find: records and logs those that work now.
 *  Errors: Q_ERROR_CONFLICT if @change removes this node's address on a working link */
NetworkPeers *network_peers_find(Ops *ops, const NetworkChange *change, GError **error);
void network_peers_free(NetworkPeers *peers); /* NULL is fine */
G_DEFINE_AUTOPTR_CLEANUP_FUNC(NetworkPeers, network_peers_free)

/** network_peers_limit_isolation: how long all Corosync links may be silent; 0: no limit */
void network_peers_limit_isolation(NetworkPeers *peers, int limit_ms);

/** network_peers_check_isolation: call it often. Errors: Q_ERROR_UNREACHABLE after that limit */
[[nodiscard]] bool network_peers_check_isolation(NetworkPeers *peers, GError **error);

/** network_peers_wait: until each peer has responded since this call.
 *  Errors: Q_ERROR_UNREACHABLE names the others */
bool network_peers_wait(NetworkPeers *peers, Ops *ops, int timeout_ms, GError **error);
