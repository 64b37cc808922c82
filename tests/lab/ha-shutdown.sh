#!/bin/bash
# Hosts that go down in order, also together, as when a battery runs low: guests get the time that they need, and
# whatever is odd about one of them does not end the others.
. "$(dirname "$0")/lib.sh"

# How long a guest lived after AT, in ms of the lab's clock. Its last process may be that of an aborted migration.
lived() { lab history --json "$1" | jq --argjson at "$2" '(map(.end_ms) | max) - $at'; } # VMID AT
lab_ms() { awk '{ printf "%d\n", $1 * 1000 }' /proc/uptime; }
all_down() { local node; for node in node1 node2 node3; do lab shutdown $node > /dev/null & done; wait; }
# Until a local manager has said otherwise, its node counts as going down.
stays() { on "$1" cat "/etc/pve/nodes/$1/lrm_status" | holds '.mode == "active"'; }
all_up() {
    local node
    for node in node1 node2 node3; do lab power on $node > /dev/null; done
    within 90 lab_is_whole || return
    for node in node1 node2 node3; do within 60 stays $node || return; done
}
# It hears no power button, and is ended when its time is over.
deaf_guest() { guest_create_idle node3 "$1" --startup down=10; }
runs() { local node; node=$(guest_node 100) && ha_has_started "$node" 100; }

lab_up 3
deaf_guest 100 && deaf_guest 101
on node3 ha-manager add vm:100
on node3 qm start 101
within 60 ha_says node1 'vm:100 (node3, started)'; ok "a guest under HA runs on node3, and one that is not"

# --- all at once --------------------------------------------------------------------------------
at=$(lab_ms)
all_down; ok "all nodes are shut down at once"
[ "$(lived 100 "$at")" -ge 9500 ]; lab_result $? "the guest under HA had its time to shut down ($(lived 100 "$at") ms)"
[ "$(lived 101 "$at")" -ge 9500 ]; ok "and so had the other one"
all_up; ok "all are back"
within 90 runs; ok "and the guest under HA runs again"

# --- a guest that is locked, and one that is gone -------------------------------------------------
is_usable() { on node1 cat /etc/pve/ha/manager_status | holds '.node_status.node3 == "online"'; }
within 60 is_usable # else the master drops the request
on node1 ha-manager relocate vm:100 node3 > /dev/null
on node3 qm start 101
on node3 qm create 102 --memory 32 && on node3 ha-manager add vm:102 --state stopped
within 60 ha_says node1 'vm:102 (node3, stopped)'
on node3 rm /etc/pve/qemu-server/102.conf
within 90 ha_has_started node3 100; ok "the guest is on node3 again"
on node3 sh -c 'echo "lock: backup" >> /etc/pve/qemu-server/100.conf'
at=$(lab_ms)
lab shutdown node3 > /dev/null; ok "node3 is shut down, with a locked guest and a service whose guest is gone"
[ "$(lived 101 "$at")" -ge 19000 ]; lab_result $? "its watchdog did not end the others ($(lived 101 "$at") ms)"
within 60 guest_runs_on 100 node1 node2; ok "the locked guest runs elsewhere ($took_ms ms)"
caught_up node1
is "$(on node1 sh -c 'grep -h lock: /etc/pve/nodes/*/qemu-server/100.conf')" "" "and its lock is gone with the one who held it"
all_up; ok "node3 is back"

# --- policy migrate, and nobody stays -------------------------------------------------------------
on node1 pvesh set /cluster/options --ha shutdown_policy=migrate --delete ha.tolerance,ha.profile
within 60 runs && caught_up node2 node3
at=$(lab_ms)
all_down; ok "all are shut down at once, with policy migrate"
[ "$(lived 100 "$at")" -ge 9500 ]; lab_result $? "nobody could take the guest: it was shut down in order ($(lived 100 "$at") ms)"
is "$(lab history --overlaps)" "" "nothing ever ran twice"
