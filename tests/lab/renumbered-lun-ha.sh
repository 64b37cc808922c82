#!/bin/bash
# A LUN is renumbered while its HA VM is suspended by a network outage, and while VMs are copied or migrate.
# shellcheck source=tests/lab/lun-lib.sh
. "$(dirname "$0")/lun-lib.sh"
lab_up 3
n pvesh set /cluster/options --ha tolerance=6

target_start && caught_up node3 && on node3 qm create 100 --memory 16 --vga none --virtio0 "$(first_lun)" > /dev/null &&
    on node3 ha-manager add vm:100 && within 60 ha_has_started node3 100 && within 60 counter_exceeds 0
ok "an HA VM writes to a LUN" || exit
pid=$(guest_pid 100)

unmap 1 && within 30 lab_says io-error state 100 node3 && lab partition node1 node2 node3 && within 60 guest_is_suspended 100 node3
ok "it loses the LUN, and is then suspended" || exit
map 1 bbbb && lab heal && within 120 guest_runs_on 100 node3; ok "the outage ends after a renumbering"
during 15 is_untouched bbbb; ok "the VM does not write to the other disk"

value=$(counter)
unmap 1 && map 1 aaaa && within 30 counter_exceeds "$value"; ok "it resumes by itself with its own disk"
same "$(guest_pid 100)" "$pid" "in the same process"

# swap VMID LUN FILE: between two requests of the VM, which therefore gets no error
swap() { n pkill -STOP -F "/run/qemu-server/$1.pid" && unmap "$2" && map "$2" "$3"; n pkill -CONT -F "/run/qemu-server/$1.pid"; }
# begin VMID COMMAND: in the background, until the task has begun to copy
begin() { n sh -c "setsid sh -c '$2; echo exit \$?' > /run/$1.log 2>&1 &" && sleep 3; }
for vmid in 103 104 105 106; do
    n sh -c "head -c 8M /dev/urandom > $work/own$vmid; truncate -s 8M $work/other$vmid" && map $((vmid - 100)) own$vmid &&
        n qm create $vmid --memory 32 "${guest_idle[@]}" --virtio0 direct:lun$((vmid - 100)) > /dev/null
done
n qm set 106 --virtio1 local:0.03,format=raw > /dev/null &&
    n dd if=/dev/urandom of=/var/lib/vz/images/106/vm-106-disk-0.raw bs=1M count=30 conv=notrunc status=none &&
    n sh -ec 'for vmid in 103 104 105 106; do qm start $vmid; done' > /dev/null
ok "four more VMs run" || exit

begin 106 'qm migrate 106 node2 --online 1 --with-local-disks 1 --bwlimit 500' && swap 106 6 other106
begin 103 'qm disk move 103 virtio0 local --bwlimit 500' && swap 103 3 other103
begin 104 'vzdump 104 --bwlimit 500' && swap 104 4 other104
swap 105 5 other105
is "$(run qm migrate 105 node2 --online 1)" "*exit [!0]*" "a VM does not migrate just after a renumbering"
soon 60 "*is another disk now*exit [!0]*" "a disk move that was under way fails" n cat /run/103.log
is "$(n qm config 103)" "*virtio0: direct:lun3*" "and the VM keeps its LUN"
soon 60 "*is another disk now*exit [!0]*" "so does a backup" n cat /run/104.log
isnt "$(n pvesm list local --content backup)" "*qemu-104*" "which leaves no archive"
soon 30 "*exit [!0]*" "a migration is cancelled" n cat /run/106.log
for vmid in 105 106; do soon 30 paused "VM $vmid is paused on its node" state $vmid; done

# A paused QEMU keeps the files that were passed to it.
n qm stop 103 > /dev/null && within 90 n test ! -e /var/lib/vz/images/103/vm-103-disk-0.raw
ok "the target of the failed disk move is deleted when the VM has stopped"

# The VM loses its LUN while its memory is sent.
n sh -c "cp $work/boot $work/own108; truncate -s 1M $work/own108 $work/other108" && map 8 own108 &&
    n qm create 108 --memory 16 --vga none --virtio0 direct:lun8 > /dev/null && n qm start 108 > /dev/null &&
    begin 108 'qm migrate 108 node2 --online 1 --bwlimit 30' && within 30 n grep -q 'starting online' /run/108.log &&
    unmap 8 && within 30 lab_says io-error state 108 && within 120 n grep -q '^exit' /run/108.log && map 8 other108
ok "a migration ends while a LUN is missing"
same "$(n grep -c 'VM 108 is paused by an I/O error' /var/log/quorate/quorate-lrmd.log)" 1 "its end does not repeat the failed write"
soon 30 "vm-paused*" "the verdict still reports the VM" findings node1 vm-paused vmid=108
during 12 is_untouched other108; ok "and the VM does not write to the next disk"
unmap 8 && map 8 own108 &&
    within 30 lab_says running state 108 "$(guest_node 108)" && on "$(guest_node 108)" qm stop 108
ok "it resumes by itself with its own"
n sh -c "cp $work/boot $work/own109; truncate -s 1M $work/own109 $work/other109" && map 9 own109 &&
    n qm create 109 --memory 16 --vga none --virtio0 direct:lun9 > /dev/null && n qm start 109 > /dev/null &&
    begin 109 'qm migrate 109 node2 --online 1 --bwlimit 10' && within 30 n grep -q 'starting online' /run/109.log &&
    unmap 9 && within 30 lab_says io-error state 109 && map 9 other109 && within 120 n grep -q '^exit' /run/109.log &&
    during 3 is_untouched other109
ok "nor does a VM whose migration is cancelled for that reason"

# Each of these LUNs would delay a serial check by five seconds.
tgt2() { n tgtadm -C 2 --lld iscsi "$@"; }
server=$(n sh -c 'setsid tgtd -C 2 -f --iscsi portal=10.77.0.1:3261 > /dev/null 2>&1 & echo $!')
within 30 tgt2 -m target -o new -t 1 -T $target-2 && tgt2 -m target -o bind -t 1 -I ALL &&
    n qm create 101 --memory 32 "${guest_idle[@]}" > /dev/null
disks=()
for lun in $(seq 10); do
    n truncate -s 1M "$work/second$lun" && tgt2 -m logicalunit -o new -t 1 -l "$lun" -b "$work/second$lun"
    disks+=("--virtio$lun" "second:lun$lun")
done
n pvesm add iscsidirect second --portal 10.77.0.1:3261 --target $target-2 && n qm set 101 "${disks[@]}" > /dev/null
ok "a VM has ten LUNs on a second target"
n qm create 107 --memory 32 "${guest_idle[@]}" --virtio0 direct:lun2 > /dev/null && n qm start 101 > /dev/null && n qm start 107 > /dev/null &&
    n kill -STOP "$server" && sleep 11 && swap 107 2 dddd
soon 25 paused "a target that hangs does not delay the check of another" state 107
n qm suspend 107 && swap 107 2 cccc && during 15 lab_says paused state 107; ok "a user's pause outlasts the fault"
n kill -CONT "$server"

n pvesm remove direct 2> /dev/null && n pvesm add iscsidirect direct --portal 10.77.0.1:3261 --target $target-2 && n qm resume 107
ok "a VM stays with its target if the storage's ID is given to another"
