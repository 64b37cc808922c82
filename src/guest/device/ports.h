#pragma once
#include "guest/config/call.h"
#include "guest/core/qemu_args.h"

/* Network ports of guests on this node: tap devices on bridges. They exist before QEMU opens them
 * and are removed after its end. With firewall=1, the devices of port_filter.h lie in between.
 * Each port has a record (port_record.h), by which quorate-netd keeps it attached. */

/** guest_ports_make: all of @ports, up and on their bridges. Undoes what it did if one fails. */
bool guest_ports_make(const GuestCall *call, GPtrArray *ports, GError **error);

/** guest_ports_remove: every tap device of @vmid ("tap100i0"), also those of a crashed QEMU. */
void guest_ports_remove(uint32_t vmid);

/** guest_ports_pull: the same from under a QEMU that was killed and still has them; what stays is
 *  left to guest_ports_remove(). */
void guest_ports_pull(uint32_t vmid);

/* Single ones, for a guest that runs. @id: "net0". */
bool guest_port_make(const GuestCall *call, const GuestPort *port, GError **error);
/** guest_port_change: to another bridge, VLAN, MAC address, rate or value of `firewall`.
 *  @only_rate: the port stays on its bridge */
bool guest_port_change(const GuestCall *call, const GuestPort *port, bool only_rate,
                       GError **error);
void guest_port_remove(uint32_t vmid, const char *id);

/** guest_port_connect: puts the existing tap of @port on its bridge and VLAN, through its firewall
 *  bridge if it has one. It does not raise the tap. */
bool guest_port_connect(const GuestPort *port, GError **error);

/** guest_ports_set_up: takes every tap device of @vmid down or up; it stays in its bridge.
 *  quorate-netd leaves a tap alone that was taken down like this. It takes no lock. */
bool guest_ports_set_up(uint32_t vmid, bool up);

/** guest_port_check_trunks: Errors: Q_ERROR_UNSUPPORTED if its bridge cannot pass its trunks */
[[nodiscard]] bool guest_port_check_trunks(const GuestPort *port, GError **error);
