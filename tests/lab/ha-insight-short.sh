#!/bin/bash
# explain, what-if and the doctor, and that maintenance does what was predicted. ha-insight.sh has the other cases.
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
lab_up 3

what_if() { on node3 ha-manager what-if "$@" 2>&1; }
doctor() { on node3 pvecm doctor 2>&1; echo "exit $?"; }

guest_create_idle node1 100 > /dev/null && on node1 ha-manager add vm:100 && within 120 ha_has_started node1 100 && caught_up node3
ok "an HA VM runs" || exit
soon 60 "*it runs on node1*node2*usable*" "explain says where, and what each node could do" on node3 ha-manager explain 100
soon 60 "*vm:100*node1 -> node[23]*recover*" "what-if predicts its recovery" what_if --fail node1
guest_create_idle node1 102 --start 1 > /dev/null && caught_up node3
soon 60 "*VM 102 would not restart if node1 fails*" "it names a VM outside HA" what_if --fail node1
soon 60 "*No majority*VM 100 on node1 would be suspended*VM 102 on node1 would keep running*" \
    "and what the loss of the quorum does to the remaining VMs" what_if --fail node2,node3
on node1 qm stop 102 > /dev/null && on node1 qm destroy 102 > /dev/null && caught_up node3
is "$(what_if --fail node9; echo "exit $?")" "*node9*exit [!0]*" "an unknown node is refused"

target=$(what_if --maintenance node1 --output-format json | jq -r '.moves[0].to')
on node1 ha-manager crm-command node-maintenance enable node1 && within 120 ha_has_started "$target" 100
ok "maintenance migrates the VM to the predicted node, $target"
on node1 ha-manager set vm:100 --failback 0
soon 60 "*VM 100 will stay on $target: its failback is off*" "the preflight knows that it would not return without failback" \
    on node1 pvecm preflight end-maintenance node1
on node1 ha-manager set vm:100 --failback 1
soon 60 "*VM 100 will migrate from $target to node1*" "and that it does with it" on node1 pvecm preflight end-maintenance node1
on node1 ha-manager crm-command node-maintenance disable node1 && within 120 ha_has_started node1 100; ok "and back"

soon 120 "*exit 0" "the doctor finds no fault in a healthy cluster" doctor
on node2 sh -c 'printf "memory: 32\nvirtio0: gone:vm-101-disk-0\n" > /etc/pve/qemu-server/101.conf'
soon 60 "*101*gone*exit 1" "it reports a VM on a storage that does not exist" doctor
on node2 rm /etc/pve/qemu-server/101.conf
soon 60 "*exit 0" "until that is repaired" doctor
