#!/bin/bash
# A synchronous job drops the guest's discards: the warnings, and the guide's commands to reclaim the space, as printed.
# shellcheck source=tests/lab/replication-sync-lib.sh
. "$(dirname "$0")/replication-sync-lib.sh"
lab_up 2 --profile steady

# printed REGEX: the commands of the guide's section
printed() { sed -n '/^## Discards/,/^## T/s/^    //p' "$(dirname "$0")/../../docs/guide/synchronous-replication.md" | grep -E "$1"; }
in_guest() { guest_ask 100 7002 "{ $1; } > /dev/null 2>&1; echo \$?" 300; }
used_mib() { on "$1" du -m "$path" | cut -f 1; }
both_use() { test "$(used_mib node1)" "$1" "$2" && test "$(used_mib node2)" "$1" "$2"; } # -le|-ge MIB
are_equal() { [ "$(on node1 md5sum "$path")" = "$(on node2 md5sum "$path")" ]; }
fill_and_delete() {
    [ "$(in_guest 'for i in $(seq 16); do dd if=/bin/busybox bs=1M count=1; done > /mnt/data; sync; rm /mnt/data; sync')" = 0 ] && both_use -ge 16
}
full_sizes() { findings node2 replica-discard node storage size vmids; }

on node1 qm create 100 --memory 128 --cpu Nehalem --serial0 socket --agent 1 --net0 virtio,bridge=vmbr0 \
    --virtio0 local:0.03125,format=raw --virtio1 local:0.03125,format=raw,discard=on --virtio2 local:0.03125,discard=on,replicate=0 \
    --args "$(guest_boot 100 sh=1 qga=1 | sed 's/initrd.img/initrd-qga.img/')" > /dev/null
path=$(on node1 pvesm path local:100/vm-100-disk-1.raw)
on node1 mkfs.ext4 -q -m 0 -O ^has_journal "$path"
same "$(on node1 pvesr create-local-job 100-0 node2 2>&1)$(full_sizes)" "" "a scheduled job passes discards"
is "$(on node1 pvesr update 100-0 --sync 1 2>&1)" "WARN: virtio1: QEMU ignores the guest's discards*" "making it synchronous warns of the replicated disk"
is "$(on node1 qm set 100 --virtio0 local:100/vm-100-disk-0.raw,discard=on 2>&1)" "*WARN: virtio0: QEMU ignores*" "so does setting discard=on"
caught_up node2
is "$(full_sizes)" "node1 local 64M 100?node2 local 64M 100" "the verdict counts both disks on both nodes"

on node1 qm disk unlink 100 --idlist virtio2 --force 1 > /dev/null
on node1 qm start 100 > /dev/null
within 300 guest_beats 100 && [ "$(in_guest 'mount -t ext4 /dev/vdb /mnt')" = 0 ] && within 60 in_sync node1; ok "the VM runs, and is in sync" || exit
fill_and_delete && [ "$(in_guest 'fstrim /mnt')" = 0 ] && both_use -ge 16; ok "fstrim frees nothing"

session=$(sync_session node1)
[ "$(in_guest "$(printed ^dd); sync")" = 0 ] && both_use -le 8 && are_equal; ok "zeroes free the space on both nodes"
same "$(sync_session node1)" "$session" "while the job stays in sync"

fill_and_delete; ok "the disk grows again"
on node1 sh -ec "$(printed '^(pvesr|qm) ')" > /dev/null; ok "the guide's commands for a trim succeed"
within 60 in_new_session node1 "$session" && both_use -le 8 && are_equal; ok "and free the space on both nodes" ||
    echo "# $(used_mib node1) and $(used_mib node2) MiB"
