#!/bin/bash
# VMs are killed while the kernel's NFS client holds one of their writes (S60). Those writes do arrive later, so the run
# records must stay until then. Also: a lock that another node holds on an image prevents no start.
. "$(dirname "$0")/lib.sh"
bed_up 2 --storage nfs3,nfs4
declare -A storages=([113]=nfs3 [114]=nfs4) before

image() { echo "${storages[$1]}/images/$1/vm-$1-disk-0.raw"; }
counter() { counter_read storage "/srv/$(image "$1")" "$2"; } # VMID BOOT
writes() { counter_advances storage "/srv/$(image "$1")" "$2"; }
both_have_unsent_writes() { [ "$(on node1 ss -Htn dport = 2049 | awk '$3 > 4096' | wc -l)" = 2 ]; }
# The LRM clears the records of dead VMs when it starts, and then once a minute.
reconcile() { lab daemon restart node1 lrmd; }

for vmid in 113 114; do
    counter_create node1 $vmid "${storages[$vmid]}" && on node1 qm start $vmid && writes $vmid 1
    ok "${storages[$vmid]}: a VM writes" || exit
done

lab partition node1 storage
within 300 both_have_unsent_writes;             ok "the server is cut off while writes are pending"
on node1 kill -KILL "$(guest_pid 114)"
is "$(on node1 qm stop 113 2>&1)" "*may still be pending*" "qm stop reports that"
within 60 guest_is_nowhere 113 && within 60 guest_is_nowhere 114; ok "the stopped and the crashed QEMU have exited"
on node1 mv /etc/pve/nodes/node1/qemu-server/11{3,4}.conf /etc/pve/nodes/node2/qemu-server/ && caught_up node2
reconcile
soon 300 "*VM 114*may still be pending*" "the LRM keeps the run record of the crashed VM" on node1 journalctl -q -u quorate-lrmd
for vmid in 113 114; do
    before[$vmid]=$(counter $vmid 1)
    is "$(on node2 qm start $vmid 2>&1)" "*may still run on node 'node1'*" "${storages[$vmid]}: no other node starts the VM"
done

lab heal
within 900 on node1 stat -f /mnt/pve/nfs3 /mnt/pve/nfs4 && reconcile
for vmid in 113 114; do
    storage=${storages[$vmid]}
    within 900 on node2 qm start $vmid;         ok "$storage: it starts there once the server responds"
    at_start=$(counter $vmid 1)
    same "$at_start" $((before[$vmid] + 1))     "$storage: the dead VM's write has arrived by then"
    writes $vmid 2 && [ "$(counter $vmid 1)" = "$at_start" ]; ok "$storage: and no other follows"
    on node2 qm stop $vmid
done

# A second mount, because the product's own NFSv3 mounts send no locks to the server.
on node1 sh -c 'mkdir -p /mnt/locking/nfs3 && mount -o vers=3,lock,nosharecache storage:/srv/nfs3 /mnt/locking/nfs3'
for vmid in 113 114; do
    storage=${storages[$vmid]} path=/mnt/pve/$(image $vmid)
    [ "$storage" != nfs3 ] || path=${path/pve/locking}
    on node1 systemd-run --quiet --unit "lock-$vmid" qemu-io -f raw -c 'sleep 900000' "$path"
    within 600 on storage grep -q ":$(on storage stat -c %i "/srv/$(image $vmid)") 100 101" /proc/locks
    ok "$storage: the server has a lock of node1 on the image"
    on node2 qm start $vmid && writes $vmid 3;  ok "$storage: node2 starts the VM all the same"
    on node1 systemctl stop "lock-$vmid"
    on node2 qm stop $vmid && on node2 qm destroy $vmid; ok "$storage: the VM is destroyed"
done
on node1 umount /mnt/locking/nfs3
