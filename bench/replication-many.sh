#!/usr/bin/env bash
# One replication run on ZFS while 100 VMs are replicated, against the same run with one. Limit: 1.5 times.
# Repeat: bench/replication-many.sh BUILD [VMS]     (with QUORATE_TESTBED=1: on OpenZFS)
# shellcheck disable=SC2016 # scripts for the hosts
. "$(dirname "$0")/../tests/lab/lib.sh"
count=${2:-100}
lab_up 2 --storage zfs

add() { # VMID
    on node1 qm create "$1" --memory 16 --virtio0 zfs:0.001 > /dev/null &&
        on node1 pvesr create-local-job "$1-0" node2 --schedule yearly
}
all_replicated() { on node1 pvesh get /nodes/node1/replication --output-format json | holds 'all(.last_sync > 0)'; }
median_ms() {
    on node1 bash -ec 'for _ in 1 2 3 4 5 6 7; do
        start=${EPOCHREALTIME/./}; pvesr run --id 100-0; echo $(((${EPOCHREALTIME/./} - start) / 1000)); done' |
        sort -n | sed -n 4p
}

add 100 && within 600 all_replicated && one=$(median_ms); ok "with one VM a run takes ${one:-} ms" || exit
for vmid in $(seq 101 $((99 + count))); do add "$vmid" || break; done
within 3600 all_replicated && [ "$(on node1 grep -c ^local: /etc/pve/replication.cfg)" = "$count" ] && many=$(median_ms)
ok "with $count VMs it takes ${many:-} ms" || exit
[ $((many * 2)) -le $((one * 3)) ]; ok "that is $((100 * many / one)) %"
