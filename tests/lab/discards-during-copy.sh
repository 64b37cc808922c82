#!/bin/bash
# A guest's discards free space during a backup and during a replication run, and neither loses the discarded data.
. "$(dirname "$0")/lib.sh"
lab_up 2

disk=/var/lib/vz/images/100/vm-100-disk-0.raw
vm_io() { on node1 qm monitor 100 "qemu-io -d virtio0/virtio-backend \"$1\"" > /dev/null; }
fill() { vm_io "write -q -P $1 0 32M" && vm_io flush; }
trim() { for gib in $(seq 0 1); do vm_io "discard -q ${gib}G 1G" || return; done; }
is_trimmed() { [ "$(on node1 du -m "$disk" | cut -f 1)" -le 2 ]; }
has_data() { on "$1" qemu-io -r -U -f raw -c "read -q -P $3 0 32M" "$2" > /dev/null; } # NODE FILE BYTE
is_archiving() { on node1 sh -c 'ls /var/lib/vz/dump/vzdump-qemu-100-*.dat' > /dev/null 2>&1; }

backup_with_trim() { # [options of vzdump]: prints its log
    on node1 vzdump 100 --storage local --bwlimit 1500 "$@" 2>&1 &
    within 60 is_archiving && trim && is_archiving || echo "the trim has missed the backup"
    wait $! && echo succeeded
}

on node1 pvesm set local --content images,backup
guest_create_idle node1 100 --virtio0 local:2,format=raw,discard=on && on node1 qm start 100 > /dev/null && fill 1
ok "a VM has a disk with discard=on" || exit

said=$(backup_with_trim)
[[ $said == *succeeded && $said != *missed* ]] && is_trimmed; ok "a trim of the whole disk during a backup frees its space" || echo "# ${said//$'\n'/$'\n'# }"
on node1 sh -c 'qmrestore /var/lib/vz/dump/vzdump-qemu-100-*.vma 101 --storage local' > /dev/null &&
    has_data node1 /var/lib/vz/images/101/vm-101-disk-0.raw 1
ok "the archive has the data from before"

fill 2; on node1 sh -c 'mkdir /run/small && mount -t tmpfs -o size=16M tmpfs /run/small && pvesm add dir small --path /run/small --nodes node1 --content images'
is "$(backup_with_trim --fleecing enabled=1,storage=small)" "*discards are ignored*succeeded" "a trim that exceeds the scratch space does not fail the backup"

on node1 pvesr create-local-job 100-0 node2 --schedule yearly --rate 1.5
within 60 lab_says '*full sync*' on node2 pvesr log 100-0 && trim && is_trimmed && ! job_copied_since node1 100-0 0
ok "a trim during a run frees its space"
within 90 job_copied_since node1 100-0 0 && has_data node2 "$disk" 2; ok "the replica has the data from before"
within 60 on node1 pvesr run 100-0 && has_data node2 "$disk" 0; ok "and the next run sends the trim"
