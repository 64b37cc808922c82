#pragma once
#include "base/error.h"

/**
 * netdev_neighbors_drop_waiting:
 *
 * Discards the packets that wait for ARP or NDP in this network namespace. They have left their
 * socket and passed its cgroup's filter, and would be sent if the link returned within 3 s.
 */
bool netdev_neighbors_drop_waiting(GError **error);
