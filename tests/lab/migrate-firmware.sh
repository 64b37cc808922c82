#!/bin/bash
# A VM with the EFI disk, TPM and cloud-init drive of the console's Create VM dialog migrates live on each storage.
# Usage: migrate-firmware.sh BUILD [STORAGE,...]
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
command -v swtpm > /dev/null || lab_skip "there is no swtpm"
storages=shared,btrfs,nfs
command -v zfs-fuse > /dev/null && storages+=,zfs
storages=${2:-$storages}
lab_up 2 --profile steady --storage "$storages"

quietly() { said=$(on "$@" 2>&1) || { echo "# ${said//$'\n'/$'\n# '}"; return 1; }; }
migrate() { quietly "$1" qm migrate "$vmid" "$2" --online --with-local-disks; }
keeps_tpm() { quietly "$1" qm stop "$vmid" && quietly "$1" qm start "$vmid" && [[ $said != *"new TPM"* ]] && quietly "$1" qm stop "$vmid"; }

vmid=100
for storage in local ${storages//,/ }; do
    case $storage in local | shared | nfs) format=,format=qcow2 ;; *) format= ;; esac
    quietly node1 qm create $vmid --memory 64 --ostype win11 --machine q35 --bios ovmf --scsihw virtio-scsi-single \
        --scsi0 "$storage:0.015625,discard=on$format" --scsi1 "$storage:cloudinit" \
        --efidisk0 "$storage:1,efitype=4m,pre-enrolled-keys=1$format" --tpmstate0 "$storage:1,version=v2.0$format" &&
        quietly node1 qm start $vmid && migrate node1 node2 && migrate node2 node1 && keeps_tpm node1
    ok "$storage: the VM migrates there and back, and keeps its TPM"
    vmid=$((vmid + 1))
done

# At this rate, the disk's copy outlasts the write to the TPM state.
images=/var/lib/vz/images/$vmid
quietly node1 qm create $vmid --memory 32 "${guest_idle[@]}" --virtio0 local:0.03125,format=raw --tpmstate0 local:1,version=v2.0,format=raw &&
    disk=$(on node1 sh -c "ls -S $images/*.raw | head -1") && tpm=$(on node1 sh -c "ls -S $images/*.raw | tail -1") &&
    quietly node1 dd if=/dev/urandom "of=$disk" bs=1M count=32 conv=notrunc && quietly node1 qm start $vmid
quietly node1 qm migrate $vmid node2 --online --with-local-disks --bwlimit 4000 &
migration=$!
within 60 on node1 sh -c "grep -q 'full sync' /var/log/pve/tasks/*/*qmigrate:$vmid:*" &&
    quietly node1 dd "if=$tpm" "of=$tpm" count=1 conv=notrunc && wait $migration && keeps_tpm node2
ok "a write to the TPM state while the disks are copied does not abort the migration"
vmid=$((vmid + 1))

# Both nodes have a shared qcow2 image open during a migration, so no write may change its metadata.
image=/mnt/shared/images/$vmid/vm-$vmid-disk-0.qcow2 state=/run/qemu-server/$vmid.tpmstate
layout() { on node1 qemu-img map -U --output json $image; }
quietly node1 qm create $vmid --memory 32 "${guest_idle[@]}" --tpmstate0 shared:1,version=v2.0,format=qcow2 &&
    quietly node1 qm start $vmid && quietly node1 qm snapshot $vmid one && migrate node1 node2 && before=$(layout)
ok "a TPM state with a snapshot migrates"
quietly node2 dd if=$state of=$state bs=1M conv=notrunc,fsync; ok "all of it is written"
same "$(layout)" "$before" "without allocating a cluster"
quietly node2 qm snapshot $vmid two && migrate node2 node1 && keeps_tpm node1 && quietly node1 qemu-img check $image
ok "the image is consistent after another snapshot and migration"
quietly node1 qm rollback $vmid one && keeps_tpm node1; ok "and its first snapshot is usable"
