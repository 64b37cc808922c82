#!/bin/bash
# A new node starts Corosync only when all members have loaded its entry. Otherwise they cannot form a ring, and their HA VMs stop.
# shellcheck disable=SC2016 # the host expands these
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
join() { on "$1" pvecm add --token "$(on node1 pvecm token)" --link0 "10.77.0.${1#node}" 2>&1; }
joined="*successfully added*"

lab_up 3 --no-cluster
on node1 pvecm create pair --link0 10.77.0.1 > /dev/null 2>&1 && join node2 > /dev/null && lab_set_tolerance node1 &&
    guest_create_idle node1 100 --virtio0 local:0.01 --start 1 > /dev/null && on node1 ha-manager add 100 2> /dev/null && within 60 ha_has_started node1 100
ok "a cluster of two runs an HA VM" || exit
pid=$(guest_pid 100)

# The undo and the join change corosync.conf within the second between a change and its reload.
for round in 1 2 3; do
    on node3 bash -c 'pvecm add --token "$0" --link0 10.77.0.3 > /dev/null 2>&1 &
        until grep -qs "\"database\"" /var/lib/quorate/join.json && pgrep -x corosync > /dev/null && pgrep -x quorate-cfsd > /dev/null; do sleep 0.01; done
        kill -KILL $!' "$(on node1 pvecm token)"
    within 60 on node3 test -e /etc/pve/corosync.conf && on node3 pvecm add --abort > /dev/null 2>&1
    is "$(join node3)" "$joined" "round $round: a join directly after an undone one succeeds" || break
    on node3 pvecm leave > /dev/null 2>&1
done

on node2 mount -o bind,ro /etc/corosync /etc/corosync
is "$(join node3)" "*Corosync has not reloaded corosync.conf on every online node*" "a join is refused if a member cannot store the new file"
isnt "$(on node1 cat /etc/pve/corosync.conf)" "*node3*" "and is undone"
is "$(on node1 pvecm addnode node9 --link0 10.77.0.9 2>&1 || echo failed)" "*has not reloaded*failed" "so is addnode"
isnt "$(on node1 cat /etc/pve/corosync.conf)" "*node9*" "which leaves no entry"
on node2 umount /etc/corosync
on node1 pvecm addnode node9 --link0 10.77.0.9 > /dev/null; ok "it succeeds when the member is repaired"
is "$(on node1 pvecm delnode node9 2>&1; join node3)" "$joined" "a join reuses the ID of a node that was just deleted"
same "$(guest_pid 100)" "$pid" "the VM has kept its process"
isnt "$(on node1 cat /var/log/quorate/quorate-lrmd.log)" "*suspend*" "and was never suspended"
