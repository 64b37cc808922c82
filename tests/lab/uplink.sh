#!/bin/bash
# A VM bridge loses its uplink: on the master, on a node with VMs and on all nodes, with a failover meanwhile.
# shellcheck disable=SC2317 # functions for `within`
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
lab_up 5 --profile steady

count_lost() { findings node5 uplink subject=vmbr0 | grep -c .; }
uplinks() { local node; for node in "${@:2}"; do lab uplink "$1" "$node"; done; }

guest_create_idle node1 100
guest_create_idle node1 101
guest_create_idle node4 102
with_master node2 on node1 ha-manager add vm:100 --network-loss migrate
on node1 ha-manager add vm:101
on node1 ha-manager add vm:102
on node1 ha-manager rules add node-affinity near --resources vm:102 --nodes node4:3,node2:2,node5:1
within 90 ha_has_started node1 100 101 && within 90 ha_has_started node4 102
ok "three HA VMs run, and node2 is the master"
same "$(count_lost)" 0 "bridges with an uplink are not reported"
is "$(on node1 ha-manager set vm:101 --network-loss later 2>&1)" "*network-loss*" "an unknown action is refused"

uplinks down node1 node2 node3
soon 60 3 "each lost uplink is reported" count_lost
within 90 guest_runs_on 100 node4 node5
ok "the VM with network-loss goes to a node that has an uplink"
soon 30 '*"id":"100"*' "by migration" on node1 pvesh get /nodes/node1/tasks --typefilter qmigrate --output-format json
guest_runs_on 101 node1
ok "the other VM stays"
soon 120 "*node1*has no uplink*" "the loss is notified, at the latest after the node's first minute" on node5 pvesh get /cluster/notifications/history --output-format json
is "$(on node5 ha-manager explain vm:102)" "*node2*no uplink*" "explain names the cause"

lab power off node4
within 90 ha_has_started node5 100 102
ok "a failover passes over a preferred node without an uplink"

before=$(lab history)
uplinks down node5
within 60 lab_says 4 count_lost && during 20 guest_runs_on 100 node5
same "$(lab history)" "$before" "nothing moves when all nodes are affected"

uplinks up node1 node2 node3 node5
soon 60 0 "the conditions end with the fault" count_lost
within 90 guest_runs_on 102 node2
ok "and the preferred node gets its VM"
same "$(lab history --overlaps)" "" "no VM ran twice"
