#!/bin/bash
# Slow is not dead: failovers beside a slow disk, a disk stall and a restart of cfsd. The grace follows only an outage, is shown, and can be ended.
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
lab_up 3 --profile steady --system-disk 256

grace() { on "$1" pvesh get /cluster/ha/status/grace --output-format json | jq -r '"\(.nodes | join(",")) \(.left)"'; }
runs_on_node3() { within 90 ha_has_started node3 100 && within 60 guest_runs_on 100 node3; }
bring_back() {
    within 90 node_has_booted node3 && within 60 lab_is_whole && within 60 ha_says node1 '^lrm node3 (\(idle\|active\)' &&
        within 60 ha_has_started "$(guest_node 100)" 100 && within 60 on node1 ha-manager relocate vm:100 node3 && runs_on_node3
}

guest_create_idle node3 100 > /dev/null && on node3 ha-manager add vm:100 && runs_on_node3 &&
    guest_create_idle node1 101 > /dev/null && on node1 ha-manager add vm:101 && within 60 ha_has_started node1 101
ok "HA VMs run on node1 and node3" || exit
survivor=$(guest_pid 101)
is "$(on node1 ha-manager end-grace 2>&1)" "*no grace is running*" "without an outage there is no grace to end"

lab disk slow node2 1500
lab power off node3
sleep 1
on node1 sh -c 'echo written > /etc/pve/note'; ok "a write succeeds while an epoch waits for fsyncs of 1.5 s"
within 45 guest_runs_on 100 node1 node2; ok "and the VM is recovered"
lab disk slow node2 0
lab power on node3
bring_back; ok "node3 has the VM again" || exit

lab power off node3
sleep 3
lab daemon restart node2 cfsd
within 40 guest_runs_on 100 node1 node2; ok "a restart of cfsd during a failover starts no grace"
lab power on node3
bring_back; ok "node3 has the VM again" || exit

lab power off node3
sleep 1.5
lab disk hang node2 && sleep 3 && lab disk heal node2
within 40 guest_runs_on 100 node1 node2; ok "nor does a disk stall"
lab power on node3
bring_back; ok "node3 has the VM again" || exit

on node1 pvesh set /cluster/options --ha profile=steady,grace=600 --delete ha.tolerance && caught_up node2
for node in node2 node3; do lab link down $node 0 && lab link down $node 1; done
within 60 guest_is_suspended 101 node1; ok "an outage suspends the VMs"
lab link up node2 0 && lab link up node2 1
soon 60 "node3 [56][0-9][0-9]" "with quorum back, node1 waits for the missing node" grace node1
soon 20 "node3 [56][0-9][0-9]" "and so does node2" grace node2
is "$(on node2 ha-manager status)" "*grace * s left*waits for node3*ha-manager end-grace*" "the status shows the time left"
soon 30 "*the grace after an outage, * s left*" "explain names it" on node2 ha-manager explain vm:100
during 12 guest_is_suspended 100 node3 && ! guest_runs_on 100 node1 node2; ok "its VM is not recovered when the lease time has passed"
on node2 ha-manager end-grace; ok "end-grace is accepted"
within 30 guest_runs_on 100 node1 node2; ok "and the VM is recovered"
same "$(grace node1)" " 0" "no grace is shown any more"
same "$(guest_pid 101)" "$survivor" "the survivor's VM was never restarted"
same "$(lab history --overlaps)" "" "no VM ran twice"
