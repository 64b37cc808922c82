#!/bin/bash
# No command frees or renames a volume that is in use, under whatever name it is used; and tasks that write the disks
# of a running VM are in the gate of its QEMU (S52).
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
lab_up 1 --profile steady

images=/mnt/shared/images
run() { on node1 "$@" 2>&1; }
quiet() { on node1 "$@" > /dev/null; }
exists() { on node1 test -e "$1"; }
# refused VMID WHAT COMMAND…: it fails, and names that VM
refused() {
    local said
    said=$(run "${@:3}") && said="succeeded: ${said//VM/vm}"
    is "$said" "*VM $1*" "$2"
}
# write_config NODE VMID TEXT
write_config() {
    # shellcheck disable=SC2016 # for the host
    on node1 sh -c 'mkdir -p "$0" && printf "$2\n" > "$0/$1.conf"' "/etc/pve/nodes/$1/qemu-server" "$2" "$3"
}

quiet ln -s /mnt/shared /run/link
quiet pvesm add dir alias --path /run/link --content images
quiet pvesm add dir other-cloudinit --path /mnt/shared/other --content images --create-base-path 1
disk=shared:100/vm-100-disk-0.raw file=$images/100/vm-100-disk-0.raw
quiet qm create 100 --scsi0 shared:0.01
quiet qm create 102
quiet ln -s "$file" /run/disk-link

# --- another VM uses the volume
for use in "scsi0: $disk" "virtio1: file=alias:100/vm-100-disk-0.raw,cache=none" "sata0: /run/disk-link" \
    "unused3: $disk" "[PENDING]\nscsi1: $disk" "[old]\nscsi0: $disk" "scsi0: $disk,cache=bogus" \
    "args: -drive file=$file,if=virtio"; do
    write_config node1 101 "$use"
    refused 101 "destroying the owner is refused: $use" qm destroy 100
done
write_config node1 101 "scsi0: alias:100/vm-100-disk-0.raw"
refused 101 "so is unlinking it" qm disk unlink 100 --idlist scsi0 --force 1
refused 101 "moving it with --delete" qm disk move 100 scsi0 local --delete 1
refused 101 "reassigning it" qm disk move 100 scsi0 --target-vmid 102
refused 101 "making it a template" qm template 100
refused 100 "a VM that does not own it cannot reassign it" qm disk move 101 scsi0 --target-vmid 102
refused 100 "or make it a template" qm template 101
is "$(run qm config 100)" "*scsi0: $disk,*" "the owner's configuration is unchanged"
quiet qm set 100 --delete scsi0
refused 101 "deleting the unused disk is refused" qm set 100 --delete unused0
refused 101 "and so is pvesm free" pvesm free "$disk"
quiet qm destroy 101
exists "$file"
ok "the volume survives all of that, and the destruction of the other VM"

# --- other nodes
quiet qm set 102 --scsi0 local:0.01
write_config node9 108 "#$(printf '%0100000d' 0)" # these two fill one page of configurations
write_config node9 107 "#$(printf '%0100000d' 0)"
write_config node9 109 "scsi0: $disk\nscsi1: local:102/vm-102-disk-0.raw"
refused 109 "a VM on another node protects a shared volume" pvesm free "$disk"
refused 109 "also under the name of a local storage" pvesm free alias:100/vm-100-disk-0.raw
quiet qm destroy 102 && ! exists /var/lib/vz/images/102
ok "but not a local volume with the same name"
quiet rm /etc/pve/nodes/node9/qemu-server/10{7,8,9}.conf

# --- one VM, two names
quiet qm set 100 --scsi0 alias:100/vm-100-disk-0.raw
is "$(run qm set 100 --delete unused0)" "*not deleted: VM 100 still uses it*" "an unused alias of an attached disk is only taken off the list"
exists "$file" && [[ $(run qm config 100) != *unused0* ]]
ok "and the disk stays"

