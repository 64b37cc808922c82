#!/usr/bin/env bash
# What a copy of a running guest's disks sends for what has changed, beside the limit of 1.2 times that and
# 0.3 MB; how long the guest of two disks stands still for it; what it costs the source's processor.
# Repeat: bench/replication.sh BUILD [MIB…]     (default 0 1 16 64: changed before each run)
QUORATE_BUILD=$(realpath "${1:-build}")
. "$(dirname "$0")/../tests/lab/lib.sh"
shift
lab_up 3

sent() { on node1 cat /sys/class/net/eth1/statistics/tx_bytes; } # copies, and a few heartbeats
state() { on node1 pvesh get /nodes/node1/replication/100-0/status --output-format json | jq -r ".$1"; }
is_copied() { [ "$(state last_sync)" -gt 0 ]; }
change() { # MIB, in every other piece of 64 KiB
    # shellcheck disable=SC2016 # for the shell in there
    on node1 bash -c 'for ((i = 0; i < $0 * 16; i++)); do
        echo "qemu-io -d virtio1/virtio-backend \"write -q -P $((RANDOM % 255 + 1)) $((i * 128))k 64k\""
    done | qm monitor 100' "$1" > /dev/null
}

on node1 pvesh set /cluster/options --replication secure,network=10.77.1.0/24
on node1 qm create 100 --name db --memory 128 --cpu Nehalem --serial0 socket --virtio0 local:1 --virtio1 local:1 \
    --net0 virtio,bridge=vmbr0 --args "$(guest_boot 100)" > /dev/null
on node1 qm start 100 > /dev/null
within 120 guest_beats 100; ok "a guest runs"
on node1 pvesr create-local-job 100-0 node2 --schedule yearly
within 200 is_copied
ok "and is copied"
[ $# -gt 0 ] || set -- 0 1 16 64
for mib; do
    change "$mib"; ok "$mib MiB are written"
    before=$(sent)
    cpu=$(on node1 bash -c 'TIMEFORMAT="%U %S"; time pvesr run --id 100-0' 2>&1 | awk '{ print 1000 * ($1 + $2) }')
    wire=$(($(sent) - before)) changed=$(state changed)
    [ "$wire" -le $((changed * 6 / 5 + 300000)) ]
    lab_result $? "$wire bytes on the wire for $changed changed, the guest stood still for $(state frozen) ms, $cpu ms of processor"
done
