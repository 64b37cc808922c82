#!/bin/bash
# A member that missed a join returns without harm to the others, also behind a firewall and after a blackout.
# shellcheck source=tests/lab/rejoin-lib.sh
. "$(dirname "$0")/rejoin-lib.sh"
lab_up 5 --no-cluster

can_write() { local node; for node; do on "$node" touch "/etc/pve/from-$node" || return; done; }
power() { local node; for node in "${@:2}"; do lab power "$1" "$node" || return; done; }
filters() { on "$1" nft list ruleset | grep -q host.in; }
host_version() { on "$1" sed -n 's/.*config_version: //p' /etc/corosync/corosync.conf; }
has_version() { [ "$(host_version "$1")" = "$2" ]; }
is_installed() { on "$1" cmp -s /etc/corosync/corosync.conf /var/lib/quorate/corosync.conf.committed; }

on node1 pvecm create grown --link0 10.77.0.1 > /dev/null 2>&1 && join node2 && join node3 && lab_set_tolerance node1 &&
    on node1 pvesh set /cluster/firewall/options --enable 1 --confirm 1 > /dev/null && within 60 filters node3
ok "three nodes form a cluster with a firewall" || exit
on node1 qm create 100 --memory 32 > /dev/null && on node1 ha-manager add vm:100 && within 120 ha_has_started node1 100
ok "an HA VM runs" || exit
process=$(guest_processes 100)

power_off_node3 && join node4; ok "node4 joins while node3 is off" || exit
lab power on node3
# Until then its Corosync keeps the others from forming a ring.
within 120 node_has_booted node3 && within 20 runs_newest node3; ok "node3 has the new file within 20 s"
within 60 can_write node3 node4; ok "and rejoins"
same "$(guest_processes 100) $(on node1 sh -c 'cat /var/lib/quorate/self-fences 2> /dev/null')" "$process " "the VM was never suspended"
on node1 ha-manager remove vm:100 && within 60 on node1 qm stop 100

# The last change of /etc/pve is not visible after a boot without quorum.
power_off_node3 && change_conf 's/token: .*/token: 1700/' && version=$(on node1 sed -n 's/.*config_version: //p' /etc/pve/corosync.conf) &&
    within 60 has_version node1 "$version" && within 60 has_version node2 "$version" && within 60 is_installed node1
ok "corosync.conf changes just before a blackout"
power off node1 node2 node4 && power on node1 node2 node3
within 120 can_write node1 node2 node3; ok "a majority with the node that missed it gets quorum"

within 60 on node1 pvecm delnode node4 && caught_up node3 && within 60 on node3 sh -c '! grep -q node4 /etc/corosync/corosync.conf' &&
    lab reinstall node4 && power on node4 && within 120 on node4 test -e /etc/pve/nodes/node4/pve-ssl.pem &&
    on node3 sed -i 's/config_version: .*/config_version: 300/' /etc/corosync/corosync.conf && on node3 sync &&
    power_off_node3 && join node4 && join node5 && within 60 can_write node4 node5
ok "two nodes join while node3 is off" || exit
power off node1 node2 node4 node5 && power on node3 node4 node5
within 120 can_write node3 node4 node5; ok "a majority gets quorum, although node3 knows neither of the others"
is "$(on node3 cat /etc/corosync/corosync.conf.edited)" "*config_version: 300*" "its local edit is set aside"

# node1 is lost with a corosync.conf of a higher version than the recovered cluster's.
power on node1 && within 120 can_write node1 && power_off_node3 && change_conf 's/config_version: .*/config_version: 500/' &&
    within 60 has_version node1 500 && within 60 is_installed node1 &&
    power off node1 node4 node5 && power on node3 && within 120 on node3 pvecm recover --lost node1,node2,node4,node5
ok "node3 recovers the cluster alone" || exit
within 60 on node3 sh -c '! grep -q node1 /etc/corosync/corosync.conf'
on node3 pvecm token > /dev/null # waits for the key rotation
version=$(host_version node3)
unit node3 stop corosync && power on node1 && within 120 node_has_booted node1 && during 15 has_version node3 "$version"
ok "without quorum, it takes no file from a lost node"
power off node1 && unit node3 start corosync && within 60 can_write node3; ok "and continues"
