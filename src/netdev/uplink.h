#pragma once
#include "netdev/link.h"
#include "network/core/interfaces.h"

/**
 * netdev_lost_uplink:
 * @links: (element-type NetdevLink): all devices of the node
 * @configured: /etc/network/interfaces
 *
 * An uplink is a port of @bridge that leads out of the node, directly or through VLAN devices, veth
 * pairs and other bridges. A bridge that has none and is configured with none is internal.
 *
 * Returns: (transfer full) (nullable): the cause, if no uplink of @bridge has a carrier
 */
char *netdev_lost_uplink(const GArray *links, const NetdevLink *bridge,
                         const Interfaces *configured);
