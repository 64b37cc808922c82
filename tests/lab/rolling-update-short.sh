#!/bin/bash
# A rolling update stops at a failure, and when resumed, updates each node while it is empty. rolling-update.sh has the
# reboots and the other cases.
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
lab_up 3 --profile steady

note='test -e /mnt/shared/fixed && echo $(hostname) $(pgrep -c qemu-system) >> /mnt/shared/updated'
starts() { on node1 pvesh get /cluster/tasks --output-format json | jq '[.[] | select(.type == "qmstart")] | length'; }

guest_create_idle node2 100 > /dev/null && on node2 ha-manager add vm:100 &&
    guest_create_idle node3 101 > /dev/null && on node3 qm start 101 > /dev/null &&
    within 60 ha_has_started node2 100 && within 60 guest_runs_on 100 node2
ok "an HA VM and another VM run" || exit
soon 60 2 "the cluster lists one start of each" starts

is "$(on node1 pvecm rolling-update --nodes node2,node3 --command "$note" 2>&1)" \
    "*node2: the update has stopped: the update command failed with status 1*" "a failure stops the update"
guest_runs_on 101 node3; ok "before it empties the next node"
on node1 touch /mnt/shared/fixed
on node1 pvecm rolling-update-resume > /dev/null; ok "it is resumed"
is "$(on node1 pvecm rolling-update-status)" "*State: done*" "and finishes"
same "$(on node1 xargs -a /mnt/shared/updated)" "node2 0 node3 0" "the command ran once on each node, when that had no VM"
guest_runs_on 100 node2 && guest_runs_on 101 node3; ok "both VMs are back"
same "$(starts)" 2 "neither was restarted"
isnt "$(on node1 ha-manager status)" "*maintenance*" "no node is left in maintenance"
same "$(lab history --overlaps)" "" "no VM ran twice"
