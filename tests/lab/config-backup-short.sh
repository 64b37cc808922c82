#!/bin/bash
# pvecm backup, and the restore after the loss of the system disk. config-backup.sh has jobs and several nodes.
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
lab_up 1

archive=/mnt/shared/config/cluster.tar
stored() { on node1 cat /etc/pve/user.cfg /etc/pve/storage.cfg /etc/pve/qemu-server/100.conf 2>&1; }

guest_create_idle node1 101 --virtio0 shared:0.01,format=raw > /dev/null
guest_create_idle node1 100 --onboot 1 > /dev/null && on node1 pveum user add ada@pve && on node1 mkdir -p "${archive%/*}" &&
    on node1 pvecm backup $archive > /dev/null
ok "the configuration is saved" || exit
before=$(stored)
same "$(on node1 stat -c %a $archive)" 600 "only root can read the archive"
is "$(on node1 tar -tf $archive)" "*hosts/node1/etc/network/interfaces*" "it has the host's settings"
on node1 pvesm add dir later --path /mnt/shared/later --content images > /dev/null && on node1 qm disk move 101 virtio0 later > /dev/null
ok "a disk moves to a storage that the archive lacks"

lab power off node1 && lab reinstall node1 && lab power on node1 && within 120 on node1 test -e /etc/pve/nodes/node1/pve-ssl.pem
isnt "$(stored)" "*ada@pve*" "a new installation has lost everything"
on node1 sh -ec "mkdir /run/newer; cd /run/newer; tar -xf $archive; sed -i 's/cluster-version\":/&9/' manifest.json; tar -cf ../newer.tar *"
is "$(on node1 pvecm import /run/newer.tar 2>&1)" "*use a newer release*" "the archive of a newer cluster is refused"
on node1 pvecm import $archive > /dev/null && on node1 pvecm create home > /dev/null && caught_up node1; ok "the archive is imported"
same "$(stored)" "$before" "with the users, storages and VMs"
soon 60 "*VM 101*virtio0 was moved*to 'later:101/*--force*" "the old image of that disk holds the import" on node1 pvecm import --confirm
is "$(on node1 qm start 101 2>&1)" "*cannot start VM 101: virtio0 was moved*" "and its VM does not start"
on node1 pvesm add dir later --path /mnt/shared/later --content images > /dev/null && on node1 qm set 101 --virtio0 later:101/vm-101-disk-0.raw > /dev/null
guest_is_nowhere 100 && within 60 on node1 pvecm import --confirm && within 120 guest_runs_on 100 node1
ok "the confirmation starts the VM"
