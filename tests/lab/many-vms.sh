#!/bin/bash
# Limits that a node with many VMs reaches: open files, and the size of the update that recovers its VMs.
# shellcheck disable=SC2016 # the host's shell expands these
. "$(dirname "$0")/lib.sh"
ulimit -Sn 1024 # as under systemd
lab_up 3 --profile steady

for daemon in cfsd lrmd schedd apid; do
    on node1 awk '/open files/ { exit $4 != $5 }' "/proc/$(daemon_pid node1 quorate-$daemon)/limits"
    ok "quorate-$daemon can open files up to the hard limit"
done

for vmid in 101 102 103 104 105 106; do
    guest_create_idle node1 $vmid --virtio0 local:0.01,format=raw --startup down=3 > /dev/null && on node1 qm start $vmid > /dev/null 2>&1
done
output=$(on node1 bash -c 'ulimit -Sn 16; quorate guests stop' 2>&1)
same "$(grep -c 'has shut down' <<< "$output")" 6 "a shutdown stops more VMs than its soft limit has descriptors for"

stopped_on() { on node1 ha-manager status | grep -c "($1, stopped)"; } # REGEX of nodes
add_resources() {
    on node3 bash -ec 'for id in $(seq 1001 1600); do echo "memory: 16" > /etc/pve/qemu-server/$id.conf; done
        mkdir -p /etc/pve/ha; printf "vm: %s\n\tstate stopped\n\n" $(seq 1001 1600) > /run/resources; cp /run/resources /etc/pve/ha/resources.cfg'
}
with_master node1 add_resources
soon 120 600 "node3 has 600 HA VMs" stopped_on node3
lab power off node3
soon 120 600 "all are recovered" stopped_on 'node[12]'
same "$(on node1 ls /etc/pve/nodes/node3/qemu-server)" "" "with their configurations"
for node in node1 node2; do lab power off $node > /dev/null; done # saves writing the statistics of 600 VMs
