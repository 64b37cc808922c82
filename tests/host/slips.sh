#!/bin/bash
# An administrator's slips on shared LVM, the kernel's NFS client and zvols: a reused volume, and one that is attached twice, before and
# after a failover. Then a host boots without one of its mounts.
# shellcheck source=tests/host/lib.sh
. "$(dirname "$0")/lib.sh"
storages=(lvm nfs4 zfs)
declare -A vmids=([nfs4]=104 [lvm]=105 [zfs]=106) disks
bed_up 3 --storage zfs,nfs4,lvm

volume_of() { on "$1" qm config "$2" | sed -n 's/^virtio0: \([^,]*\).*/\1/p'; } # NODE VMID

# disk_io NODE VMID COMMAND: qemu-io on a stopped VM's disk
disk_io() {
    on "$1" sh -c 'path=$(pvesm path "$0")
        case $0 in lvm:*) lvchange -ay "$path" && trap "lvchange -an $path" EXIT ;; esac
        udevadm settle && qemu-io -f raw -t none -c "$1" "$path"' "$(volume_of "$1" "$2")" "$3"
}

# --- a reused volume ----------------------------------------------------------------------------
for storage in "${storages[@]}"; do
    on node1 qm create 200 --virtio0 "$storage:0.03125,format=raw" > /dev/null && disk_io node1 200 'write -q -P 7 0 32M' &&
        on node1 qm destroy 200 > /dev/null
    ok "$storage: a VM with data is destroyed" || exit
    on node2 qm create 200 --virtio0 "$storage:0.01,format=raw" > /dev/null && disk_io node2 200 'read -q -P 0 0 10M'
    ok "$storage: a new disk reads as zero"
    on node2 qm disk resize 200 virtio0 32M > /dev/null && disk_io node2 200 'read -q -P 0 0 32M'; ok "$storage: also when it has grown"
    on node2 qm destroy 200 > /dev/null
done
is "$(on node2 lvs --noheadings shared | xargs)" "" "no logical volume is left"

# --- a volume that is attached twice ------------------------------------------------------------
# keeps_one_writer STORAGE NODE OTHER BOOT: the VM runs on NODE, and the slips are made on OTHER
keeps_one_writer() {
    local vmid=${vmids[$1]} volume reader=storage
    volume=$(volume_of "$2" "$vmid")
    [ "$1" != zfs ] || reader=$2
    counter_advances "$reader" "${disks[$1]}" "$4"; ok "$1: the VM runs on $2 and writes" || exit
    on "$3" qm create "2$4$vmid" --memory 16 --vga none --virtio0 "$volume" > /dev/null; ok "$1: a second VM on $3 gets its volume"
    ! on "$3" qm start "2$4$vmid" && ! guest_runs_on "2$4$vmid" "$3"; ok "$1: and does not start"
    on "$3" qm destroy "2$4$vmid" > /dev/null && ! on "$3" pvesm free "$volume"; ok "$1: $3 does not delete the volume"
    counter_advances "$reader" "${disks[$1]}" "$4"; ok "$1: the first VM keeps writing"
}

for storage in "${storages[@]}"; do counter_create node3 "${vmids[$storage]}" "$storage"; ok "$storage: a VM is created" || exit; done
on node3 pvesr create-local-job 106-0 node2 --schedule yearly && within 600 on node3 pvesr run 106-0; ok "the zvol has a replica"
for vmid in "${vmids[@]}"; do with_master node1 on node1 ha-manager add "vm:$vmid" --failback 0; done
on node1 ha-manager rules add node-affinity order --resources vm:104,vm:105,vm:106 --nodes node3:2,node2:1 --strict 1
for storage in "${storages[@]}"; do
    within 600 guest_runs_on "${vmids[$storage]}" node3
    disks[$storage]=$(counter_server_path node3 "${vmids[$storage]}" "$storage")
done
disks[zfs]=/dev/zvol/tank/vm-106-disk-0
keeps_one_writer lvm node3 node2 1
keeps_one_writer nfs4 node3 node2 1
keeps_one_writer zfs node3 node3 1
within 600 on node3 pvesr run 106-0

lab power off node3
for vmid in "${vmids[@]}"; do within 600 guest_runs_on "$vmid" node2; done
keeps_one_writer lvm node2 node1 2
keeps_one_writer nfs4 node2 node1 2
keeps_one_writer zfs node2 node2 2
comes_back node3; ok "node3 is back"
same "$(lab history --overlaps)" "" "no VM ran twice"

# --- a boot without a mount ---------------------------------------------------------------------
on node1 sh -ec 'mkfs.ext4 -q /dev/vdc; mkdir /mnt/data; mount /dev/vdc /mnt/data
    pvesm add dir data --path /mnt/data --content images,backup --nodes node1' && counter_create node1 110 data && on node1 sync
ok "a VM has its disk on a mount that /etc/fstab lacks" || exit
lab power off node1 && rejoin node1
! on node1 qm create 111 --virtio0 data:0.01 && ! on node1 qm start 110; ok "after a boot, no disk is created or started there"
on node1 qm destroy 110; on node1 qm config 110 > /dev/null; ok "the VM is not destroyed without its disk"
same "$(on node1 find /mnt/data -mindepth 1)" "" "the mount point stays empty"
on node1 mount /dev/vdc /mnt/data && within 300 on node1 qm start 110 && counter_advances node1 /mnt/data/images/110/vm-110-disk-0.raw 1
ok "once it is mounted, the VM runs"
on node1 qm stop 110
