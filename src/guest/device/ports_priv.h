#pragma once
#include "firewall/core/devices.h"
#include "guest/device/ports.h"

/* What a port's wire is like: port_rules.c. */

/** guest_port_bridge: (transfer full): the bridge that the port joins: its own, or, for a VLAN
 * where that does not filter, one made for this VLAN over the same cards ("vmbr0v5"). */
char *guest_port_bridge(const GuestPort *port, GError **error);
/** guest_port_retire_bridge: removes the bridge and the uplinks that guest_port_bridge() made for
 *  the VLAN of @port, if no VM is on it. They would take that VLAN's frames from a VLAN-aware
 *  bridge. */
void guest_port_retire_bridge(const GuestPort *port);
FwDevices guest_port_devices(const char *tap);
/** guest_port_uplink: (transfer full): the device that is a port of the NIC's bridge: @tap, or the
 *  end of the veth pair of a filtered NIC. It carries the VLANs. */
char *guest_port_uplink(const char *tap);
char *guest_port_master(const char *tap); /* (transfer full) (nullable): its uplink's bridge now */
void guest_port_disable_ipv6(const char *ifname); /* the host must not respond on a VM's wire */
bool guest_port_set_vlan(const GuestPort *port, GError **error); /* on a bridge that filters */
/** guest_port_trunks: (transfer full) (element-type NetdevVlans): those whose tagged frames pass */
GArray *guest_port_trunks(const GuestPort *port);
char *guest_port_rate_table(const char *ifname);      /* (transfer full): its name in nftables */
int64_t guest_port_rate_bytes(const GuestPort *port); /* in a second; 0: no limit */
bool guest_port_set_rate(const GuestPort *port, GError **error);
bool guest_port_has_rate(const char *ifname);
void guest_port_forget_rate(const char *ifname);

/** guest_port_join: guest_port_connect() without the record, for a caller that has the lock */
bool guest_port_join(const GuestPort *port, GError **error);

/** guest_port_read: Returns: (transfer full) (nullable): by the VM's configuration, on any node */
GuestPort *guest_port_read(CfsClient *cfs, uint32_t vmid, int index);
