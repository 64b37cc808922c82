#pragma once
#include "guest/config/call.h"
#include "guest/core/qemu_args.h"

/*
 * The firewall bridge and the veth pair of a NIC with firewall=1 (firewall/core/devices.h). They
 * exist whether the firewall is on or not, so switching it on interrupts no VM. The bridge's alias
 * is the NIC's MAC address, from which quorate-netd learns of a NIC that no file places here yet.
 */

/** guest_filter_create: the devices of @port, with neither the tap nor the NIC's bridge connected.
 *  Replaces any that are left over. */
bool guest_filter_create(const GuestPort *port, GError **error);

/** guest_filter_complete: creates those that are missing, and configures them for @port. A bridge
 *  that exists keeps its tracked connections. */
bool guest_filter_complete(const GuestPort *port, GError **error);

/** guest_filter_confirm: waits until quorate-netd filters these devices by the files that the
 *  caller can see. @warn: errors in these files go to the task's log. */
bool guest_filter_confirm(const GuestCall *call, const GuestPort *port, bool warn, GError **error);

bool guest_filter_exists(const char *tap);
void guest_filter_remove(const char *tap); /* fine if there are none */

/** guest_filter_zone: @zone: (out): the NIC's conntrack zone; 0 if it is not filtered */
bool guest_filter_zone(uint32_t vmid, int index, uint16_t *zone, GError **error);
