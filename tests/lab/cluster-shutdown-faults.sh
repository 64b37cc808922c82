#!/bin/bash
# pvecm shutdown keeps its deadline when nodes, quorum, its task or quorate-cfsd are lost.
# shellcheck source=tests/lab/newest-copy-lib.sh
. "$(dirname "$0")/newest-copy-lib.sh"
# shellcheck source=tests/lab/cluster-shutdown-lib.sh
. "$(dirname "$0")/cluster-shutdown-lib.sh"
copies_lab_up 3

guest_create_idle node1 100 --startup order=1,down=900 > /dev/null
guest_create_idle node2 101 --startup order=2,down=900 > /dev/null
guest_create_idle node3 102 --startup order=3,down=900 > /dev/null
all_run() { guest_runs_on 100 node1 && guest_runs_on 101 node2 && guest_runs_on 102 node3; }
comes_up() { power_on "$@" && within 180 all_run && within 60 is_up node1 && within 60 is_armed node1; }
with_master node1 on node1 ha-manager add vm:100 && on node2 qm start 101 && on node3 ha-manager add vm:102 && within 90 all_run
ok "three VMs run, and would each take 15 minutes to stop" || exit

begin_shutdown node3 --timeout 3000 && lab power off node3
within 60 shutdown_has node1 '.nodes[0].phase == "stopping"'; ok "the shutdown survives the loss of the calling node"
begin_shutdown node2 --timeout 40 && on node1 pkill -KILL -f '^quorate task run UPID.*clustershutdown'
within 40 all_off node1 node2; ok "a second call brings the deadline forward to 40 s, though a task is killed"
in_order end 101 100; ok "the VMs share that time in order"
comes_up node3 node2 node1; ok "all VMs return, also that of the lost node" || exit
same "$(nodes_of 102)" "node3 node3" "which has not failed over"

within 60 ha_has_started node1 100
deadline=$((SECONDS + 60))
begin_shutdown node1 --timeout 60 && within 30 shutdown_has node1 'all(.nodes[]; .phase == "stopping")' &&
    lab partition node1 node2 node3 && lab daemon stop node2 cfsd
within $((deadline - SECONDS)) guest_is_nowhere 101; ok "a node whose quorate-cfsd hangs stops its VM within the 60 s"
lab daemon start node2 cfsd
within $((deadline - SECONDS)) all_off node1 node3; ok "nodes that lose quorum are off within the 60 s"
within 60 all_off node2 && lab heal && comes_up node1 node2 node3; ok "and the cluster comes back" || exit

on node1 qm set 100 --startup order=1,down=1 > /dev/null && on node2 qm set 101 --startup order=2,down=1 > /dev/null &&
    guest_create_idle node3 103 --startup order=4,down=60 > /dev/null && on node3 qm set 102 --startup order=3,down=1 > /dev/null &&
    on node3 ha-manager remove vm:102 && on node3 qm start 103 && within 60 ha_has_started node1 100 &&
    lab partition node1,node2 node3 && begin_shutdown node3 && begin_shutdown node1 --wait 0 &&
    within 60 all_off node1 node2 && lab heal && power_on node1 node2 &&
    within 60 guest_runs_on 101 node2 && pid=$(guest_pid 101) && guest_runs_on 103 node3
ok "two nodes are up again while a node that was cut off still stops its VM" || exit
within 180 lab_says "node3 node3" nodes_of 103 && within 90 all_run; ok "that node reboots, and starts its VMs"
same "$(guest_pid 101)" "$pid" "the others do not shut down again"
within 60 is_up node1 && within 60 ha_has_started node1 100 &&
    lab partition node1,node2 node3 && begin_shutdown node3 && begin_shutdown node1 --wait 0 &&
    within 60 all_off node1 node2 && lab heal && power_on node1 node2 && within 60 guest_runs_on 101 node2 &&
    guest_runs_on 103 node3 && begin_shutdown node1 && within 120 all_off node1 node2 node3 &&
    sleep 10 && all_off node1 node2 node3
ok "a new shutdown powers off such a node too"
comes_up node1 node2 node3 && within 60 guest_runs_on 103 node3; ok "and all VMs return" || exit
on node3 sh -c 'qm stop 103; ha-manager add vm:102' && within 60 is_up node1 && within 60 ha_has_started node3 102

lab partition node2 node1,node3 && within 60 lab_says "*there is no quorum*node1 is offline*" on node2 pvecm shutdown --dry-run 1
ok "without quorum, a dry run warns"
begin_shutdown node2 --timeout 30 && within 60 all_off node2 && node_is_on node1 && is_armed node1
ok "and the call shuts down only the nodes that it reaches"
lab heal && comes_up node2; ok "their VMs start at the next power-on"

within 60 ha_has_started node1 100 && lab partition node1 node2 node3 && within 60 guest_is_suspended 100 node1
for node in node1 node2 node3; do begin_shutdown $node --timeout 40; done
within 40 all_off node1 node2 node3; ok "after the loss of the switch, nodes with suspended VMs are off within 40 s"
lab heal && power_on node1 node2 node3 && within 180 guest_runs_on 101 node2 && within 90 guest_runs_on 100 node1 node2 node3
ok "and the VMs return"
same "$(lab history --overlaps)" "" "no VM ran twice"
