#pragma once
#include "guest/core/qemu_args.h"
#include "netdev/snapshot.h"

/* Compares a port's settings with the node's devices. It does no I/O. */

typedef enum {
    GUEST_PORT_NO_BRIDGE = 1 << 0,
    GUEST_PORT_BRIDGE_DOWN = 1 << 1,
    GUEST_PORT_NO_TRUNKS = 1 << 2, /* it has trunks, and its bridge is not VLAN-aware */
    GUEST_PORT_NO_FILTER = 1 << 3, /* its firewall devices are incomplete or bypassed */
    GUEST_PORT_DETACHED = 1 << 4,
    GUEST_PORT_DOWN = 1 << 5,
    GUEST_PORT_NO_VLANS = 1 << 6,
    GUEST_PORT_NO_VLAN_UPLINK = 1 << 7, /* of the bridge "vmbr0v5" */
    GUEST_PORT_SMALL_MTU = 1 << 8,
    GUEST_PORT_NO_RATE = 1 << 9,

    /* Only the administrator can fix these. */
    GUEST_PORT_BLOCKED = GUEST_PORT_NO_BRIDGE | GUEST_PORT_BRIDGE_DOWN | GUEST_PORT_NO_TRUNKS,
} GuestPortFault;

/** guest_port_check: Returns: a set of GuestPortFault; 0 also if there is no tap */
unsigned guest_port_check(const GuestPort *port, const NetdevSnapshot *snapshot);

/** guest_port_fault_text: Returns: (transfer full): the worst of @faults, with the VM and NIC */
char *guest_port_fault_text(const GuestPort *port, unsigned faults);
