#pragma once
#include "guest/core/qemu_args.h"

/* Network ports of guests on this node: tap devices on bridges. They exist before QEMU opens them
 * and are removed after its end. */

/** guest_ports_make: all of @ports, up and on their bridges. Undoes what it did if one fails. */
bool guest_ports_make(GPtrArray *ports, GError **error);

/** guest_ports_remove: every tap device of @vmid ("tap100i0"), also those of a crashed QEMU. */
void guest_ports_remove(uint32_t vmid);

/** guest_ports_pull: the same from under a QEMU that was killed and still has them; what stays is
 *  left to guest_ports_remove(). */
void guest_ports_pull(uint32_t vmid);

/* Single ones, for a guest that runs. @id: "net0". */
bool guest_port_make(const GuestPort *port, GError **error);
bool guest_port_change(const GuestPort *port, GError **error); /* other bridge, VLAN or rate */
void guest_port_remove(uint32_t vmid, const char *id);
