#!/bin/bash
# A migration whose target has the VM, and is slow to let it run.
# shellcheck source=tests/lab/replica-damage-lib.sh
. "$(dirname "$0")/replica-damage-lib.sh"
copies_lab_up 3

replicated 100 --sync 1 --sync-timeout 30 && within 60 job_in_sync node1 100-0
ok "a VM has a synchronous replica" || exit
log=$(mktemp)
{ on node1 qm migrate 100 node2 --online 1 --bwlimit 100; echo "exit $?"; } > "$log" 2>&1 &
migration=$!
# The target asks its session before it lets the VM run.
within 30 on node2 sh -c 'test -S /run/quorate/sync/100.control' && on node2 pkill -STOP -f 'pvesr run 100-0' &&
    within 60 on node2 test -e /etc/pve/nodes/node2/qemu-server/100.conf
ok "it is handed over, and waits on the target"
is "$(vm_write node2 100 22 2>&1)" "*VM 100 is being migrated*" "the monitor refuses commands meanwhile"
wait "$migration"
is "$(cat "$log")" "*was handed over to node 'node2', which has not confirmed that it runs*exit [!0]*" "the task fails, and says why"
isnt "$(cat "$log")" "*finished successfully*" "it claims no success"
rm "$log"
on node2 pkill -CONT -f 'pvesr run 100-0'
within 60 lab_says "*qmpstatus: running*" on node2 qm status 100 --verbose 1 && within 90 job_in_sync node2 100-0 &&
    vm_write node2 100 33 && on node1 qemu-io -U -r -c 'read -q -P 33 1M 64k' "$(image 100)"
ok "the VM then runs there, and its former disk is its replica"
same "$(lab history --overlaps 100)" "" "it never ran twice"
