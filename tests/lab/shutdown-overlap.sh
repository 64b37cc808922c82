#!/bin/bash
# A node shuts down while one of its HA VMs migrates away. Its other VMs run until the node can leave, and restart as predicted.
# shellcheck source=tests/lab/replica-damage-lib.sh
. "$(dirname "$0")/replica-damage-lib.sh"
copies_lab_up 3

crm_log() { for node in node2 node3; do on "$node" cat /var/log/quorate/quorate-crmd.log; done; }
predicted() { jq -r --argjson vmid "$1" '.consequences[] | select(.vmid == $vmid and .kind == "vm-restarts") | .target' <<< "$preflight"; }
shut_down() { on node1 pvesh create /nodes/node1/status --command shutdown > /dev/null 2>&1; }

replicated 100 && guest_create_idle node1 101 --virtio0 shared:0.01 --start 1 > /dev/null &&
    on node1 ha-manager add 100 2> /dev/null && on node1 ha-manager add 101 2> /dev/null && within 60 ha_has_started node1 100 101 &&
    on node1 qm monitor 100 'qemu-io -d virtio0/virtio-backend "write -q -f -P 44 2M 4M"' &&
    on node1 pvesh set /cluster/options --bwlimit migration=100 && on node1 ha-manager migrate vm:100 node2 > /dev/null &&
    within 60 lab_says "*lock: migrate*" on node1 qm config 100
ok "a slow migration has begun" || exit
pid=$(guest_pid 101)
shut_down
soon 30 "*the shutdown waits for a migration*" "the shutdown says what it waits for" on node1 cat /var/log/quorate/quorate-lrmd.log
during 10 lab_says "$pid" guest_pid 101; ok "the other VM keeps running meanwhile"
within 120 node_is_off node1 && within 60 guest_runs_on 101 node2 node3 && guest_runs_on 100 node2
ok "after the migration, it restarts on another node"
is "$(lab history --json 100 | jq -r 'last.how')" incoming "the migrated VM was not restarted"

on node2 pvesh set /cluster/options --delete bwlimit && lab power on node1 && within 90 lab_is_whole && within 60 ha_says node1 'lrm node1 (\(idle\|active\)'
ok "node1 is back" || exit
for vmid in 102 103 104; do
    replicated "$vmid" && on node1 pvesr create-local-job "$vmid-1" node3 --schedule 2100-01-01 &&
        within 60 job_copied_since node1 "$vmid-1" 0 && on node1 ha-manager add "$vmid" 2> /dev/null && vm_write node1 "$vmid" 22
done
within 60 ha_has_started node1 102 103 104 && preflight=$(on node1 pvecm preflight shutdown node1 --output-format json) && shut_down
for vmid in 102 103 104; do
    within 120 guest_runs_on "$vmid" "$(predicted "$vmid")"; ok "VM $vmid, which has two replicas, restarts where the preflight said"
done
isnt "$(crm_log)" "*which may have newer disks*" "HA knew of the last replication runs when it decided"
is "$(lab history --overlaps)" "" "nothing ever ran twice"
