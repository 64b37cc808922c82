#!/bin/bash
# The main job on OpenZFS: a UEFI VM on zvols, with a cloud-init drive and LVM inside a disk, is replicated, migrates,
# fails over to its replica and fails back.
. "$(dirname "$0")/lib.sh"
bed_up 3 --storage zfs

replicate() { within 600 on "$1" pvesr run 100-0; }
host_sees_guest_lvm() { on "$1" sh -c 'udevadm settle; ls /dev/mapper' | grep -q guest; }
path_of() { on "$1" pvesm path "$(on "$1" qm config 100 | sed -n "s/^$2: \([^,]*\).*/\1/p")"; } # NODE KEY

# A disk that is one physical volume, as a guest would leave it. udev activates the group on the loop device, and notes
# in /run/lvm that it has done so; it would not do it a second time.
on node1 sh -ec 'truncate -s 32M /srv/lvm.raw; loop=$(losetup --find --show /srv/lvm.raw)
    vgcreate -q guest "$loop"; lvcreate -q -L 8M -n root guest
    udevadm settle; while systemctl -q is-active lvm-activate-guest; do sleep 0.1; done
    vgchange -q -an guest; losetup -d "$loop"; udevadm settle; rm -f /run/lvm/vgs_online/guest' > /dev/null
counter_create node1 100 zfs --virtio1 zfs:0,import-from=/srv/lvm.raw --ide2 zfs:cloudinit --unused0 "$(
    on node1 pvesm alloc zfs 100 vm-100-disk-9 64M > /dev/null && echo zfs:vm-100-disk-9)"
ok "a VM is created on zvols" || exit
on node1 qm create 101 --memory 64 --vga none --bios ovmf --efidisk0 zfs:1 --virtio0 zfs:0.01 --ide2 zfs:cloudinit \
    --startup down=1 > /dev/null
is "$(on node1 qm config 101)" "*efidisk0: zfs:vm-101-disk-*efitype=4m*" "and a UEFI VM, with the 4 MB firmware" || exit
disk=$(path_of node1 virtio0)
! host_sees_guest_lvm node1;                    ok "the host has not activated the guest's volume group"

for vmid in 100 101; do
    on node1 qm start $vmid;                    ok "VM $vmid starts" || exit
    on node1 pvesr create-local-job $vmid-0 node2 --schedule 'sun 03:00'
done
on node1 qm suspend 101 # its firmware would keep an emulated CPU busy
within 600 job_has node1 101-0 '.last_sync > 0'; ok "the UEFI VM is replicated"
counter_advances node1 "$disk" 1;               ok "the guest writes"
for run in 1 2 3 4 5; do replicate node1;       ok "replication run $run"; done
job_has node1 100-0 ".frozen == 0";             ok "without a pause of the VM"
same "$(on node1 zfs list -Hp -t snapshot -o name,createtxg | awk '/vm-100-/ { print $2 }' | sort -u | wc -l)" 1 \
    "all its zvols have their snapshot in one transaction"
! host_sees_guest_lvm node2;                    ok "nor has the target activated the volume group"
same "$(on node2 zfs list -H -r -o name tank/quorate-stage)" tank/quorate-stage "and nothing is left in its staging dataset"

# The receiving process dies when one of the disks has arrived.
snapshots_on() { on "$1" zfs list -H -t snapshot -o name | grep vm-100-; }
interrupted_run() {
    # shellcheck disable=SC2016 # for the host
    zfs_trace node2 '[ "$1" != receive ] || kill -KILL $PPID'
    ! on node1 pvesr run 100-0 2> /dev/null && zfs_calls node2 | grep -q '^receive tank/vm-100-'
}
interrupted_run;                                ok "a run is interrupted after one disk has arrived in the replica"
replicate node1;                                ok "the next run succeeds"
same "$(snapshots_on node2)" "$(snapshots_on node1)" "both nodes have the same snapshots"

is "$(on node1 qm migrate 100 node2 --online --with-local-disks --bwlimit 20000 2>&1)" "*finished successfully*" "it migrates live" || exit
counter_advances node2 "$disk" 1;               ok "and writes on, in the same boot"
on node2 qm migrate 100 node1 --online --with-local-disks > /dev/null; ok "and migrates back" || exit

on node3 ha-manager add vm:100 --max-loss unlimited
on node3 ha-manager add vm:101 --max-loss unlimited
on node3 ha-manager rules add node-affinity home --resources vm:100 --nodes node1:100,node2:10
within 600 ha_has_started node1 100 101;        ok "they are HA resources"
written=$(counter_read node1 "$disk" 1)
replicate node1 && replicate node1
complete=$(snapshots_on node2) replicated=$(counter_read node2 "$disk" 1)
counter_advances node1 "$disk" 1 && interrupted_run; ok "the last run before a power cut is interrupted"
lab power off node1
within 900 guest_runs_on 100 node2 && counter_advances node2 "$disk" 2; ok "after a power cut it runs from its replica" || exit
[ "$replicated" -ge "$written" ] && [ "$(counter_read node2 "$disk" 1)" = "$replicated" ]
ok "with the data of the last complete run"
same "$(snapshots_on node2)" "$complete"        "on all its disks"
within 600 guest_runs_on 101 node2;             ok "so does the UEFI VM, with a new cloud-init drive"
on node3 ha-manager set vm:101 --state stopped

rejoin node1;                                   ok "node1 is back"
within 1200 ha_has_started node1 100 && counter_advances node1 "$disk" 2; ok "the VM fails back without another boot"
! host_sees_guest_lvm node1;                    ok "the boot has not activated the guest's volume group"
same "$(lab history --overlaps)" ""             "no VM ran twice"
