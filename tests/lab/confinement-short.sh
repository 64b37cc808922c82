#!/bin/bash
# A VM is confined by a migration, and then opens nothing of its own accord. confinement.sh has the other cases, and
# operations.sh runs every operation on confined VMs.
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/lab/confinement-lib.sh
. "$(dirname "$0")/confinement-lib.sh"
lab_up 2

advice() { on node1 pvecm doctor --output-format json | jq -r '.findings[] | select(.check == "confinement") | .remedy'; }
is "$(advice)" "*--confine 1*" "the doctor advises confinement"
guest_create_idle node1 100 --virtio0 shared:0.01,format=qcow2 --scsihw virtio-scsi-pci --scsi0 shared:0.01 > /dev/null &&
    on node1 pvesh set /cluster/options --confine 1 && on node1 qm start 100 > /dev/null
ok "a VM with args starts" || exit
same "$(advice)" "" "the advice ends"
is "$(confinement node1 100)" "none *args*qm set 100 --confine 1" "the cluster's option does not confine it"

on node1 qm set 100 --confine 1 > /dev/null && on node1 qm migrate 100 node2 --online 1 --bwlimit 100000 > /dev/null
ok "with its own option it migrates, over one connection" || exit
level=$(confinement node2 100)
[[ $level == full || $level == "partial the kernel has no Landlock"* ]]; ok "and is confined: $level"
same "$(privileges node2 "$(qemu_pid node2 100)")" "1900000100 0000000000000000 1 2" "QEMU has its own user, no capabilities, and a filter"
same "$(on node2 find /mnt/shared/images/100 -type f -printf '%U ')" "0 0 " "its images keep their owner"
on node2 sh -c 'cd /mnt/shared && truncate -s 1M public.raw && chmod 666 public.raw'
for file in /etc/pve/priv/authkey.key $([ "$level" != full ] || echo /mnt/shared/public.raw); do
    is "$(on node2 qm monitor 100 "drive_add 0 file=$file,if=none,format=raw,readonly=on" 2>&1)" "*Permission denied*" "it cannot open $file"
done

on node2 sh -ec 'qm set 100 --scsi1 shared:0.01,format=raw --net1 virtio,bridge=vmbr0,queues=2
    qm disk move 100 virtio0 local --format qcow2 --delete 1; qm disk unlink 100 --idlist scsi1 --force 1' > /dev/null
ok "devices are plugged, and a disk moves"
same "$(open_images node2 100)" "$(on node2 qm config 100 | grep -o 'vm-100-[^,]*' | sort | xargs)" "QEMU has only its present disks open"

on node2 sh -ec 'pveum user add confined@pve; pveum acl modify /vms/100 --users confined@pve --roles PVEVMAdmin'
token=$(on node2 pveum user token add confined@pve test --privsep 0 --output-format json | jq -r '.["full-tokenid"] + "=" + .value')
same "$(user_qemu node2 PUT 100/config confine=0) $(user_qemu node2 PUT 100/config delete=confine)" "403 403" \
    "the VM's administrator cannot turn it off"
same "$(user_qemu node2 POST 100/migrate 'target=node1&online=1&postcopy=1')" 403 "nor reduce it by post-copy"
on node2 sh -ec 'qm create 101 --memory 32 --args -S --confine 0; qm snapshot 101 exempt; qm set 101 --delete args,confine
    pveum acl modify /vms/101 --users confined@pve --roles PVEVMAdmin; pveum acl modify /vms/102 --users confined@pve --roles PVEVMAdmin' > /dev/null
same "$(user_qemu node2 POST 101/snapshot/exempt/rollback start=0) $(user_qemu node2 POST 101/clone 'newid=102&snapname=exempt')" "403 403" \
    "nor by a snapshot with args"
is "$(on node2 sh -ec 'qm set 101 --confine 1; qm clone 101 102 --snapname exempt; qm config 102; qm destroy 101; qm destroy 102')" "*confine: 1*" \
    "the clone of a snapshot gets the present option"
on node2 qm set 100 --confine 0 > /dev/null
same "$(user_qemu node2 PUT 100/config confine=1)" 200 "but on"
on node2 rm /mnt/shared/public.raw
