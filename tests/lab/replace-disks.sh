#!/bin/bash
# A LUN that QEMU uses directly is not wiped, a failed local file system stays lost, and diverged data is found after a reinstallation.
# shellcheck disable=SC2016 # the host's shell expands these
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
lab_up 3 --storage zfs,iscsi --profile steady

run() { on "$@" 2>&1; echo "exit $?"; }
new_disk() { on "$1" sh -c 'truncate -s 128M "$0" && losetup --find --show "$0"' "/var/lib/vz/$2.img"; } # NODE NAME

# --- a LUN ------------------------------------------------------------------------------------------
# A lab host has no kernel initiator, so a loop device gets the WWID of LUN 1, in that host's mount namespace.
set_wwid() { on "$1" sh -c 'mount -t tmpfs wwid "$0" && echo "$1" > "$0/wwid"' "/sys/block/${2##*/}" "naa.${lun#*scsi-3}"; }
wipe() { run node1 pvesh set /nodes/node1/disks/wipedisk --disk "$disk" "$@"; }
lun=$(on node2 pvesm list iscsi | grep -o '^iscsi:0.0.1.[^ ]*') disk=$(new_disk node1 lun) there=$(new_disk node2 lun)
[[ $disk == /dev/loop* && $there == /dev/loop* ]] && set_wwid node1 "$disk" && set_wwid node2 "$there" &&
    on node2 pvesm add iscsidirect direct --portal 10.77.0.254 --target iqn.2024-01.lab.quorate:disks
ok "two nodes have a disk with the WWID of a LUN" || exit
for volume in direct:lun1 "$lun" "$there"; do
    on node2 qm create 110 --memory 32 --scsi0 "$volume" > /dev/null && caught_up node1
    is "$(wipe --force 1)" "*'$volume' is scsi0 of VM 110*exit [!0]*" "it is not wiped while a VM of the other node has $volume"
    on node2 rm /etc/pve/qemu-server/110.conf
done
on node2 qm create 110 --memory 32 --scsi0 direct:lun2 > /dev/null && caught_up node1
is "$(wipe --dry-run 1)" "*can be wiped*exit 0" "another LUN of the target is no obstacle"
on node1 sh -c 'umount "/sys/block/${0##*/}"; losetup -d "$0"' "$disk"
on node2 sh -c 'umount "/sys/block/${0##*/}"; losetup -d "$0"' "$there"

# --- a file system that returns EIO -----------------------------------------------------------------
data=/var/lib/vz/data
has_status() { on node2 pvesm status --storage "$1" | grep -qw "$2"; }
mount_data() { on node2 mount -o loop $data.img $data; }
on node2 sh -c 'mkdir "$0" "$0-bare" && mkfs.ext4 -q "$0.img" 128M' $data > /dev/null && mount_data &&
    on node2 pvesm add dir data --path $data --content images --nodes node1,node2 && caught_up node1 && on node1 pvesm adopt data --force 1 &&
    on node2 pvesm add dir bare --path $data-bare --content images --nodes node2 --create-subdirs 0 &&
    guest_create_idle node2 100 --virtio0 data:0.01,format=raw > /dev/null &&
    on node2 sh -ec 'pvesr create-local-job 100-0 node1; ha-manager add vm:100 --storage-loss relocate' > /dev/null 2>&1 &&
    within 90 ha_has_started node2 100 && within 90 on node2 pvesr run 100-0
ok "a replicated HA VM runs on ext4" || exit
on node2 sh -c 'mountpoint -q "$0" && xfs_io -x -c "shutdown -f" "$0"' $data; ok "the file system fails"
within 60 has_status data inactive; ok "the storage is lost"
during 15 has_status data inactive; ok "and stays lost"
within 120 guest_runs_on 100 node1; ok "HA starts the VM from its replica"
has_status bare active; ok "a storage without an images directory is active"

# --- diverged data ----------------------------------------------------------------------------------
sets() { on node2 pvesr diverged list --output-format json | jq -r '.[] | "\(.name) \(.volumes | length)"'; }
on node2 sh -ec 'qm create 101 --memory 32; for name in 1700000000-0 1700000000-1 1700000001-0; do pvesm alloc zfs 101 vm-101-diverged-$name 1M; done
    qm set 101 --scsi0 zfs:vm-101-diverged-1700000001-0' > /dev/null
ok "a pool has the volumes of two sets, of which one is attached"
within 30 on node2 umount $data && mount_data && on node1 pvesr disable 100-0 && within 60 has_status data active; ok "the repaired storage is active again"
lab power off node2 && lab reinstall node2 && lab power on node2 && within 120 on node2 test -e /etc/pve/nodes/node2/pve-ssl.pem
soon 60 "*successfully added*" "its node is reinstalled" on node2 pvecm add --token "$(on node1 pvecm token)" --link0 10.77.0.2 --link1 10.77.1.2 --replace 1
name=diverged-101-1700000000
soon 30 "*$name*" "the set is among the VM's copies" on node1 pvesr copies 101
same "$(sets)" "$name 2" "with both volumes, and the attached one is not listed"
is "$(run node2 pvesr diverged restore $name --force 1)" "*was lost: export it*exit [!0]*" "a restore is refused"
is "$(on node2 pvesr diverged export $name /var/lib/vz/saved; on node2 ls /var/lib/vz/saved)" "*-0*-1" "it can be exported"
on node2 pvesr diverged discard $name
same "$(sets; on node2 pvesm list zfs | grep -o '^zfs:[^ ]*')" zfs:vm-101-diverged-1700000001-0 "and discarded"
