#!/bin/bash
# The life of a disk on each storage that the lab can have: snapshot, rollback, clones, template, growth.
. "$(dirname "$0")/lib.sh"
storages=btrfs,nfs
command -v zfs-fuse > /dev/null && storages+=,zfs
command -v ceph-osd > /dev/null && storages+=,rbd
lab_up 2 --storage $storages

storage_is() { on node1 pvesm status --storage "$1" | grep -Eq "^$1 +[a-z]+ +$2 "; }
disk_of() { on node1 qm config "$1" | sed -n 's/^scsi0: \([^,]*\).*/\1/p'; }
io() { on node1 qemu-io -f "$format" -c "$2" "$(on node1 pvesm path "$(disk_of "$1")")"; } # VMID COMMAND
guest_on() { # VMID DISK
    on node1 qm create "$1" --memory 128 --cpu Nehalem --serial0 socket --virtio0 "$2,cache=none" \
        --net0 virtio,bridge=vmbr0 --args "$(guest_boot "$1")" > /dev/null && on node1 qm start "$1" > /dev/null 2>&1
}
life() { # STORAGE FORMAT VMID
    local name="$1 ($2)" id=$3 options=; format=$2
    [ "$2" = raw ] || options=,format=$2
    on node1 qm create "$id" --memory 128 --scsi0 "$1:0.1$options" > /dev/null; ok "$name: a disk"
    io "$id" 'write -P 97 0 4k' > /dev/null; ok "$name: it is written"
    on node1 qm snapshot "$id" one > /dev/null; ok "$name: a snapshot"
    io "$id" 'write -P 98 0 4k' > /dev/null
    on node1 qm clone "$id" $((id + 1)) --snapname one --full 1 > /dev/null 2>&1; ok "$name: a full clone of it"
    isnt "$(io $((id + 1)) 'read -P 97 0 4k')" "*verification failed*" "$name: which is as the disk was"
    on node1 qm rollback "$id" one > /dev/null 2>&1; ok "$name: back to it"
    isnt "$(io "$id" 'read -P 97 0 4k')" "*verification failed*" "$name: the disk is as it was"
    on node1 qm delsnapshot "$id" one > /dev/null && on node1 qm template "$id" > /dev/null; ok "$name: a template"
    [ "$1" != nfs ] || format=qcow2
    on node1 qm clone "$id" $((id + 2)) > /dev/null 2>&1; ok "$name: a linked clone"
    isnt "$(io $((id + 2)) 'read -P 97 0 4k')" "*verification failed*" "$name: with the same content"
    on node1 qm resize $((id + 2)) scsi0 +100M > /dev/null; ok "$name: it grows"
    for each in $((id + 2)) $((id + 1)) "$id"; do on node1 qm destroy "$each" > /dev/null 2>&1; ok "$name: guest $each goes"; done
    same "$(on node1 pvesm list "$1" | wc -l)" 1 "$name: nothing is left"
}

# A guest that runs, where only QEMU reaches its disk. No disk of Ceph's is as large as 0.3 GiB.
running() { # STORAGE FORMAT VMID
    local name="$1, running" id=$3 boot
    guest_on "$id" local:0.3; guest_write "$id" "kept"; ok "$name: a guest"
    on node1 sh -c "qm create 199 --memory 64 --bios ovmf --efidisk0 $1:1,efitype=4m --freeze 1 && qm start 199 &&
        qm stop 199 && qm destroy 199" > /dev/null; ok "$name: another one has its firmware's variables there"
    on node1 qm move-disk "$id" virtio0 "$1" --format "$2" --delete 1 > /dev/null 2>&1; ok "$name: its disk moves there"
    on node1 qm resize "$id" virtio0 +100M > /dev/null; ok "$name: and grows"
    boot=$(guest_boot_id "$id")
    on node1 qm snapshot "$id" warm --vmstate 1 > /dev/null 2>&1; ok "$name: a snapshot with its memory"
    guest_write "$id" "later"
    on node1 qm rollback "$id" warm > /dev/null 2>&1; ok "$name: back to it"
    same "$(guest_read "$id")" "kept" "$name: the disk is as it was"
    on node1 qm delsnapshot "$id" warm > /dev/null; ok "$name: the snapshot goes"
    on node1 qm suspend "$id" --todisk 1 > /dev/null 2>&1; ok "$name: it is suspended"
    on node1 qm start "$id" > /dev/null 2>&1; ok "$name: and goes on"
    on node1 qm migrate "$id" node2 --online > /dev/null 2>&1; ok "$name: it moves to another node"
    guest_write "$id" "there"; on node2 qm migrate "$id" node1 --online > /dev/null 2>&1; ok "$name: and back"
    same "$(guest_read "$id") $(guest_boot_id "$id")" "there $boot" "$name: all the time the same guest"
    same "$(lab history --overlaps "$id")" "" "$name: never twice"
    on node1 qm clone "$id" $((id + 1)) --full 1 > /dev/null 2>&1; ok "$name: a full clone"
    on node1 qm clone "$id" $((id + 2)) --full 1 --storage local > /dev/null 2>&1; ok "$name: one on another storage"
    on node1 qm stop "$id" > /dev/null 2>&1
    for each in "$id" $((id + 1)) $((id + 2)); do on node1 qm destroy "$each" > /dev/null 2>&1; ok "$name: guest $each goes"; done
    same "$(on node1 pvesm list "$1" | wc -l)" 1 "$name: nothing is left"
}

for storage in ${storages//,/ }; do
    within 60 storage_is "$storage" active; ok "$storage is active"
done
life btrfs raw 200
[[ $storages != *zfs* ]] || life zfs raw 240
life nfs qcow2 210
[[ $storages != *rbd* ]] || life rbd raw 220
running nfs qcow2 110
[[ $storages != *rbd* ]] || running rbd raw 120

# A linked clone that became a template stands under its own clones as any other does.
on node1 qm create 230 --memory 128 --scsi0 nfs:0.1 > /dev/null
on node1 qm template 230 > /dev/null && on node1 qm clone 230 231 > /dev/null 2>&1
on node1 qm template 231 > /dev/null && on node1 qm clone 231 232 > /dev/null 2>&1; ok "a clone of a clone"
for each in 230 231; do is "$(on node1 qm destroy "$each" 2>&1)" "*still in use by linked clone*" "guest $each stays under it"; done
io 232 'read 0 4k' > /dev/null; ok "the last one's disk is whole"
