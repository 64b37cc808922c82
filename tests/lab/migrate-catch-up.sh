#!/bin/bash
# A live migration waits for as long as it takes to send what the VM wrote to its local disk while the target started.
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"

lab_up 2 --profile steady
guest_create_idle node1 100 --virtio0 local:1,format=raw > /dev/null
on node1 qm start 100 > /dev/null
on node1 sh -c 'mkdir -p /mnt/shared/snippets; echo "$1" > /mnt/shared/snippets/hook; chmod +x /mnt/shared/snippets/hook' sh '#!/bin/sh
[ "$2" = pre-start ] || exit 0
touch /mnt/shared/starts; until [ -e /mnt/shared/written ]; do sleep 0.2; done'
on node1 qm set 100 --hookscript shared:snippets/hook > /dev/null

on node1 qm migrate 100 node2 --online --with-local-disks 1 --bwlimit 1024 > /dev/null 2>&1 &
migration=$!
within 120 on node1 test -e /mnt/shared/starts; ok "the disk is copied, and the target starts"
on node1 python3 -B -c 'import sys; sys.path.insert(0, sys.argv[1]); from operations_vm import Vm
line = "qemu-io -d /machine/peripheral/virtio0/virtio-backend \"write -q -P 7 200M 70M\""
sys.exit(Vm(100).qmp("human-monitor-command", **{"command-line": line}) or 0)' "$(cd "$(dirname "$0")" && pwd)"
ok "the VM writes what takes 70 s to send"
on node1 touch /mnt/shared/written
wait "$migration" && guest_runs_on 100 node2; ok "it migrates"
on node2 qemu-io -r -U -f raw -c 'read -P 7 200M 70M' /var/lib/vz/images/100/vm-100-disk-0.raw > /dev/null
ok "with that data"
