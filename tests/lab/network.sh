#!/bin/bash
# What is planned for a node's network is applied as a whole, by ifupdown2, and the cluster stays.
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/network-lib.sh"
network_unpack
lab_up 2
network_install node1 ifupdown2
api() { on node2 pvesh "$@" --output-format json 2>&1; } # by way of the other node
has() { on node1 ip -br -4 addr show dev "$1" 2> /dev/null | grep -q " $2 "; }

port_of() { on node1 ip -br link show master "$1" up | grep -q "^$2 "; }

guest_create_idle node1 100 > /dev/null
on node1 qm start 100
drops=$(on node1 cat /sys/class/net/tap100i0/carrier_down_count)
api create /nodes/node1/network --iface vmbr7 --type bridge --cidr 10.9.9.1/24 --autostart 1 --mtu 1400 > /dev/null
! has vmbr7 10.9.9.1/24; ok "planned is not applied"
is "$(api set /nodes/node1/network)" '*UPID:node1:*:srvreload:networking:root@pam:*' "applying is a task"
has vmbr7 10.9.9.1/24; ok "the bridge is there"
same "$(on node1 cat /sys/class/net/vmbr7/mtu)" 1400 "as it was planned"
same "$(api get /nodes/node1/network/vmbr7 | jq -c '[.active, .cidr]')" '[1,"10.9.9.1/24"]' "and told so"
port_of vmbr0 tap100i0; ok "a running VM is still on its bridge"
same "$(on node1 cat /sys/class/net/tap100i0/carrier_down_count)" "$drops" "and its link never dropped"
on node1 ifreload -a
port_of vmbr0 tap100i0; ok "also after ifreload by hand"

on node1 qm set 100 --net1 virtio,bridge=vmbr7
on node1 ip link set tap100i1 nomaster
api set /nodes/node1/network/vmbr7 --type bridge --cidr 10.9.9.2/24 > /dev/null
api set /nodes/node1/network > /dev/null
has vmbr7 10.9.9.2/24 && ! has vmbr7 10.9.9.1/24; ok "another address takes the place of the first"
port_of vmbr7 tap100i1; ok "a NIC that is off its bridge is reconnected"
on node1 sh -c 'ifdown vmbr7; ifup vmbr7'
within 30 port_of vmbr7 tap100i1; ok "also after ifdown and ifup by hand"

api delete /nodes/node1/network/vmbr7 > /dev/null
is "$(api set /nodes/node1/network)" "*takes down bridge 'vmbr7', which running VMs use (VM 100 net1)*" "a bridge in use is not removed"
port_of vmbr7 tap100i1; ok "and keeps its VM"
on node1 qm stop 100
api set /nodes/node1/network > /dev/null
! on node1 test -e /sys/class/net/vmbr7; ok "what is removed goes"
has vmbr0 10.77.0.1/24; ok "the cluster's own network is as it was"
is "$(on node1 pvecm status)" "*Quorate:*Yes*" "and so is the cluster"
