#!/bin/bash
# A node shuts down while one of its HA VMs migrates away. No VM stays down for long, and they restart as predicted.
# shellcheck source=tests/lab/replica-damage-lib.sh
. "$(dirname "$0")/replica-damage-lib.sh"
copies_lab_up 3

crm_log() { for node in node2 node3; do on "$node" cat /var/log/quorate/quorate-crmd.log; done; }
predicted() { jq -r --argjson vmid "$1" '.consequences[] | select(.vmid == $vmid and .kind == "vm-restarts") | .target' <<< "$preflight"; }
shut_down() { on node1 pvesh create /nodes/node1/status --command shutdown > /dev/null 2>&1; }

node1_returns() { lab power on node1 && within 90 lab_is_whole && within 60 ha_says node1 'lrm node1 (\(idle\|active\)'; }
migrates_slowly() { # VMID MIB: at 100 KiB/s
    on node1 qm monitor "$1" "qemu-io -d virtio0/virtio-backend \"write -q -f -P 44 1M $2M\"" &&
        on node1 ha-manager migrate "vm:$1" node2 > /dev/null && within 60 lab_says "*lock: migrate*" on node1 qm config "$1"
}

replicated 100 && guest_create_idle node1 101 --virtio0 shared:0.01 --start 1 > /dev/null &&
    on node1 ha-manager add 100 2> /dev/null && on node1 ha-manager add 101 2> /dev/null && within 60 ha_has_started node1 100 101 &&
    on node1 pvesh set /cluster/options --bwlimit migration=100 && migrates_slowly 100 9
ok "a slow migration has begun" || exit
is "$(on node1 pvecm preflight shutdown node1)" "*VM 100 will be shut down*30 s for its migration*" "the preflight does not promise it"
pid=$(guest_pid 101)
shut_down
soon 30 "*the shutdown waits up to 30 s for a migration*" "the shutdown says what it waits for" on node1 cat /var/log/quorate/quorate-lrmd.log
during 10 lab_says "$pid" guest_pid 101; ok "the other VM keeps running meanwhile"
within 120 node_is_off node1 && within 60 guest_runs_on 101 node2 node3 && within 60 guest_runs_on 100 node2
ok "then both restart on other nodes"
is "$(lab history --json 100 | jq -r 'last.how')" started "the migration was cancelled"
has 44; ok "and its VM has lost no write"
node1_returns; ok "node1 is back" || exit

replicated 105 && on node1 ha-manager add 105 2> /dev/null && within 60 ha_has_started node1 105 && migrates_slowly 105 9 &&
    pid=$(guest_pid 105) && on node1 pvesh create /nodes/node1/status --command reboot > /dev/null 2>&1
has_restarted() { guest_runs_on 105 node1 && [ "$(guest_pid 105)" != "$pid" ]; }
within 180 has_restarted && within 60 ha_has_started node1 105
ok "a reboot cancels it too, and the VM returns with its node"
on node1 ha-manager remove 105 && on node1 qm stop 105 && on node1 pvesh set /cluster/options --delete bwlimit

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