# --- unreferenced volumes, bases, names that only look alike
quiet pvesm alloc shared 100 vm-100-disk-7.raw 1M
quiet pvesm alloc shared 100 vm-100-disk-8.raw 1M
write_config node1 101 "scsi0: shared:100/vm-100-disk-7.raw"
is "$(run qm destroy 100 --destroy-unreferenced-disks 1)" "*VM 101*" "--destroy-unreferenced-disks reports a volume in use"
same "$(run ls $images/100)" vm-100-disk-7.raw "and deletes all others"
quiet qm create 110 --scsi0 shared:0.01
quiet qm template 110
quiet qm clone 110 111
write_config node1 110 "template: 1"
refused 111 "the base of a linked clone stays" pvesm free alias:110/base-110-disk-0.raw
quiet qm destroy 111
quiet pvesm free alias:110/base-110-disk-0.raw
ok "until the clone is destroyed"
quiet qm create 112 --scsi0 other-cloudinit:0.01
quiet qm set 112 --delete scsi0
is "$(run qm config 112)" "*unused0: other-cloudinit:*" "a disk on a storage with 'cloudinit' in its name is kept when it is detached"
quiet sh -c 'mkdir -p /var/lib/vz/template/iso && echo iso > /var/lib/vz/template/iso/vm-112-tools.iso'
quiet qm set 112 --cdrom local:iso/vm-112-tools.iso
quiet qm destroy 112
exists /var/lib/vz/template/iso/vm-112-tools.iso
ok "an ISO image that is named after a VM is not destroyed with it"

# --- a running VM under HA
quiet qm create 120 --memory 32 --virtio0 shared:0.01 --unused0 "$(on node1 pvesm alloc shared 120 vm-120-disk-5.raw 8M | grep -o "shared:[^']*")" \
    --startup down=1 "${guest_idle[@]}"
quiet dd if=/dev/urandom of=$images/120/vm-120-disk-5.raw bs=1M count=8 conv=notrunc status=none
quiet ha-manager add vm:120
within 90 ha_has_started node1 120
gate_of() { on node1 sh -c "grep ^0:: /proc/\$($1)/cgroup" | grep -o '[^/]*/120$'; } # a command that prints a PID
soon 30 "g-*/120" "a VM under HA is in the gate of a lease" gate_of 'cat /run/qemu-server/120.pid'
gate=$lab_said
quiet qm disk move 120 unused0 other-cloudinit --bwlimit 2048 &
soon 30 "$gate" "a copy of a running VM's disk runs in the gate of its QEMU" gate_of 'pgrep -o -x qemu-img'
run pvesm free other-cloudinit:120/vm-120-disk-0.raw > /dev/null # before the move has ended, it would fail that
wait $!
ok "the volume that it fills is not freed meanwhile"

# The new volume grows before QEMU opens it, as on a storage that rounds sizes. The storage's lock holds the task before it
# allocates the volume, and the stopped QEMU holds it afterwards.
new=/var/lib/vz/images/120/vm-120-disk-0.raw
# shellcheck disable=SC2016 # for the host
quiet timeout 120 bash -ec 'lock=$(realpath /var/lock/pve-manager/pve-storage-local) qemu=$(< /run/qemu-server/120.pid)
    exec 9> $lock
    flock 9
    qm disk move 120 virtio0 local --delete 1 9>&- &
    until readlink /proc/$(pgrep -f "^quorate task run .*:qmmove:")/fd/* 2>&1 | grep -qx $lock; do sleep 0.1; done
    kill -STOP $qemu
    flock -u 9
    until [ -s $0 ]; do sleep 0.1; done
    truncate -s 12M $0
    kill -CONT $qemu
    wait $!' $new
ok "a disk of a running VM moves to a larger volume"
quiet qm disk move 120 virtio0 shared --delete 1
ok "a disk moves again after a move to a larger volume"
is "$(run qm config 120)" "*virtio0: shared:*size=12M*" "and the configuration has its real size"
