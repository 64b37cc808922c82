#!/bin/bash
# A cluster of release 0.3.0 with both kinds of job is upgraded node by node. It fails over to a new node and to an old one in the
# middle, and needs no full transfer. OLD_BUILD is a build directory of that release.
# shellcheck source=tests/lab/newest-copy-lib.sh
. "$(dirname "$0")/newest-copy-lib.sh"
[ -x "${OLD_BUILD:-}/quorate" ] || lab_skip "OLD_BUILD is not set"

lab_use_two_releases
copies_lab_up 3

upgrade() {
    local daemon
    on "$1" touch /var/lib/quorate/upgraded && unit "$1" stop quorate-lrmd
    for daemon in cfsd apid proxyd schedd crmd; do unit "$1" stop "quorate-$daemon" && unit "$1" start "quorate-$daemon"; done
    caught_up "$1" && unit "$1" start quorate-lrmd
}
runs_on() { within 120 ha_has_started "$1" 100 101 && within 60 guest_runs_on 100 "$1" && within 60 guest_runs_on 101 "$1"; }
replicates() { # FROM TO NUMBER
    runs_on "$1" && within 120 job_in_sync "$1" 101-0 && vm_write "$1" 100 "$3" && vm_write "$1" 101 "$3" && run_job "$1" 100-0 &&
        [ "$(content_of "$2" 100 disk)/$(content_of "$2" 101 disk)" = "$3/$3" ] &&
        ! { on "$1" pvesr log 100-0; on "$1" pvesr log 101-0; } | grep 'full sync'
}
fails_over() { # FROM TO NUMBER
    within 60 lab_says '*is in sync*' on node3 ha-manager explain vm:101 && lab power off "$1" && runs_on "$2" &&
        [ "$(content_of "$2" 100 disk)/$(content_of "$2" 101 disk)" = "$3/$3" ] && lab power on "$1" && caught_up "$1"
}
sent_mib() { echo $(($(on "$1" cat /sys/class/net/eth1/statistics/tx_bytes) >> 20)); }

on node1 pvesh set /cluster/options --replication secure,network=10.77.1.0/24 --ha tolerance=10
for vmid in 100 101; do
    vm_create node1 "$vmid"
    on node1 dd if=/dev/urandom of="$(paths_of node1 "$vmid" disk)" bs=1M count=10 conv=notrunc,fsync 2> /dev/null
    on node1 ha-manager add "vm:$vmid"
done
runs_on node1 && on node1 pvesr create-local-job 100-0 node2 --schedule yearly && on node1 pvesr create-local-job 101-0 node2 --sync 1 &&
    run_job node1 100-0 && within 90 job_in_sync node1 101-0
ok "release 0.3.0 replicates both VMs"
vm_create node3 102 && on node3 qm start 102 > /dev/null && on node3 pvesr create-local-job 102-0 node2 --schedule yearly && run_job node3 102-0

first=$(sent_mib node1)
upgrade node2 && replicates node1 node2 11 && [ $(($(sent_mib node1) - first)) -lt 8 ]
ok "an old source sends only changes to a new target"
fails_over node1 node2 11 && replicates node2 node1 22 && [ "$(sent_mib node2)" -lt 8 ]
ok "they fail over to the new node, which sends only changes to the old one"
upgrade node3 && vm_write node3 102 7 && run_job node3 102-0 && job_has node3 102-0 '.method == "increment"'
ok "the first run between new nodes is incremental"
same "$(content_of node2 102 disk)/$(content_of node2 102 diverged)" 7/ "and sets nothing aside"
fails_over node2 node1 22 && replicates node1 node2 33
ok "they fail over to the old node"
aside=$(on node2 pvesr diverged list --output-format json | jq length)
upgrade node1 && replicates node1 node2 44 && [ "$(sent_mib node1)" -lt 8 ]
ok "the last node is upgraded, and has sent only changes"
same "$(on node2 pvesr diverged list --output-format json | jq length)" "$aside" "that sets nothing aside"
is "$(on node2 cat /var/lib/quorate/replica/100/100-0.json)" '*"position"*' "the scheduled replica has a position"
soon 60 '*"position"*' "and so has the synchronous one" on node2 cat /var/lib/quorate/replica/101/101-0.json
fails_over node1 node2 44 && replicates node2 node1 55
ok "they fail over in the upgraded cluster"
same "$(lab history --overlaps)" "" "no VM ran twice"
