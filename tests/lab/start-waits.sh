#!/bin/bash
# A start waits for a clone of the VM, for a lock on its disk, and for the backup storage of its live restore.
# shellcheck disable=SC2016 # the host's shell expands these
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/lab/live-restore-lib.sh
. "$(dirname "$0")/live-restore-lib.sh"
lab_up 3
out=$(mktemp)

guest_create_idle node1 100 --virtio0 shared:0.02,format=raw > /dev/null &&
    n dd if=/dev/urandom of="$(path_of node1 100 virtio0)" bs=1M seek=1 count=16 conv=notrunc status=none &&
    n ha-manager add vm:100 --state stopped && within 60 ha_says node1 'vm:100.*stopped'
ok "a stopped VM is under HA" || exit
slow_clone() { run node1 qm clone 100 "$1" --full 1 --bwlimit "$2" > "$out" & task=$!; within 30 n qm config "$1" > /dev/null; }

slow_clone 110 160 && n ha-manager set vm:100 --state started
during 80 guest_is_nowhere 100; ok "HA does not start it while it is cloned"
wait "$task"
is "$(cat "$out")" "*exit 0" "the clone succeeds"
within 60 guest_runs_on 100 node1; ok "then the VM starts on its node"
n ha-manager crm-command stop vm:100 0 && within 60 ha_says node1 'vm:100.*stopped'

slow_clone 111 400 && n ha-manager migrate vm:100 node2 && wait "$task"
is "$(cat "$out")" "*was moved or changed meanwhile*exit [1-9]*" "a clone fails if HA moves its source"
! n qm config 111 2> /dev/null; ok "and leaves no VM"

guest_create_idle node1 101 --virtio0 shared:0.02,format=qcow2 > /dev/null &&
    n qemu-io -c 'write -q -P 1 1M 16M' "$(path_of node1 101 virtio0)" && n qm snapshot 101 one > /dev/null &&
    n ha-manager add vm:101 && within 60 ha_has_started node1 101 && pid=$(guest_pid 101)
run node1 qm clone 101 112 --full 1 --snapname one --bwlimit 50 > "$out" &
task=$!
within 30 n qm config 112 > /dev/null && sleep 3
is "$(run node1 qm reboot 101) $(guest_pid 101)" "*busy with a clone*exit [1-9]* $pid" "a reboot is refused in time while a snapshot is cloned"
n sh -c 'kill -KILL "$(cat /run/qemu-server/101.pid)"' && wait "$task"
is "$(cat "$out")" "*could not start during the copy*exit [1-9]*" "that clone gives way when the VM crashes"
within 60 guest_runs_on 101 node1; ok "and HA starts the VM"
n qm set 101 --virtio1 shared:0.02,format=raw > /dev/null && old=$(path_of node1 101 virtio1) && n qm stop 101 > /dev/null &&
    n dd if=/dev/urandom of="$old" bs=1M count=16 conv=notrunc status=none && n qm set 101 --delete virtio1 > /dev/null && n qm start 101 > /dev/null
run node1 qm disk move 101 unused0 local --bwlimit 50 > "$out" &
task=$!
within 60 grep -q moving "$out" && n sh -c 'kill -KILL "$(cat /run/qemu-server/101.pid)"' && wait "$task"
is "$(cat "$out")" "*could not start during the copy*" "so does the move of an unused disk"
within 60 guest_runs_on 101 node1 && n test -e "$old"; ok "which keeps that disk"

n qm stop 101 > /dev/null && within 60 ha_says node1 'vm:101.*stopped'
run node1 qm disk move 101 unused0 local --bwlimit 50 > "$out" &
task=$!
within 60 grep -q moving "$out" && n ha-manager set 101 --state started
soon 30 "*start of VM 101 waits for a task on its disks*" "the status says why a start waits" n ha-manager status
is "$(n ha-manager explain 101)" "*a task on node1 that works on its disks*" "and so does explain"
same "$(n pvesh get /cluster/resources --type vm --output-format json | jq -r '.[] | select(.vmid == 101).status')" stopped "the VM is listed as stopped"
n pkill -f '[t]ask run UPID:.*:qmmove:101:'; wait "$task"
within 60 guest_runs_on 101 node1; ok "it starts when that task has ended"

