#!/bin/bash
# Reboots leave no VM down: a node in maintenance with a VM that cannot leave, and a node that never returns.
# Where a VM waits, the test runs the command that the product prints.
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"

wait_field() { on node1 ha-manager explain "vm:$1" --output-format json | jq -r ".wait.$2"; } # VMID FIELD
reboot() { on "$1" pvesh create "/nodes/$1/status" --command reboot; }

lab_up 3 --profile steady --boot-delay 3600
on node1 pvesh set /cluster/options --ha tolerance=20
guest_create_idle node3 100 --virtio0 local:0.01 > /dev/null
guest_create_idle node3 101 > /dev/null
guest_create_idle node3 102 > /dev/null
with_master node1 on node1 ha-manager add vm:100
on node1 ha-manager add vm:101
within 90 ha_has_started node3 100 101; ok "two VMs run on node3, one of them on a local disk"

on node1 ha-manager crm-command node-maintenance enable node3
within 60 ha_says node1 'node3.*maintenance' && reboot node3
within 120 node_is_off node3; ok "a node in maintenance reboots although a VM cannot leave"
same "$(lab history 100 | grep -c node3)" 1 "that VM is stopped once, and not restarted"
within 60 guest_runs_on 101 node1 node2; ok "the other one has left"
lab power on node3
within 120 guest_runs_on 100 node3; ok "the VM runs again when its node is back, still in maintenance"
on node1 ha-manager crm-command node-maintenance disable node3
on node1 ha-manager add vm:102
within 120 ha_has_started node3 100 101 102; ok "the maintenance ends"

guest_create_idle node2 103 > /dev/null
on node2 ha-manager add vm:103 && within 90 ha_has_started node2 103
pid=$(guest_pid 103)
on node2 qm migrate 103 node3 --online --bwlimit 2 > /dev/null 2>&1 &
within 60 lab_says '*node3*' lab history 103; ok "a slow migration to node3 is under way"
reboot node3
within 120 node_is_off node3; ok "node3 reboots, and does not return"
within 60 ha_has_started node2 103 && [ "$(guest_pid 103)" = "$pid" ]; ok "that migration is aborted, and its VM runs on"
soon 60 reboot "its VMs wait for it" wait_field 101 reason
is "$(on node1 ha-manager explain vm:101)" "*after 300 s offline*To start it on another node now: ha-manager recover vm:101*" \
    "explain names the limit and the way out"
same "$(findings node1 ha-waiting/ vmid=101 cause command)" "reboot ha-manager recover vm:101" "so does the verdict"
on node1 sh -c "$(wait_field 101 command)"
within 60 guest_runs_on 101 node1 node2; ok "the printed command starts the VM"
guest_is_nowhere 102; ok "and only that one"
is "$(on node1 ha-manager recover vm:101 2>&1)" "*neither in state error nor frozen*" "a VM that does not wait is refused"
on node1 pvesh set /cluster/options --ha tolerance=20,reboot_wait=1
within 60 guest_runs_on 102 node1 node2; ok "after reboot_wait, a VM is recovered without a command"
soon 60 no-node "the VM with a local disk says that it has no node" wait_field 100 reason

on node1 ha-manager crm-command node-maintenance enable node3
soon 60 "*node3*maintenance*" "an offline node can be put into maintenance" on node1 ha-manager status
same "$(lab history --overlaps)" "" "no VM ran twice"
