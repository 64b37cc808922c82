#!/bin/bash
# A change of a node's network is applied, and one that cuts a Corosync link is rolled back. network-rollback.sh has the other cases.
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/lab/network-lib.sh
. "$(dirname "$0")/network-lib.sh"
network_unpack
lab_up 3
network_install node1 ifupdown; ok "node1 has ifupdown" || exit

network=/nodes/node1/network
apply() { on node2 pvesh set $network "$@" 2>&1; }

guest_create_idle node1 100 > /dev/null && on node1 qm start 100; ok "a VM runs" || exit
on node2 pvesh create $network --iface vmbr7 --type bridge --cidr 10.9.9.1/24 --autostart 1 && ! has_address node1 vmbr7 10.9.9.1/24
ok "a new bridge is only planned"
is "$(apply)" "*is in force*" "the change is applied"
has_address node1 vmbr7 10.9.9.1/24; ok "the bridge has its address"
is "$(on node1 ip -br link show master vmbr0)" "*tap100i0*" "the VM is still on its bridge"

before=$(on node1 cat /etc/network/interfaces)
on node2 pvesh set $network/eth1 --type eth --cidr 10.77.1.1/32
is "$(apply --timeout 10)" "*was rolled back*link 1*" "a change that cuts a Corosync link is rolled back"
same "$(on node1 cat /etc/network/interfaces)" "$before" "the file is as before"
has_address node1 eth1 10.77.1.1/24; ok "and so is the address"

on node1 ha-manager add vm:100 && within 60 ha_has_started node1 100; ok "HA takes the VM"
pid=$(guest_pid 100)
on node1 sh -c 'sed -i "/^iface eth1/a \ pre-up sleep 8" /etc/network/interfaces && sed s,/24,/32, /etc/network/interfaces > /etc/network/interfaces.new'
on node1 pvesh set /cluster/options --ha tolerance=4
is "$(on node1 pvesh set $network 2>&1)" "*was rolled back*lost all Corosync links for 2.0 s*" "a change that cuts all links is rolled back"
lab_set_tolerance node1
same "$(guest_processes 100)" "node1 $pid" "the VM keeps its process, though the rollback outlasts the usual lease"
on node1 sed -i '/pre-up sleep/d' /etc/network/interfaces
on node2 pvesh delete $network; ok "the plan is discarded"
