#!/bin/bash
# A ZFS pool is known by its ID, not by its name. new-space.sh has the same for LVM.
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
lab_up 1 --storage zfs

n() { on node1 "$@"; }
run() { n "$@" 2>&1; echo "exit $?"; }
recorded() { n grep -q "^data .*\"$(n zpool get guid data | awk 'NR == 2 { print $3 }')\"" /etc/pve/priv/storage-media; }
create_pool() { n sh -ec "mkdir /var/lib/zfs/$1; truncate -s 200M /var/lib/zfs/$1/disk
    zpool create -m /mnt/zfs/data -O quorate:volumes=file data /var/lib/zfs/$1/disk"; }
create_vm() { guest_create_idle node1 "$1" --virtio0 data:0.01 > /dev/null; }

create_pool old && n pvesm add zfspool data --pool data --content images && create_vm 100
ok "a VM has a disk on a pool" || exit

within 30 n zpool export data && create_pool new && within 30 recorded && within 30 n pvesm list data > /dev/null
ok "a new, empty pool takes its place without a command"
n qm destroy 100 > /dev/null 2>&1; create_vm 100; ok "a new VM gets the same ID"

within 30 n zpool export data && n zpool import -d /var/lib/zfs/old data
is "$(run qm start 100)" "*exit [!0]*" "when the old pool returns, the new VM does not start on the old VM's disk"
soon 30 "*another pool*pvesm adopt data --node node1*" "the verdict names the cause" findings node1 storage-medium storage=data remedy
is "$(run pvesm alloc data 101 '' 1M)" "*pvesm adopt data*exit [!0]*" "nothing is created there"
is "$(run qm destroy 100)" "*pvesm adopt data*exit [!0]*" "nor deleted"
n pvesm adopt data --node node1 && within 30 n qm start 100; ok "the printed command accepts the pool"
