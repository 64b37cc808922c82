#!/bin/bash
# The life cycle of volumes on block devices: each operation finds its device, on thick and encrypted zvols too, and a node
# keeps no mapping of a shared logical volume that it does not use.
. "$(dirname "$0")/lib.sh"
bed_up 2 --storage zfs,lvm

head_of() { on "$1" sh -c 'dd if="$(pvesm path "$0")" bs=512 count=1 iflag=direct status=none | md5sum' "$2"; } # NODE VOLUME
mapped() { on "$1" ls /dev/mapper | grep -c "^shared-vm--$2--"; } # NODE VMID
boot_sector=$(on node1 sh -c 'head -c 512 /srv/counter.raw | md5sum')

for node in node1 node2; do
    on $node sh -ec 'echo a-passphrase > /etc/pool.key
        zfs create -o encryption=on -o keyformat=passphrase -o pbkdf2iters=100000 -o keylocation=file:///etc/pool.key tank/safe'
done
on node1 pvesm add zfspool safe --pool tank/safe --sparse 0

# --- thick, encrypted zvols -----------------------------------------------------------------------
counter_create node1 110 safe;                  ok "a disk is imported to a thick, encrypted zvol" || exit
on node1 qm snapshot 110 first > /dev/null
on node1 qm clone 110 111 --full 1 --snapname first > /dev/null
same "$(head_of node1 safe:vm-111-disk-0)" "$boot_sector" "a full clone of a snapshot has its content"
on node1 qm template 111 > /dev/null && on node1 qm clone 111 112 > /dev/null && on node1 qm start 112
ok "a linked clone starts at once"
on node1 qm stop 112
on node1 pvesr create-local-job 110-0 node2 --schedule 'sun 03:00'
for run in 1 2; do within 600 on node1 pvesr run 110-0; ok "replication run $run"; done
same "$(head_of node2 safe:vm-110-disk-0)" "$boot_sector" "the replica has the content"
is "$(on node2 zfs get -H -o value encryption,refreservation,volmode tank/safe/vm-110-disk-0 | xargs)" "aes* [1-9]* dev" \
    "and is encrypted, thick and without partitions"

# --- shared LVM -----------------------------------------------------------------------------------
counter_create node1 120 lvm --ide2 lvm:cloudinit; ok "a disk is imported to shared LVM" || exit
on node1 qm start 120;                          ok "the VM starts with a cloud-init drive"
on node1 qm resize 120 virtio0 +8M > /dev/null; ok "its disk grows"
on node1 qm migrate 120 node2 --online > /dev/null; ok "it migrates"
soon 120 0 "the source has deactivated its volumes" mapped node1 120
on node2 qm stop 120
same "$(mapped node2 120)" 0                    "and so has the node that stopped it"
on node2 qm clone 120 121 --full 1 > /dev/null; ok "a stopped VM is cloned"
same "$(mapped node2 120)" 0                    "and its volume is inactive again"

# node1 keeps a mapping, while node2 gives the name to a volume on other extents.
on node1 lvchange -ay shared/vm-121-disk-0
on node2 qm destroy 121 > /dev/null
on node2 pvesm alloc lvm 999 vm-999-disk-0 16M > /dev/null
counter_create node2 121 lvm
on node2 qm migrate 121 node1 > /dev/null && on node1 qm start 121; ok "a VM starts where its volume's name has a stale mapping"
counter_advances node1 /dev/shared/vm-121-disk-0 1; ok "and runs from its own disk"
on node1 qm stop 121
