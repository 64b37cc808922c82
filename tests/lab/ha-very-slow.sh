#!/bin/bash
# Fsyncs of 4.5 s, and of 7 s, where each write shows as a disk stall, only delay a failover. They depose no master.
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
lab_up 3 --profile steady

fails_over() { # MASTER FSYNC-MS TEXT
    within 90 ha_has_started node3 100 && within 60 guest_runs_on 100 node3 && with_master "$1" true
    ok "the VM runs on node3, and $1 is the master" || exit
    lab disk slow node2 "$2"
    within 90 lab_says "*node2*, [47]??? ms each*" on node1 ha-manager what-if --fail node3; ok "the slow disk is measured"
    sleep 3
    lab power off node3 > /dev/null
    within 240 guest_runs_on 100 node1 node2; ok "$3 ($took_ms ms)"
    lab disk slow node2 0 && lab power on node3 > /dev/null && caught_up node3
}

guest_create_idle node3 100 > /dev/null && on node3 ha-manager add vm:100 &&
    on node3 ha-manager rules add node-affinity home --resources vm:100 --nodes node3 > /dev/null
fails_over node1 4500 "a master with a fast disk recovers the VM"
fails_over node1 7000 "also between stalls"
same "$(on node1 grep -c 'gives up the role of master' /var/log/quorate/quorate-crmd.log)" 0 "and stays in office"
fails_over node3 7000 "the survivors of the master elect another one"
same "$(lab history --overlaps)" "" "the VM never ran twice"
