#!/bin/bash
# Power devices: tested before they count, faster than watchdogs, never believed without proof.
. "$(dirname "$0")/lib.sh"

master_says() { on node1 grep -q "$1" /var/log/quorate/quorate-crmd.log; }
change_device() { on node1 sed -i "/^$1 power3/s/$2/" /etc/pve/ha/fence.cfg; } # device|connect, OLD/NEW

lab_up 3 --power-fencing
for node in node1 node2 node3; do
    ha_says node1 "fencing $node: power${node#node} tested"; ok "$node: its device passed its test"
done

guest_create_idle node3 100
with_master node1 on node3 ha-manager add vm:100
within 60 guest_runs_on 100 node3; ok "a guest under HA runs"
within 60 ha_says node1 'vm:100 (node3, started)'; ok "and its manager knows"

# A restart of a daemon takes longer than a fence device does.
qemu=$(on node3 cat /run/qemu-server/100.pid)
restart_slowly() {
    unit node3 stop "$1" && sleep 1 && unit node3 start "$1" || return
    within 60 lab_is_whole && node_is_on node3 && [ "$(on node3 cat /run/qemu-server/100.pid)" = "$qemu" ]
}
restart_slowly quorate-cfsd; ok "a node is not powered off while its cfsd restarts"
restart_slowly corosync;     ok "or its Corosync"
! master_says 'powering it off'; ok "no fence run has begun"
within 60 ha_says node1 'vm:100 (node3, started)'

lab power off node3
within 10 guest_runs_on 100 node1 node2; ok "power loss: it runs elsewhere within 10 s ($took_ms ms)"
master_says 'node3: its fence device confirms that the power is off'; ok "for its device had said that the node is off"
within 30 ha_says node1 'node3: power3 tested; fencing of its current boot: off, confirmed'; ok "which stands in the status"
is "$(lab history --overlaps 100)" "" "it never ran twice"
record=$(on node1 pvesh get /nodes/node1/ha/record --first 1 --last 1000 --output-format json | jq -j .)
[[ $record == *power-begun* && $record != *password* ]]; ok "the record of decisions tells of it, without the device's password"
is "$("$QUORATE_BUILD/quorate-sim" replay <(echo "$record"))" "*; 0 differ" "and is decided again to the byte"

lab power on node3
within 90 lab_is_whole; ok "the node comes back"
within 60 ha_says node1 'node3 (\(idle\|active\)'; ok "and takes part in HA again"
on node1 grep -q '"trusted":true' /etc/pve/ha/fence_status; ok "its device is still trusted"

node=$(guest_node 100)
on "$node" ha-manager remove vm:100
on "$node" qm stop 100 > /dev/null
guest_is_nowhere 100; ok "no guest runs, so that tests may cut power"
caught_up node1

on node3 ha-manager fence-test node3 2> /dev/null; [ $? -ne 0 ]; ok "a node does not cut its own power for a test"
change_device device 'password=[^ ]*/password=wrong'
ha_says node1 'power3 NOT TRUSTED, not used: changed since its test'; ok "a device that was changed is not used"
said=$(on node1 ha-manager fence-test node3 2>&1); [ $? -ne 0 ]; ok "a wrong password: the test fails"
is "$said" "*wrong password*" "and says why"
ha_says node1 'power3 NOT TRUSTED.*wrong password'; ok "the status says it too"
node_is_on node3; ok "nothing was switched"

secret=$(on node1 sed -n 's/^device power1.*password=\([^ ]*\).*/\1/p' /etc/pve/ha/fence.cfg)
change_device device "password=[^ ]*/password=$secret"
change_device connect 'plug=node3/plug=node2'
said=$(on node1 ha-manager fence-test node3 2>&1); [ $? -ne 0 ]; ok "swapped cables: the test fails"
is "$said" "*the device controls something else*" "and says so"
within 90 lab_is_whole; ok "what it had switched off is on again"

# --- fencing: hardware; node3's device is no longer trusted
for node in node1 node2 node3; do within 60 ha_says node1 "$node (\(idle\|active\)"; done
on node1 pvesh set /cluster/options --fencing hardware
with_master node1 on node1 ha-manager add vm:100
move_to() { guest_runs_on 100 "$1" || on node1 ha-manager migrate vm:100 "$1"; within 60 ha_says node1 "vm:100 ($1, started)"; }
within 60 guest_runs_on 100 node1 node2 node3 && move_to node3; ok "with 'fencing: hardware', a VM runs on a node without a device"
lab power off node3
during 14 guest_is_nowhere 100; ok "the expiry of that node's lease does not recover it"
is "$(on node1 ha-manager explain vm:100)" "*a fence device to confirm that node3 is off*" "which HA explains"
ha_says node1 'vm:100 (node3, fence)'; ok "and shows in its status"
notices() { on node1 pvesh get /cluster/notifications/history --output-format json | jq -r '.[] | "\(.type) \(.title)"'; }
soon 90 "*ha-held The recovery of VM 100 is blocked*" "and notifies" notices
on node1 qm recover 100 --node-is-off node3 > /dev/null
within 30 guest_runs_on 100 node1 node2; ok "an administrator's confirmation does"
lab power on node3
within 90 lab_is_whole && move_to node2; ok "it runs on a node with a device"
unit node2 stop quorate-cfsd
within 60 guest_runs_on 100 node1 node3; ok "whose cfsd stays down: it is recovered"
node_is_off node2; ok "after a power-off, though the lease had expired before"
is "$(lab history --overlaps 100)" "" "it never ran twice"
