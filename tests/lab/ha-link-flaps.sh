#!/bin/bash
# One link of a node comes and goes while the other keeps it a member: it gets no new services.
. "$(dirname "$0")/lib.sh"

lab_up 3
on node1 qm create 100 --memory 32 && on node1 ha-manager add vm:100
within 60 guest_runs_on 100 node1; ok "a guest under HA runs on node1"
sleep 11 # losses count from the first look that sees the other nodes

link_is() { [ "$(on node2 corosync-cmapctl -m stats | grep -c "node[13].link1.connected (u8) = $1")" = 2 ]; }
for time in 1 2 3; do
    lab link down node2 1 > /dev/null
    within 20 link_is 0
    lab link up node2 1 > /dev/null
    within 20 link_is 1; ok "link 1 of node2 goes and comes, time $time"
done
verdict() { on node1 ha-manager explain 100 | grep "^ *$1 "; }
is_avoided() { verdict "$1" | grep -q 'one of its links is flapping; waiting'; }
within 60 is_avoided node2;         ok "explain says why node2 gets nothing"
is "$(verdict node3)" "*usable*"    "node3, which has lost its link to node2 as often, is not blamed"
lab power off node1
within 30 guest_runs_on 100 node3;  ok "the guest goes there"
