#!/bin/bash
# Failovers and an outage in a cluster of release 0.3.0 and this one, with a master of either release.
# OLD_BUILD is a build directory of that release.
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
[ -x "${OLD_BUILD:-}/quorate" ] || lab_skip "OLD_BUILD is not set"

lab_use_two_releases
lab_up 3 --profile steady --storage nfs

upgrade() {
    local daemon
    on "$1" touch /var/lib/quorate/upgraded && unit "$1" stop quorate-lrmd
    for daemon in cfsd apid proxyd schedd crmd; do unit "$1" stop "quorate-$daemon" && unit "$1" start "quorate-$daemon"; done
    caught_up "$1" && unit "$1" start quorate-lrmd
}
pids() { lab history --json | jq -c --argjson but "${1:-0}" '[.[] | select(.end_ms == null and .vmid != $but) | [.vmid, .pid]] | sort'; }
all_at_home() {
    local i
    for i in 1 2 3; do guest_runs_on "10$i" "node$i" && ha_has_started "node$i" "10$i" || return; done
}
are_suspended() { [ "$(lab history | grep -c ' suspended$')" = "$1" ]; }

fails_over() { # MASTER NUMBER-OF-THE-LOST-NODE TEXT
    local node=node$2 vmid=10$2 before others
    mapfile -t others < <(lab_nodes | grep -vx "$node")
    within 120 all_at_home && with_master "$1" true
    ok "$3: each VM runs on its own node"
    before=$(pids "$vmid")
    lab power off "$node" > /dev/null
    within 45 guest_runs_on "$vmid" "${others[@]}"; ok "its VM is recovered without a grace ($took_ms ms)"
    lab power on "$node" > /dev/null && caught_up "$node" && within 120 all_at_home
    ok "and returns with the node"
    same "$(pids "$vmid")" "$before" "the other VMs have run throughout"
}

survives_outage() {
    local before; before=$(pids)
    lab partition node1 node2 node3 > /dev/null
    within 30 are_suspended 3; ok "an outage suspends all VMs"
    sleep 10
    lab heal > /dev/null
    within 60 are_suspended 0 && within 60 all_at_home
    same "$(pids)" "$before" "and the same processes resume"
}

for i in 1 2 3; do
    on "node$i" sh -ec "qm create 10$i --memory 32 --virtio0 nfs:1,cache=none --startup down=1 --args '-boot reboot-timeout=-1'
        ha-manager add vm:10$i --state started
        ha-manager rules add node-affinity home-10$i --resources vm:10$i --nodes node$i" > /dev/null
done
within 120 all_at_home && upgrade node1; ok "node1 is upgraded"
fails_over node1 3 "a new master, and an old node fails"
fails_over node2 1 "an old master, and a new node fails"
fails_over node2 2 "an old master fails"
survives_outage
upgrade node2; ok "node2 is upgraded"
fails_over node1 3 "the last old node fails"
survives_outage

# This comes last: node1 then counts as flapping, and its VM would not return for ten minutes.
within 120 all_at_home && with_master node1 true && before=$(pids 101) && lab power off node1 > /dev/null &&
    within 45 guest_runs_on 101 node2 node3
ok "a new master fails, and its VM is recovered without a grace ($took_ms ms)"
same "$(pids 101)" "$before" "the other VMs have run throughout"
