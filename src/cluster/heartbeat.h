#pragma once
#include <corosync/cmap.h>
#include <stdbool.h>
#include <stdint.h>

/**
 * cluster_heartbeat_arrives:
 * @stats: Corosync's map of statistics
 * @node_id: another node's number
 *
 * Known 0.8 s after a node was lost; its ring is formed anew without the node only after 2.2 s.
 *
 * Returns: whether any link to the node is up
 */
bool cluster_heartbeat_arrives(cmap_handle_t stats, uint32_t node_id);