guest_create_idle node1 102 --virtio0 local:0.004 > /dev/null && n ha-manager add vm:102 --state stopped --max_restart 0
export_disk() { n qemu-nbd --fork --pid-file /run/nbd.pid -f raw -k /run/102.nbd "$(path_of node1 102 virtio0)" > /dev/null 2>&1; }
within 60 ha_says node1 'vm:102.*stopped' && export_disk && n ha-manager set 102 --state started
soon 60 "*start task*" "a start waits while qemu-nbd has the VM's own disk" n ha-manager explain 102
is "$(n sh -c 'cat /var/log/pve/tasks/*/UPID:*start:102:*')" "*waiting for qemu-nbd (process *), which has locked*" "its log names the program"
n ha-manager set 102 --state stopped && within 60 ha_says node1 'vm:102.*stopped'; ok "a stop ends that wait"
start_task_runs() { n pgrep -f '[t]ask run UPID:.*start:102:' > /dev/null; }
start_task_has_ended() { ! start_task_runs; }
n ha-manager set 102 --state started && within 60 start_task_runs && n ha-manager remove 102 && within 60 start_task_has_ended
ok "so does the VM's removal from HA"
n ha-manager add vm:102 --max_restart 0 && within 60 start_task_runs && n ha-manager relocate 102 node2 > /dev/null 2>&1
soon 60 "*aborting its start: it is to relocate*" "and a relocation" n cat /var/log/quorate/quorate-lrmd.log
soon 60 "*qemu-nbd (process *) has opened*for writing*" "which does not copy the open disk" n cat /var/log/quorate/quorate-lrmd.log
n ha-manager set 102 --state started && during 70 guest_is_nowhere 102 && n sh -c 'kill "$(cat /run/nbd.pid)"'; ok "qemu-nbd is left alone"
within 60 guest_runs_on 102 node1; ok "the VM starts when it has exited"

guest_create_idle node1 103 --virtio0 local:0.004,format=raw > /dev/null && disk=$(path_of node1 103 virtio0)
is "$(n sh -c "exec 7<> $disk; qm migrate 103 node2 7>&- 2>&1")" "*sh (process *) has opened*for writing*" \
    "a stopped VM does not migrate while a program without QEMU's lock writes its disk"
guest_create_idle node1 104 --virtio1 local:103/vm-103-disk-0.raw > /dev/null
is "$(n qm migrate 103 node2 2>&1)" "*is virtio1 of VM 104: remove it there first*" "nor while its disk is attached to another VM"
n qm set 104 --delete virtio1 > /dev/null && n sh -c "exec 7< $disk; qm migrate 103 node2 7>&-" > /dev/null && on node2 qm config 103 > /dev/null
ok "it migrates when the disk is detached, and only read"

n sh -c 'yes | head -c 300M > /mnt/shared/import.raw'
run node1 qm disk import 101 /mnt/shared/import.raw local > "$out" &
task=$!
n timeout 60 sh -c 'until pkill -STOP -f "^qemu-img conver[t]"; do :; done; kill -KILL "$(cat /run/qemu-server/101.pid)"' && wait "$task"
n rm /mnt/shared/import.raw
is "$(cat "$out")" "*could not start during the copy*" "an import gives way too"
within 60 guest_runs_on 101 node1; ok "and the VM runs again"

n pvesm add restic nas --repository /mnt/shared/nas/r --password "$password" && n vzdump 110 --storage nas --quiet
backup=$(newest node1 nas 110)
for vmid in 120 121; do
    run node1 qmrestore "$backup" $vmid --live-restore 1 --bwlimit 16 > /dev/null &
    within 90 is_copying $vmid
done
n sh -c 'echo "onboot: 1" >> /etc/pve/qemu-server/120.conf' && n ha-manager add vm:121 && within 60 ha_has_started node1 121
ok "an onboot VM and an HA VM run from a backup" || exit
lab power off node1; wait
on node2 mv /mnt/shared/nas/r /mnt/shared/nas/away && lab power on node1 && within 120 node_has_booted node1
during 90 guest_is_nowhere 121 && guest_is_nowhere 120; ok "their node returns without the backup storage"
on node2 mv /mnt/shared/nas/away /mnt/shared/nas/r
within 120 guest_runs_on 120 node1; ok "when that is back, the onboot VM starts"
within 120 guest_runs_on 121 node1; ok "and so does the HA VM"

n qm stop 120 > /dev/null && n rm /etc/pve/priv/live-restore/120.json /var/lib/quorate/live-restore/120.json
is "$(run node1 qm start 120)" "*may be incomplete*qm unlock 120*" "without its record, as after an import, the start names the way out"
n qm unlock 120 && n qm start 120 > /dev/null; ok "which works"

n pvesh set /cluster/options --ha shutdown_policy=migrate --delete ha.tolerance,ha.profile && guest_create_idle node3 130 --virtio0 shared:0.02,format=raw > /dev/null &&
    n dd if=/dev/urandom of="$(path_of node3 130 virtio0)" bs=1M seek=1 count=16 conv=notrunc status=none &&
    n ha-manager add vm:130 && within 60 ha_has_started node3 130
run node3 qm disk move 130 virtio0 local --bwlimit 16 > "$out" &
within 60 grep -q moving "$out"
lab shutdown node3 > /dev/null &
within 90 guest_runs_on 130 node1 node2; ok "a disk move does not keep a VM on a node that shuts down"
wait
rm -f "$out"
