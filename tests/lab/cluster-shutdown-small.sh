#!/bin/bash
# pvecm shutdown on a single node, and on two nodes with a witness on node3.
# shellcheck source=tests/lab/newest-copy-lib.sh
. "$(dirname "$0")/newest-copy-lib.sh"
# shellcheck source=tests/lab/cluster-shutdown-lib.sh
. "$(dirname "$0")/cluster-shutdown-lib.sh"
lab_up 3 --no-cluster

vm_create node1 100 && vm_create node1 101 && on node1 qm start 100 && on node1 qm start 101 &&
    on node1 qm set 101 --args -no-such-option > /dev/null
on node1 pvecm shutdown > /dev/null && within 60 all_off node1; ok "a single node powers off" || exit
power_on node1 && within 90 guest_runs_on 100 node1 && within 90 is_up node1; ok "and starts its VM again"
same "$(findings node1 shutdown/vm vmid=101 command)" "qm start 101" "the verdict reports a VM that cannot start"

witnessd='quorate-witnessd --state /var/lib/quorate/witness'
token=$(on node3 sh -c "$witnessd setup 10.77.0.3; setsid $witnessd > /dev/null 2>&1 &")
on node1 pvecm create pair --link0 10.77.0.1 > /dev/null && lab_set_tolerance node1
on node2 pvecm add 10.77.0.1 --link0 10.77.0.2 --token "$(on node1 pvecm token)" > /dev/null
caught_up node1 node2 && on node1 pvecm qdevice setup "$token" > /dev/null &&
    vm_create node2 102 && on node2 qm start 102 && on node1 ha-manager add vm:100 && within 90 ha_has_started node1 100
ok "two nodes with a witness run a VM each" || exit
cycle() {
    begin_shutdown node1 && within 120 all_off node1 node2 && power_on node2 node1 &&
        within 120 guest_runs_on 100 node1 && within 90 guest_runs_on 102 node2 && within 60 is_up node1
}
cycle && within 60 is_armed node1; ok "they go down and come back"

on node1 ha-manager crm-command disarm-ha freeze && within 60 ha_says node1 disarmed
unit node2 stop quorate-schedd
cycle; ok "also with HA disarmed, and a node that takes no part"
ha_says node1 'disarmed.*freeze'; ok "HA stays disarmed"

# The list of VMs is saved while node1 waits for node2, and put back as by a restored image of the system disk.
list=/var/lib/quorate/cluster-shutdown.json
has_started_up() { within 120 node_has_booted node1 && within 120 on node1 test ! -e $list; }
vm_create node1 103 && vm_create node1 104 --onboot 1 && on node1 qm start 103 && on node1 qm start 104 &&
    begin_shutdown node1 && within 120 all_off node1 node2 && power_on node1 && within 60 on node1 cp $list $list.saved &&
    power_on node2 && has_started_up && guest_runs_on 103 node1 && on node1 qm stop 103
ok "a VM is stopped after the startup" || exit
unit node1 stop quorate-schedd
on node1 sh -c "cp $list.saved $list; sync" && lab power reset node1 && has_started_up && within 60 guest_runs_on 104 node1
ok "a node with a restored list starts its VM with onboot"
same "$(on node1 qm status 103)" "status: stopped" "but not the stopped VM"
