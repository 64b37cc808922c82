#!/bin/bash
# Confined VMs with KVM and vhost-net on zvols, NFS with root_squash, shared LVM and krbd. Each is confined by a migration
# from an unconfined QEMU, migrates again, and fails over. STORAGES="nfs4 lvm" selects some.
# shellcheck disable=SC2016 # the hosts' shells expand these
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/ceph-lib.sh"
. "$(dirname "$0")/../lab/confinement-lib.sh"
read -r -a storages <<< "${STORAGES:-zfs nfs4 lvm krbd}"
declare -A vmids=([zfs]=102 [nfs4]=104 [lvm]=105 [krbd]=106)
has() { [[ " ${storages[*]} " == *" $1 "* ]]; }
bed_up 3 --storage zfs,nfs4,lvm --memory 4096

on storage sh -ec 'chown -R nobody:nogroup /srv/nfs4; sed -i "/nfs4/s/no_root_squash/root_squash/" /etc/exports; exportfs -r'
ok "the NFS server squashes root" || exit
! has krbd || { ceph_start && add_storage rbd krbd vms --pool rbd --krbd 1; ok "krbd: the storage is active"; } || exit

writes_on() { # NODE VMID BOOT: it is confined there, and writes to its disk
    local path
    within 900 guest_runs_on "$2" "$1" && path=$(on "$1" pvesm path "$(on "$1" qm config "$2" | sed -n 's/^virtio0: \([^,]*\).*/\1/p')") &&
        counter_advances "$1" "$path" "$3" && [ "$(confinement "$1" "$2")" = full ]
}

for storage in "${storages[@]}"; do
    vmid=${vmids[$storage]}
    counter_create node3 "$vmid" "$storage" --net0 virtio,bridge=vmbr0 --confine 0 && on node3 qm start "$vmid" >&2
    ok "$storage: an unconfined VM runs" || exit
    on node3 qm set "$vmid" --delete confine >&2 && on node3 qm migrate "$vmid" node2 --online --with-local-disks 1 >&2 && writes_on node2 "$vmid" 1
    ok "$storage: a migration confines it"
    is "$(on node2 ls -l "/proc/$(qemu_pid node2 "$vmid")/fd")" "*/dev/vhost-net*" "$storage: it has vhost"
    is "$(on node2 ls -l "/proc/$(qemu_pid node2 "$vmid")/fd")" "*kvm-vcpu*" "$storage: and KVM"
    on node2 qm migrate "$vmid" node3 --online --with-local-disks 1 >&2 && writes_on node3 "$vmid" 1; ok "$storage: it migrates again"
    [ "$storage" != zfs ] || { on node3 pvesr create-local-job "$vmid-0" node2 && within 600 on node3 pvesr run "$vmid-0"; }
    with_master node1 on node1 ha-manager add "vm:$vmid" --failback 0 && within 600 ha_has_started node3 "$vmid"
    ok "$storage: HA protects it"
done

lab power off node3
for storage in "${storages[@]}"; do
    vmid=${vmids[$storage]}
    within 1200 guest_runs_on "$vmid" node1 node2 && writes_on "$(guest_node "$vmid")" "$vmid" 2; ok "$storage: it fails over, confined"
done
! has nfs4 || same "$(on storage find /srv/nfs4/images ! -user nobody)" "" "no image has changed its owner"
comes_back node3; ok "node3 is back"
