#!/bin/bash
# Sparse disks of 4 TiB with data beyond 2 TiB: snapshots, replicas, comparisons, clones, moves and backups keep the data and stay thin.
# shellcheck disable=SC2016 # the host's shell expands these
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/sizes-lib.sh"
lab_up 2 --profile steady --storage large
on node1 pvesm add dir other --path /mnt/large/other --content images
is_intact() { has_sparse_data "$1" "$(disk_path "$1" "$2")" 4096; } # NODE VMID
traffic() { echo $(($(node_sent node1 bytes) + $(node_sent node2 bytes))); }

vmid=100
for format in raw qcow2; do
    guest_create_sparse node1 $vmid 4096 $format && is_intact node1 $vmid && on node1 qm start $vmid
    ok "$format: a new disk is thin"
    path=$(disk_path node1 $vmid)
    on node1 pvesr create-local-job $vmid-0 node2 --schedule yearly && within 120 job_copied_since node1 $vmid-0 0 &&
        has_sparse_data node2 "$path" 4096
    ok "so is its replica"
    guest_io node1 $vmid 'write -P 7 3T 64k' 'write -P 8 3073G 64k' 'write -P 2 2147484736k 4k' && # the last one amid other data
        on node1 pvesr run $vmid-0 &&
        on node2 qemu-io -r -f $format -c 'read -P 7 3T 64k' -c 'read -P 8 3073G 64k' "$path" > /dev/null
    ok "changes beyond 2 TiB arrive"

    before=$(traffic)
    is "$(on node1 pvesr verify $vmid-0 2>&1)" "*matches its source*" "the replica matches"
    [ $(($(traffic) - before)) -lt $((10 << 20)) ]; ok "holes are not compared"
    on node2 sh -c 'touch -r "$0" /run/time && qemu-io -f "$1" -c "write -P 9 2500G 4k" "$0" && touch -r /run/time "$0"' "$path" $format > /dev/null
    is "$(on node1 pvesr verify $vmid-0 2>&1)" "*differs from its source*" "data that only the replica has is found"

    on node1 qm clone $vmid $((vmid + 1)) --full 1 > /dev/null && is_intact node1 $((vmid + 1))
    ok "a clone of the running VM is thin"
    on node1 qm stop $vmid && on node1 qemu-io -f $format -c 'write -z -u 3T 64k' -c 'write -P 6 3500G 64k' "$path" > /dev/null
    before=$(traffic)
    on node1 pvesr run $vmid-0 && [ $(($(traffic) - before)) -lt $((10 << 20)) ] && has_sparse_data node2 "$path" 4096 &&
        on node2 qemu-io -r -f $format -c 'read -P 0 2500G 64k' -c 'read -P 0 3T 64k' -c 'read -P 6 3500G 64k' "$path" > /dev/null
    ok "a run without a dirty bitmap finds the differences on both sides"

    vmid=$((vmid + 1))
    on node1 qm disk move $vmid virtio0 other --delete 1 > /dev/null && is_intact node1 $vmid
    ok "the moved disk of a stopped VM is thin"
    on node1 qm start $vmid && on node1 qm disk move $vmid virtio0 large --delete 1 > /dev/null && is_intact node1 $vmid
    ok "and that of a running one"
    vmid=$((vmid + 1))
done

on node1 qm snapshot 103 first && guest_io node1 103 'write -P 5 2097153M 1M' && on node1 qm rollback 103 first > /dev/null && is_intact node1 103
ok "a snapshot of a running VM is rolled back"
on node1 vzdump 101 --storage large --compress zstd > /dev/null &&
    on node1 sh -c 'qmrestore /mnt/large/dump/*.zst 110 --storage large' > /dev/null && is_intact node1 110
ok "the backup of a running VM restores to a thin disk"

guest_create_sparse node1 115 4096 raw && on node1 qm start 115 && on node1 qm clone 115 116 --full 1 --format qcow2 > /dev/null &&
    is_intact node1 116 && on node1 qm disk move 115 virtio0 other --format qcow2 --delete 1 > /dev/null && is_intact node1 115
ok "a running VM's raw disk becomes a qcow2 image without tables for its holes"
on node1 qm stop 115

# fstrim marks all free space as changed. The replica must lose the data at 100 GiB.
guest_create_sparse node1 117 256 raw && on node1 qm start 117 && guest_io node1 117 'write -P 7 100G 1M' &&
    on node1 pvesr create-local-job 117-0 node2 --schedule yearly && within 120 job_copied_since node1 117-0 0
path=$(disk_path node1 117)
on node1 python3 -B -c 'import sys; sys.path.insert(0, sys.argv[1]); from operations_vm import Vm
for gib in [*range(4, 128), *range(129, 255)]:
    line = f"qemu-io -d /machine/peripheral/virtio0/virtio-backend \"discard -q {gib}G 1G\""
    assert not Vm(117).qmp("human-monitor-command", **{"command-line": line})' "$(cd "$(dirname "$0")" && pwd)" &&
    guest_io node1 117 'write -P 8 200G 4k' && on node1 pvesr run 117-0 && has_sparse_data node2 "$path" 256 &&
    on node2 qemu-io -r -f raw -c 'read -P 0 100G 1M' -c 'read -P 8 200G 4k' "$path" > /dev/null
ok "a trim reaches the replica"
is "$(on node1 pvesr log 117-0)" "* for 1.*GiB that had changed*" "but not for the holes that both nodes have"

# More differences than the record has ranges for.
on node2 python3 -c 'import os, sys
before, file = os.stat(sys.argv[1]), os.open(sys.argv[1], os.O_WRONLY)
for gib in range(20, 240):
    os.pwrite(file, b"x" * 4096, (gib << 30) + (300 << 20))
os.fsync(file); os.utime(file, ns=(before.st_atime_ns, before.st_mtime_ns))' "$path"
is "$(on node1 pvesr verify 117-0 2>&1)" "*differs from its source in 13.* MiB*" "220 scattered blocks of the replica are damaged"
within 120 on node1 pvesr run 117-0
is "$(on node1 pvesr verify 117-0 2>&1)" "*matches its source*" "a run repairs them"
isnt "$(on node1 pvesr log 117-0)" "*GiB that had changed*" "without sending the blocks between them"
on node1 qm stop 117

guest_create_sparse node1 120 4096 raw ignore && on node1 qm start 120 &&
    on node1 qm disk move 120 virtio0 other --delete 1 --bwlimit 10000 > /dev/null && is_intact node1 120
ok "a disk without discard stays thin when it is moved"
guest_io node1 120 'discard 1M 1M' && is_intact node1 120; ok "and still ignores the guest's discards"
on node1 qm stop 120

for format in raw qcow2; do
    guest_create_sparse node1 130 4096 $format ignore && on node1 qm template 130 && on node1 qm clone 130 131 > /dev/null &&
        on node1 qm start 131 && guest_io node1 131 'write -P 7 3T 4k' 'write -z 1M 64k' &&
        on node1 qm disk move 131 virtio0 other --format $format --delete 1 > /dev/null && guest_io node1 131 'write -P 1 1M 4k' &&
        on node1 qm stop 131 && on node1 qm destroy 130 &&
        on node1 qemu-io -f $format -c 'read -P 7 3T 4k' -c 'read -P 1 1M 4k' -c 'read -P 0 1028k 60k' -c 'write -P 1 1M 64k' \
            "$(disk_path node1 131)" > /dev/null && is_intact node1 131
    ok "$format: a running linked clone is moved with its own data and its template's, and is thin"
    on node1 qm destroy 131
done
