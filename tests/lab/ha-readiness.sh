#!/bin/bash
# Damage on idle nodes shows in every prediction before a failure, and the predictions come true.
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
lab_up 3 --profile steady

admission() { on node1 ha-manager status | grep ^admission; }
what_if() { on node2 ha-manager what-if --fail node1 --output-format json; }
is_healthy() { soon 60 "admission The VMs under HA survive the loss of any one node" "$1" admission; }
# Bind mounts hide the device from quorate-watchdogd; it is no socket then.
hide_watchdog() { on "$1" mount --bind /dev/null /run/lab/watchdog; }
show_watchdog() { on "$1" umount /run/lab/watchdog; }

guest_create_idle node1 100
with_master node1 on node1 ha-manager add vm:100
within 60 ha_has_started node1 100
is_healthy "a healthy cluster with two idle nodes tolerates a failure"
same "$(findings node1 any check=recovery)" "" "and the verdict has no finding about recoveries"
what_if | holds '.unknown == [] and .overcommitted == [] and .moves[0].to == "node2"'
ok "what-if lacks no fact"

hide_watchdog node2 && hide_watchdog node3
soon 30 "*VM 100 would not restart if node1 fails: *node2 takes no part in HA: no watchdog device*" \
    "idle nodes without a watchdog take the promise away" admission
what_if | holds '.moves == [] and .unplaced[0].sid == "vm:100" and .time.seconds == 0'
ok "what-if promises no time"
is "$(on node1 ha-manager explain 100)" "*if node1 fails, it does not run: *no watchdog device*" "explain agrees"
is "$(findings node1 vm-stays-down vmid=100 nodes=node1 reason)" "*no watchdog device*" "and so does the verdict"
show_watchdog node2 && show_watchdog node3
is_healthy "the promise returns with the devices"

for name in watchdogd lrmd crmd; do
    daemons stop "$name" node3
    soon 40 "*quorate-$name *" "a hung $name on an idle node is found" findings node1 node-not-ready node=node3 reason
    daemons start "$name" node3
    soon 40 "" "and forgotten when it continues" findings node1 any check=recovery
done

for node in node2 node3; do on "$node" mount -o remount,bind,ro /mnt/shared; done
soon 60 "*VM 100 would not restart if node1 fails: *is on a read-only file system*" "a read-only storage is found" admission
for node in node2 node3; do on "$node" mount -o remount,bind,rw /mnt/shared; done
is_healthy "and forgotten when it is writable"

on node1 sh -ec 'mkdir -p /etc/pve/firewall; printf "[OPTIONS]\nenable: 1\npolicy_in: ACCEPT\n" > /etc/pve/firewall/cluster.fw
    qm set 100 --net1 e1000,bridge=vmbr0,firewall=1 --hotplug 0' > /dev/null
daemons stop netd node2 node3
soon 60 "*VM 100 would not restart if node1 fails: *quorate-netd does not respond*" "a VM with a firewall needs quorate-netd" admission
daemons start netd node2
soon 60 "*vm:100 *node1 -> node2*" "one node with it suffices" on node2 ha-manager what-if --fail node1
daemons start netd node3
on node1 sh -c 'qm set 100 --delete net1; rm /etc/pve/firewall/cluster.fw' > /dev/null

if [ "$(cat /proc/sys/vm/overcommit_memory)" = 0 ]; then
    on node1 qm set 100 --memory 4000000 > /dev/null 2>&1
    soon 60 "*VM 100 would not restart if node1 fails: *more than this node's memory and swap*" "a VM that no node can hold is found" admission
    on node1 qm set 100 --revert memory > /dev/null
fi

# The node stays in the ring for as long as that sends no large message. Corosync cannot be limited to this size.
lab mtu node3 560
soon 60 "admission !(*survive*)" "a node without a sound link takes the promise away" admission
echo "# $lab_said"
lab heal > /dev/null
within 120 lab_is_whole
is_healthy "it returns with the links"

lab disk slow node3 400
soon 60 "*writes to the disk of node3*" "a slow disk is measured on an idle cluster" on node2 ha-manager what-if --fail node1
lab disk slow node3 0

# --- memory: VM 100 fits next to neither of the others. Idle VMs touch almost none of theirs.
mib=$(what_if | jq '.nodes[0].vm_memory / 1048576 * 0.6 | floor')
what_if | holds '.nodes[0] | .vm_memory < .max_memory'
ok "a part of the memory is reserved for the host"
for i in 2 3; do
    guest_create_idle "node$i" "10$i"
    on "node$i" sh -c "qm stop 10$i; qm set 10$i --memory $mib && qm start 10$i" > /dev/null
done
on node1 qm set 100 --memory "$mib" > /dev/null
soon 30 "*could run out of memory if node1 fails: *" "a pending change of memory counts" admission
on node1 sh -c 'ha-manager set 100 --state stopped' && within 90 guest_is_nowhere 100
within 60 ha_says node1 'vm:100.*stopped'
is "$(on node1 ha-manager set 100 --state started 2>&1)" "WARN: *could run out of memory*" "starting it warns"
within 60 ha_has_started node1 100
soon 30 "admission VMs could run out of memory if node1 fails: *" "a failover would overcommit" admission
on node1 pvesh set /cluster/options --ha profile=steady,overcommit=0 --delete ha.tolerance
soon 30 "*would not restart if node1 fails: *GiB of memory left*" "or hold the VM, with overcommit=0" admission

lab power off node1 > /dev/null
soon 90 "*waits for memory*" "after the power cut it is held, and says why" on node2 ha-manager explain 100
during 3 guest_is_nowhere 100
ok "it does not run"
on node3 qm stop 103 > /dev/null
within 60 guest_runs_on 100 node3
ok "it starts when there is room"
