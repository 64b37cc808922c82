#!/bin/bash
# A live migration waits for as long as it takes to send what the VM wrote to its local disk while the target started.
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"

guest_writes() { # NODE COMMAND: also while the VM is locked
    on "$1" python3 -B -c 'import sys; sys.path.insert(0, sys.argv[1]); from operations_vm import Vm
line = f"qemu-io -d /machine/peripheral/virtio0/virtio-backend \"{sys.argv[2]}\""
sys.exit(Vm(100).qmp("human-monitor-command", **{"command-line": line}) or 0)' "$(cd "$(dirname "$0")" && pwd)" "$2"
}

lab_up 3 --profile steady
guest_create_idle node1 100 --virtio0 local:1,format=raw,discard=on > /dev/null
on node1 qm start 100 > /dev/null
on node1 sh -c 'mkdir -p /mnt/shared/snippets; echo "$1" > /mnt/shared/snippets/hook; chmod +x /mnt/shared/snippets/hook' sh '#!/bin/sh
[ "$2" = pre-start ] || exit 0
touch /mnt/shared/starts; until [ -e /mnt/shared/written ]; do sleep 0.2; done'
on node1 qm set 100 --hookscript shared:snippets/hook > /dev/null

on node1 qm migrate 100 node2 --online --with-local-disks 1 --bwlimit 1024 > /dev/null 2>&1 &
migration=$!
within 120 on node1 test -e /mnt/shared/starts; ok "the disk is copied, and the target starts"
guest_writes node1 'write -q -P 7 200M 70M'
ok "the VM writes what takes 70 s to send"
is "$(lab exec node1 -- qm monitor 100 <<< 'info status' 2>&1)" "*is being migrated*" "the monitor's refusal names the migration"
on node1 touch /mnt/shared/written
wait "$migration" && guest_runs_on 100 node2; ok "it migrates"
on node2 qemu-io -r -U -f raw -c 'read -P 7 200M 70M' /var/lib/vz/images/100/vm-100-disk-0.raw > /dev/null
ok "with that data"

# The target has no time limit in that wait, and must notice the end of the source by other means.
begin_catching_up() { # from node2 to node1
    on node1 rm /mnt/shared/starts /mnt/shared/written
    on node2 qm migrate 100 node1 --online --with-local-disks 1 --bwlimit 1024 > /dev/null 2>&1 &
    within 120 on node1 test -e /mnt/shared/starts && guest_writes node2 'write -q -P 8 200M 70M' && on node1 touch /mnt/shared/written &&
        within 60 has_qemu node1 && sleep 3
}
has_qemu() { on "$1" pgrep -f '[g]uest=guest100' > /dev/null; }
target_is_clean() { ! has_qemu node1 && ! on node1 pgrep -f '[t]ask run UPID.*:100:' > /dev/null; }
has_no_disk() { ! on node1 test -e /var/lib/vz/images/100/vm-100-disk-0.raw; }

guest_writes node2 'write -q -z -u 200M 70M'
begin_catching_up && on node2 pkill -KILL -f '[t]ask run UPID.*qmigrate' && within 90 target_is_clean
ok "the source's task is killed meanwhile: the target's QEMU and task exit ($took_ms ms)"
within 120 has_no_disk && guest_runs_on 100 node2; ok "its disk is removed, and the VM runs on the source ($took_ms ms)"

guest_writes node2 'write -q -z -u 200M 70M'
begin_catching_up && lab power off node2 > /dev/null && within 90 target_is_clean
ok "the source loses power meanwhile: the target's QEMU and task exit ($took_ms ms)"
lab power on node2 > /dev/null
within 180 on node2 qm start 100 > /dev/null 2>&1; ok "the VM can be started on the source again"
within 180 has_no_disk; ok "and the target's disk is removed ($took_ms ms)"
