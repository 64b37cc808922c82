#!/bin/bash
# A read-only storage can be read. It is a fault only if it holds the disks of a VM.
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
lab_up 1

status() { on node1 pvesh get "/nodes/node1/storage/$1/status" --output-format json | jq -c '[.active, ."read-only"]'; }
faults() { findings node1 'storage|storage-medium' storage; }

# A new storage is probed with a write at once, so these get their names only when they are read-only.
# shellcheck disable=SC2016 # for the host
on node1 sh -ec 'cd /var/lib/vz; mkdir -p shelf/library/template/iso shelf/mixed/template/iso
    truncate -s 1M shelf/library/template/iso/tools.iso shelf/mixed/template/iso/tools.iso
    for id in library mixed; do pvesm add dir new-$id --path $PWD/shelf/$id --content images,iso; done
    qm create 100 --memory 32 --scsi0 new-library:0.01,format=raw --ide2 new-library:cloudinit; qm template 100
    qm create 101 --memory 32 --scsi0 new-mixed:0.01,format=raw; qm template 101
    qm create 102 --memory 32 --scsi0 new-mixed:0.01,format=raw
    mount -o bind,ro shelf shelf
    for id in library mixed; do pvesm remove new-$id; pvesm add dir $id --path $PWD/shelf/$id --content images,iso,snippets; done
    sed -i s/new-// /etc/pve/qemu-server/10?.conf' > /dev/null
ok "read-only storages are added, although they lack a directory" || exit

template=100 vmid=110
for id in library mixed; do
    soon 90 '?1,1]' "$id: it is active and read-only" status $id
    on node1 qm clone $((template++)) $((vmid++)) --full 1 --storage local > /dev/null; ok "$id: a template on it is cloned"
    on node1 qm create $vmid --memory 32 --ide2 $id:iso/tools.iso,media=cdrom "${guest_idle[@]}" > /dev/null && on node1 qm start $vmid > /dev/null
    is "$(on node1 qm monitor $vmid 'info block')" "*tools.iso*" "$id: a VM starts with its CD-ROM image"
    is "$(on node1 pvesm alloc $id 200 vm-200-disk-0.raw 1M 2>&1)" "*Read-only file system*" "$id: a new disk is refused"
    vmid=$((vmid + 1))
done
is "$(on node1 qm start 102 2>&1)" "*[Rr]ead-only file system*" "a VM with a disk there does not start"
is "$(faults)" "*mixed*" "the verdict reports the storage with that disk"
isnt "$(faults)" "*library*" "but not the one with only templates"

on node1 umount -l /var/lib/vz/shelf
soon 60 "" "the fault ends when it is writable" faults
on node1 qm set 102 "${guest_idle[@]}" > /dev/null && on node1 qm start 102 > /dev/null; ok "and the VM starts"
