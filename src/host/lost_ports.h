#pragma once
#include "netdev/link.h"
#include "network/core/interfaces.h"

/* A NIC's name follows from its slot and its driver, so a new kernel or card can change it. */
typedef struct {
    char *bridge;   /* (nullable): NULL for a NIC that has a fixed address itself */
    char *name;     /* of the port, or of the NIC below it if the port is a bond or a VLAN */
    char *new_name; /* (nullable): of the unconfigured NIC that it most likely is */
} LostPort;

/**
 * lost_ports_find:
 * @links: (element-type NetdevLink): all devices of the node
 * @alt_names: their alternative names, as keys
 *
 * Returns: (transfer full) (element-type LostPort): of the bridges that exist or start at boot,
 *   and the NICs with a fixed address that seem to have a new name
 */
GPtrArray *lost_ports_find(const Interfaces *file, const GArray *links, GHashTable *alt_names);
