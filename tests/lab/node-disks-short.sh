#!/bin/bash
# A node creates a storage on an empty disk, protects it, and removes it. node-disks.sh has the other cases.
# shellcheck disable=SC2016 # the host expands these
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
lab_up 1

disks() { on node1 pvesh "$1" "/nodes/node1/disks/$2" "${@:3}" 2>&1; echo "exit $?"; } # VERB PATH [options]

on node1 sh -ec 'mount -o remount,rw /etc; mkdir -p /etc/systemd/system /mnt/pve
    mount -t tmpfs units /etc/systemd/system; mount -t tmpfs mounts /mnt/pve'
disk=$(on node1 sh -c 'truncate -s 128M "$0" && losetup --find --show --partscan "$0"' /var/lib/vz/disk.img)
[[ $disk == /dev/loop* ]] && on node1 mkfs.ext4 -q "$disk"; ok "a loop device has a file system" || exit

create=(create directory --name data --device "$disk" --add_storage 1)
is "$(disks "${create[@]}")" "*contains ext4; wipe it first*exit [!0]*" "which is not overwritten"
is "$(disks set wipedisk --disk "$disk")" "*exit 0" "the disk is wiped"
is "$(disks "${create[@]}")" "*exit 0" "a directory storage is created"
same "$(on node1 findmnt -no SOURCE /mnt/pve/data)" "${disk}p1" "and mounted"
within 60 on node1 qm create 100 --memory 32 --scsi0 data:0.01; ok "it holds a VM's disk"
is "$(disks delete directory/data)" "*is scsi0 of VM 100*exit [!0]*" "so it cannot be removed"
on node1 qm destroy 100 > /dev/null
is "$(disks delete directory/data --cleanup-config 1 --cleanup-disks 1)" "*exit 0" "without the VM it can"
isnt "$(on node1 cat /etc/pve/storage.cfg /proc/mounts)" "*/mnt/pve/data*" "its storage and mount are gone"
on node1 sh -c 'losetup -d "$0" && rm /var/lib/vz/disk.img' "$disk"
