#!/bin/bash
# After pvecm import, replication continues on the zvols and snapshots that Proxmox VE has left. A replica that was
# written to is set aside.
. "$(dirname "$0")/lib.sh"
bed_up 2 --storage zfs

point() { echo "__replicate_$1-0_1700000000__"; }
guid() { on "$1" zfs get -Hp -o value guid "$2"; }
sum() { on "$1" sh -c "udevadm settle; dd if=/dev/zvol/tank/vm-$2-disk-0 iflag=direct bs=1M status=none | cksum"; }
scribble() { on "$1" sh -c "udevadm settle; dd if=/dev/urandom of=/dev/zvol/tank/vm-$2-disk-0 bs=64k count=2 conv=fsync status=none; zpool sync"; }

on node1 sh -c 'mkdir -p /srv/old/nodes/node1/qemu-server && cp /etc/pve/storage.cfg /srv/old/'
for vmid in 100 101; do
    volume=tank/vm-$vmid-disk-0
    on node1 zfs create -V 4M $volume && scribble node1 $vmid && on node1 zfs snapshot "$volume@$(point $vmid)" &&
        on node1 sh -c "zfs send -Rp $volume@$(point $vmid) | base64" | lab exec node2 -- sh -c "base64 -d | zfs receive -F $volume" &&
        scribble node1 $vmid
    ok "VM $vmid has a zvol, and a replica as Proxmox VE makes it" || exit
    on node1 sh -c "printf 'memory: 16\nvirtio0: zfs:vm-$vmid-disk-0,size=4M\n' > /srv/old/nodes/node1/qemu-server/$vmid.conf
        printf 'local: $vmid-0\n\ttarget node2\n\tschedule yearly\n\n' >> /srv/old/replication.cfg"
done
scribble node2 101
replica=$(guid node2 tank/vm-100-disk-0)

on node1 pvecm import /srv/old > /dev/null && on node1 pvecm import --confirm > /dev/null; ok "the import" || exit
for vmid in 100 101; do
    within 600 job_has node1 $vmid-0 '.last_sync > 0'; ok "VM $vmid is replicated"
    is "$(on node1 pvesr log $vmid-0)" "*incremental sync* ($(point $vmid) =>*" "from the old snapshot on"
    same "$(sum node2 $vmid)" "$(sum node1 $vmid)" "and its replica has the new data"
done
same "$(guid node2 tank/vm-100-disk-0)" "$replica" "the unchanged replica is the same zvol as before"
is "$(on node2 zfs list -H -o name | grep diverged)" "tank/vm-101-diverged-*-0" "only the one that was written to is set aside"
