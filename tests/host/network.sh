#!/bin/bash
# Applying a network change with ifupdown and bridge-utils leaves running VMs connected, and tagged VLANs reach the wire.
. "$(dirname "$0")/lib.sh"
bed_up 2

port_of() { on node1 ip -br link show master "$1" up | grep -q "^$2[ @]"; } # BRIDGE INTERFACE
change() { on node1 pvesh set /nodes/node1/network/vmbr0 --type bridge "$@" && on node1 pvesh set /nodes/node1/network; }

on node1 qm create 130 --memory 16 --vga none --startup down=1 --net0 virtio,bridge=vmbr0 --net1 virtio,bridge=vmbr0,tag=5 \
    "${guest_idle[@]}"
on node1 qm start 130;                          ok "a VM starts with an untagged and a tagged NIC" || exit

is "$(change --mtu 1500 2>&1)" "*reconnected VM 130 net0 to vmbr0*" "a change that recreates the bridge is applied"
port_of vmbr0 tap130i0 && port_of vmbr0v5 tap130i1 && port_of vmbr0v5 eth0.5; ok "both NICs are connected"

change --bridge_vlan_aware 1 --bridge_vids 2-10 > /dev/null; ok "the bridge becomes VLAN-aware"
port_of vmbr0 tap130i0 && port_of vmbr0 tap130i1; ok "both NICs are on it"
is "$(on node1 bridge vlan show dev tap130i1)" "*5 PVID*" "the tagged one in its VLAN"
! on node1 test -e /sys/class/net/eth0.5;       ok "the VLAN's own uplink is removed"

# A port in VLAN 5 stands for the VM, whose firmware sends nothing.
on node1 sh -ec 'ip link add probe type veth peer name probe-port; ip link set probe-port master vmbr0 up
    bridge vlan add dev probe-port vid 5 pvid untagged; ip address add 10.5.0.1/24 dev probe; ip link set probe up'
on node2 sh -ec 'ip link add link eth0 name eth0.5 type vlan id 5; ip address add 10.5.0.2/24 dev eth0.5; ip link set eth0.5 up'
within 120 on node1 ping -c 1 -W 5 10.5.0.2;    ok "a tagged packet reaches the other host"
on node1 qm stop 130
