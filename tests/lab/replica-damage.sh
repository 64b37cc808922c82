#!/bin/bash
# A qcow2 replica with damaged metadata is set aside and transferred again, without an administrator.
# shellcheck disable=SC2016 # the host expands these
# shellcheck source=tests/lab/replica-damage-lib.sh
. "$(dirname "$0")/replica-damage-lib.sh"
copies_lab_up 2

replicated 100 && damage 'truncate -s 0 "$0"' && run_once
is_replaced 22 "one run replaces an emptied replica, and keeps the old file"
replicated 101 && damage "$tables" && run_once
is_replaced 22 "and one whose tables a program has overwritten"
replicated 102 && damage "$(silently "$header")" && run_once
is_replaced 22 "and one whose header has decayed"
replicated 103 && damage "$(silently "$tables")" && run_once
is_replaced 22 "and one on which the run's changes cannot be applied"
replicated 104 && mark_corrupt node2 && on node1 pvesr run 104-0
is_replaced 11 "and one that QEMU has marked as corrupt, although the VM has written nothing"
name=$(on node2 pvesr diverged list | grep -o 'diverged-104-[0-9]*' | head -n 1) && path=$(paths_of node2 104 diverged)
is "$(on node2 pvesr diverged restore "$name" --force 1 2>&1)" "*has damaged qcow2 metadata*qemu-img check -r all*" "a restore of that file is refused"
on node2 qemu-img check -q -r all "$path" && on node2 pvesr diverged restore "$name" --force 1 > /dev/null && on node2 qm start 104 && on node2 qm stop 104
ok "and works after the repair"
replicated 108 && poke node2 35 01 && run_once
is_replaced 22 "and one whose header names an encryption"

replicated 105 && poke node2 'refcounts + 42' 0000
is "$(on node1 pvesr verify 105-0 2>&1; echo "exit $?")" "*has damaged qcow2 metadata, and was set aside*exit [!0]*" \
    "a verification finds a wrong reference count"
within 60 has 11 && run_job node1 105-0 && on node1 pvesr verify 105-0 > /dev/null
is_replaced 11 "that replica is replaced without waiting for the schedule"

replicated 109 && poke node2 'l1 + 6' 02 && on node1 qm migrate 109 node2 --online 1 > /dev/null && vm_write node2 109 33 && has 33
ok "a VM that migrates to a replica with a bad table keeps its disk"
on node2 qm stop 109 && run_job node2 109-0 && on node2 qm migrate 109 node1 > /dev/null && mark_corrupt node2 &&
    run_job node1 109-0 && has 33
ok "a damaged disk that the VM has left behind is replaced too"

guest_create_idle node1 110 --virtio0 local:0.01,format=qcow2 > /dev/null && on node1 qm template 110 &&
    on node1 pvesr create-local-job 110-0 node2 --schedule 2100-01-01 && within 60 job_copied_since node1 110-0 0 &&
    on node2 sh -ec "$(silently "$header")" /var/lib/vz/images/110/base-110-disk-0.qcow2
is "$(on node1 pvesr run 110-0 2>&1)" "*delete it there: pvesm free local:110/base-110-disk-0.qcow2 --force 1" "a template's run names the remedy"
on node2 pvesm free local:110/base-110-disk-0.qcow2 --force 1 > /dev/null && run_job node1 110-0; ok "which works"
isnt "$(on node2 pvesr diverged list)" "*diverged-110*" "and no empty set is left"

replicated 106 --sync 1 --sync-timeout 30 && within 60 job_in_sync node1 106-0 && damage "$header" &&
    within 90 has 11 && within 60 job_in_sync node1 106-0
is_replaced 11 "a synchronous job returns to sync"
replicated 112 --sync 1 --sync-timeout 30 && within 60 job_in_sync node1 112-0 && vm_write node1 112 22 &&
    on node1 pvesr verify 112-0 > /dev/null
same "$? $(paths_of node2 112 diverged)" "0 " "a verification passes an intact replica that is being written"
poke node2 'l1 + 6' 02 && on node1 qm migrate 112 node2 --online 1 > /dev/null && vm_write node2 112 33 && has 33
ok "a VM that migrates to a synchronous replica with a bad table keeps its disk"
on node2 qm stop 112

guest_create_idle node1 120 --virtio0 local:0.01,format=qcow2 > /dev/null && on node1 qm template 120 &&
    on node1 pvesr create-local-job 120-0 node2 --schedule 2100-01-01 && within 60 job_copied_since node1 120-0 0 &&
    on node1 sh -c 'qm clone 120 121 && qm start 121' > /dev/null && vmid=121 && vm_write node1 121 11 &&
    on node1 pvesr create-local-job 121-0 node2 --schedule 2100-01-01 && within 60 job_copied_since node1 121-0 0 &&
    on node1 qm migrate 121 node2 --online 1 > /dev/null && run_job node2 121-0 && poke node1 'l1 + 6' 02
is "$(on node2 pvesr verify 121-0 2>&1)" "*has damaged qcow2 metadata*" "it checks the tables of a linked clone too"
on node2 qm stop 121

runs_spoiled 113 && write_spoiled node1
soon 30 "node1 virtio0" "the verdict reports a running VM's disk that QEMU has given up" corrupt_disks 113
on node1 qm stop 113
events=/run/qemu-server/114.qmp-events
on node1 pkill -STOP -x quorate-lrmd && runs_spoiled 114 && on node1 mv "$events" "$events.hidden"
on node1 pkill -CONT -x quorate-lrmd && sleep 3 && write_spoiled node1 && on node1 mv "$events.hidden" "$events"
soon 30 "node1 virtio0" "also if the LRM has missed QEMU's event" corrupt_disks 114
on node1 qm stop 114

replicated 107
holder=$(on node2 sh -c 'qemu-nbd --fork --pid-file /run/nbd.pid -k /run/nbd.sock "$0" > /dev/null 2>&1; cat /run/nbd.pid' "$(image 107)")
! run_once > /dev/null 2>&1 && on node2 kill "$holder" && run_job node1 107-0 && has 22
same "$? $(paths_of node2 107 diverged)" "0 " "a run that fails because of a lock sets nothing aside"
