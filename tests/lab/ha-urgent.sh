#!/bin/bash
# A start waits for a missing bridge and spends no attempt (A3). A recovery does not wait behind migrations (A5).
. "$(dirname "$0")/lib.sh"

add_bridge() { on "$1" ip link add "$2" up type bridge; }
explain() { on node2 ha-manager explain "$1"; }
starts_of() { on "$1" pvesh get "/nodes/$1/tasks" --vmid "$2" --typefilter qmstart --source all --output-format json | jq length; }
is_migrating() { on node2 grep -q '^lock: migrate' "/etc/pve/nodes/node2/qemu-server/$1.conf"; }

lab_up 3
on node1 pvesh set /cluster/options --max_workers 1 --bwlimit migration=2
guest_create_idle node1 100 --virtio0 shared:0.01 --net0 virtio,bridge=vmbr7
guest_create_idle node1 101 --virtio0 shared:0.01 --net0 virtio,bridge=vmbr8
# Memory that is not zero: QEMU 10 sends about 1 MiB/s however low the limit is.
on node2 sh -c 'yes | head -c 80M > /mnt/shared/fill'
guest_idle[1]+=' -device loader,file=/mnt/shared/fill,addr=0x800000,force-raw=on'
guest_create_idle node2 102 --virtio0 shared:0.01 --memory 96
caught_up node2
soon 60 "*vmbr8*" "the nodes publish that the bridges are missing" on node2 pvesh get /nodes/node1/qemu/101/protect --output-format json
for vmid in 100 101 102; do
    on node1 ha-manager add $vmid --max_restart 0 --max_relocate 0
done

soon 60 "*what it needs on node1*vmbr7*" "a VM waits for its bridge, and explain names that" explain 100
is "$(starts_of node1 100)" "[01]" "only an LRM that has not heard of that yet attempts a start"
add_bridge node1 vmbr7
within 60 guest_runs_on 100 node1; ok "it starts when the bridge is there"
add_bridge node3 vmbr8
within 60 guest_runs_on 101 node3; ok "another VM goes to the node that has its bridge"

add_bridge node2 vmbr7
within 60 ha_has_started node2 102
on node2 ha-manager crm-command migrate 102 node3
within 60 is_migrating 102; ok "a slow migration takes the only slot of node2"
lab power off node1
within 90 guest_runs_on 100 node2; ok "the VM of a lost node starts there"
is_migrating 102; ok "while that migration continues"
