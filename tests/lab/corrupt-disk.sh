#!/bin/bash
# HA starts a VM from an intact replica when QEMU has marked its disk, or a newer replica, as corrupt.
# shellcheck source=tests/lab/replica-damage-lib.sh
. "$(dirname "$0")/replica-damage-lib.sh"
copies_lab_up 3

vmid=100
guest_create node1 100 --virtio0 local:0.01,format=qcow2 > /dev/null
spoil_table node1
on node1 qm start 100 && within 90 guest_beats 100 && guest_write 100 one &&
    on node1 pvesr create-local-job 100-0 node2 --sync 1 --sync-timeout 30 && on node1 ha-manager add 100 2> /dev/null &&
    within 60 job_in_sync node1 100-0 && within 60 ha_has_started node1 100
ok "a guest writes to a disk with a bad table" || exit
write_spoiled node1
guest_ask 100 7001 'put two' 3 > /dev/null
within 120 guest_runs_on 100 node2 && within 90 guest_beats 100 && guest_write 100 three
ok "QEMU gives the disk up, and HA starts the VM from its replica"
is "$(on node1 cat /var/log/quorate/quorate-lrmd.log)" "*QEMU has marked*as corrupt: killing it*" "the log says why"
is "$(lab history --overlaps 100)" "" "it never ran twice"

notices() { on node2 pvesh get /cluster/notifications/history --output-format json | jq -r '.[] | "\(.type) \(.title)"'; }
runs_spoiled 101 werror=report && on node1 pvesr create-local-job 101-0 node2 --schedule 2100-01-01 &&
    within 60 job_copied_since node1 101-0 0 && on node1 ha-manager add 101 2> /dev/null && within 60 ha_has_started node1 101 && write_spoiled node1
soon 30 "node1 virtio0" "a VM that does not pause is a finding" corrupt_disks 101
soon 30 "*disk-corrupt VM 101*" "and is notified" notices
is "$(on node2 ha-manager explain vm:101)" "*VM 101: QEMU has marked its disk virtio0 as corrupt*" "HA shows it too"
is "$(on node1 pvesr run 101-0 2>&1)" "*QEMU has marked the disk virtio0 as corrupt*" "a run says why it fails"
unit node1 restart quorate-lrmd && during 5 guest_runs_on 101 node1; ok "that VM is not killed"
soon 30 "node1 virtio0" "the finding outlasts a restart of the daemon" corrupt_disks 101
on node1 qm stop 101 && within 60 guest_is_nowhere 101 && on node1 qm start 101 && within 120 guest_runs_on 101 node2 && has 11
ok "after a stop, the VM starts from its replica"
same "$(corrupt_disks 101)" "" "and the finding has ended"

vmid=102
guest_create node1 102 --virtio0 local:0.01,format=qcow2 > /dev/null && spoil_table node1 && on node1 qm start 102 &&
    on node1 pvesr create-local-job 102-0 node2 --disable 1 && within 90 guest_beats 102 && on node1 ha-manager add 102 2> /dev/null && within 60 ha_has_started node1 102 && write_spoiled node1
guest_ask 102 7001 'put two' 3 > /dev/null
soon 30 "node1 virtio0" "a VM whose job has made no replica pauses" findings node2 vm-paused/corrupt vmid=102 node drive
during 10 lab_says "*io-error*" on node1 qm status 102 --verbose 1; ok "and is not killed"
pid=$(guest_pid 102)
lab partition node1 node2 node3 && within 60 guest_is_suspended 102 node1 && lab heal && within 90 guest_runs_on 102 node1
is "$(guest_pid 102)" "$pid" "its process survives a loss of quorum"
within 60 on node1 ha-manager remove 102 && on node1 qm stop 102

# The guest works on its first disk, whose storage fills up. Its second disk is corrupt.
for node in node1 node2; do on "$node" sh -c 'mkdir /run/small && mount -t tmpfs -o size=32m small /run/small'; done
vmid=104
on node1 pvesm add dir small --path /run/small --content images --nodes node1,node2 &&
    guest_create node1 104 --virtio1 local:0.01,format=qcow2,werror=report --virtio0 small:0.01,format=raw,cache=writethrough > /dev/null &&
    on node1 qemu-io -c 'write -q 0 64k' "$(image 104)" && spoil_table node1 && on node1 qm start 104 && within 90 guest_beats 104 &&
    on node1 pvesr create-local-job 104-0 node2 --schedule 2100-01-01 && within 60 job_copied_since node1 104-0 0 &&
    on node1 ha-manager add 104 2> /dev/null && within 60 ha_has_started node1 104 && boot=$(guest_boot_id 104) && write_spoiled node1 virtio1
soon 30 "node1 virtio1" "a second disk is reported" corrupt_disks 104
on node1 sh -c 'cat /dev/zero > /run/small/filler' 2> /dev/null
guest_ask 104 7001 'put one' 3 > /dev/null
soon 30 "node1 a disk reported an I/O error: No space*" "a pause by another disk keeps its cause" findings node2 vm-paused vmid=104 node reason
on node1 rm /run/small/filler
within 130 guest_beats 104 && [ "$(guest_boot_id 104)" = "$boot" ]; ok "and ends with it, without a kill"
on node1 ha-manager remove 104 && on node1 qm stop 104

# QEMU crashes if it is asked to describe such a disk.
vmid=103
guest_create_idle node1 103 --virtio0 shared:0.01,format=qcow2 --start 1 > /dev/null && vm_write node1 103 11 &&
    on node1 qm disk move 103 virtio0 local --format qcow2 --delete 1 > /dev/null && spoil_table node1 &&
    on node1 qm monitor 103 "qemu-io $(on node1 qm monitor 103 'info block -n' | grep -o '^format-virtio0[^:]*') reopen" && write_spoiled node1
soon 30 "node1 virtio0" "a disk that was moved is reported too" corrupt_disks 103
is "$(on node1 qm monitor 103 'info block' 2>&1)" "*QEMU has marked the disk virtio0 as corrupt*" "the monitor refuses to describe it"
is "$(on node1 vzdump 103 --storage local 2>&1)" "*QEMU has marked the disk virtio0 as corrupt*" "a backup says why it fails"
is "$(on node1 qm suspend 103 --todisk 1 2>&1)" "*QEMU has marked the disk virtio0 as corrupt*" "so does hibernation"
lab_says "*qmpstatus: running*" on node1 qm status 103 --verbose 1; ok "the VM survives all that"
same "$(findings node2 vm-unfinished)" "" "and nothing is left behind"
on node1 qm stop 103
is "$(on node1 qm start 103 2>&1)" "*Image is corrupt*repair the image with*" "a start names the remedy"

replicated 111 && on node1 pvesr create-local-job 111-1 node3 --schedule 2100-01-01 && within 60 job_copied_since node1 111-1 0 &&
    on node1 ha-manager add 111 2> /dev/null && within 60 ha_has_started node1 111 && run_once && mark_corrupt node2 && lab power off node1
within 120 guest_runs_on 111 node3 && on node3 qemu-io -U -r -c 'read -q -P 11 1M 64k' "$(image 111)"
ok "a failover passes over a newer replica that is marked as corrupt, and does not overwrite the intact one"
