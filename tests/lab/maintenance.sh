#!/bin/bash
# A node is emptied for maintenance and gets its guests back after: live, several at once, never one more than allowed
# nor faster, and also if the way back fails at first. A node that shuts down with policy `migrate` does the same.
. "$(dirname "$0")/lib.sh"

guests="100 101 102 103"
all_on() { local vmid; for vmid in $guests; do guest_runs_on "$vmid" "$@" || return; done; }
# shellcheck disable=SC2086 # a list of numbers
all_are_home() { ha_has_started node1 $guests && all_on node1; }
all_beat() { local vmid; for vmid in $guests; do guest_beats "$vmid" || return; done; }
# A silent guest is never the same as before.
boots() { local vmid; for vmid in $guests; do guest_boot_id "$vmid" | grep . || echo "$vmid: silent at $(now_ms)"; done; }
log_has() { cat "${QUORATE_LAB_DIR:-/var/lib/quorate-lab}/$LAB_NAME"/nodes/*/disk/var-log/quorate/quorate-crmd.log | grep -q "$1"; }
most_at_once() { # moves off node1 that were under way at the same time
    on node1 awk '/: migrate to .* begins/ { if (++n > most) most = n } /: migrate to .* done/ { n-- } END { print most }' /var/log/quorate/quorate-lrmd.log
}
# KiB/s off node1 in its busiest three seconds, as long as there is /run/measure. A late look makes it less, never more.
fastest() {
    # shellcheck disable=SC2016 # for the host
    on node1 bash -c 'while [ -e /run/measure ]; do
            echo "$EPOCHREALTIME $(< /sys/class/net/eth0/statistics/tx_bytes) $EPOCHREALTIME"; sleep 0.5
        done' | awk '{ at[NR] = $1; sent[NR] = $2 }
            NR > 6 { rate = ($2 - sent[NR - 6]) / ($3 - at[NR - 6]); if (rate > most) most = rate } END { print int(most / 1024) }'
}

lab_up 3
on node1 pvesh set /cluster/options --max_workers 3 --bwlimit migration=16000 --ha shutdown_policy=migrate --delete ha.tolerance,ha.profile
# shellcheck disable=SC2016 # for the hook
on node1 sh -c 'mkdir -p /mnt/shared/snippets; echo "$1" > /mnt/shared/snippets/hook; chmod +x /mnt/shared/snippets/hook' \
    sh '#!/bin/sh
[ "$2" != pre-start ] || [ ! -e /mnt/shared/refuse ] || { echo "the rack is full" >&2; exit 1; }'
for vmid in $guests; do
    guest_create node1 "$vmid" --memory 96 --args "$(guest_boot "$vmid" | sed 's/-m [0-9]*B/-m 100671488B/')" # with 64 MiB it does not boot
done
on node1 qm set 103 --hookscript shared:snippets/hook
for vmid in $guests; do on node1 ha-manager add "vm:$vmid"; done
within 240 all_beat; ok "four guests run on one node"
before=$(boots)

on node1 touch /run/measure
fastest > "/tmp/lab-$LAB_NAME.rate" &
on node1 ha-manager crm-command node-maintenance enable node1
within 120 all_on node2 node3; ok "maintenance empties it ($took_ms ms)"
same "$(most_at_once)" 3      "three at once, as allowed, and never a fourth"
on node1 rm /run/measure; wait $!
rate=$(cat "/tmp/lab-$LAB_NAME.rate"); rm "/tmp/lab-$LAB_NAME.rate"
# Guests join and leave, and send their last bytes at once: bench/migrate.sh has the limit for a steady stream.
[ "$rate" -gt 0 ] && [ "$rate" -le $((16000 * 5 / 4)) ]; ok "together they keep to the limit ($rate KiB/s)"

on node1 pvesh set /cluster/options --delete bwlimit
on node1 touch /mnt/shared/refuse
on node1 ha-manager crm-command node-maintenance disable node1
within 90 log_has 'vm:103: migration to node1 failed (attempt 1): .*the rack is full; retrying in 10 s'; ok "one cannot come back, and the log says why"
soon 60 "*the next attempt to migrate it to node1*the rack is full*" "so does explain" on node1 ha-manager explain vm:103
on node1 rm /mnt/shared/refuse
within 120 all_are_home; ok "it is tried again: all are back ($took_ms ms)"

lab shutdown node1 > /dev/null; ok "the node is shut down"
all_on node2 node3;             ok "its guests have moved before"
lab power on node1 > /dev/null
within 120 all_are_home;        ok "and return when it is back ($took_ms ms)"
same "$(most_at_once)" 3        "never more at once than allowed"
within 60 all_beat;             ok "all work"
same "$(boots)" "$before"       "and none was ever started again"
is "$(lab history --overlaps)" "" "or ran twice"

# The target's task fails, and the target cleans up before the source has asked why.
on node2 sh -c 'printf "%s\n" "$1" > /mnt/shared/snippets/slow; chmod +x /mnt/shared/snippets/slow' sh '#!/bin/sh
[ "$2" = pre-start ] && [ -n "$PVE_MIGRATED_FROM" ] || exit 0
touch /mnt/shared/asked; until [ -e /mnt/shared/answer ]; do sleep 0.1; done; echo "the rack is full" >&2; exit 1'
guest_create_idle node2 110 --hookscript shared:snippets/slow > /dev/null
on node2 qm start 110
on node2 qm migrate 110 node3 --online > "/tmp/lab-$LAB_NAME.said" 2>&1 &
within 60 on node2 test -e /mnt/shared/asked
task=$((16#$(on node2 awk -F: '/:qmigrate:110:/ { print $3; exit }' /var/log/pve/tasks/active)))
on node2 sh -c "kill -STOP $task; touch /mnt/shared/answer"
soon 90 "*110*the rack is full*" "a target that cleans up first logs why its task failed" on node3 cat /etc/pve/.clusterlog
on node2 kill -CONT "$task"; wait $!
is "$(cat "/tmp/lab-$LAB_NAME.said"; rm "/tmp/lab-$LAB_NAME.said")" "*the rack is full*" "and the source still gets that reason"

# A pre-start hook that hangs holds up neither a stop nor the shutdown of the node.
on node2 sh -c 'printf "%s\n" "$1" > /mnt/shared/snippets/hangs; chmod +x /mnt/shared/snippets/hangs' sh '#!/bin/sh
[ "$2" = pre-start ] && [ "$(hostname)" = node2 ] || exit 0
touch /mnt/shared/hanging-$1; exec sleep 1000'
for vmid in 111 112; do
    guest_create_idle node2 "$vmid" --hookscript shared:snippets/hangs > /dev/null
    on node2 ha-manager add "vm:$vmid"
    within 60 on node2 test -e "/mnt/shared/hanging-$vmid"; ok "the start of VM $vmid hangs"
done
soon 60 "*its start task on node2*hook script*" "explain names the task" on node1 ha-manager explain vm:111
on node2 ha-manager set vm:111 --state stopped
soon 90 "*vm:111 (node2, stopped)*" "a stop aborts it" on node1 ha-manager status
lab shutdown node2 > /dev/null; ok "so does a shutdown of the node"
within 60 guest_runs_on 112 node1 node3; ok "and that VM starts on another node"
