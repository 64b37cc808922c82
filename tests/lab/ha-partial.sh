#!/bin/bash
# Two nodes do not hear each other, the third hears both, and each has a guest under HA: one of the
# two is fenced, once, or none. Also when the one that stays out has tried again, after 30 s.
# The others' guests may be started again where they are: the ring changes twice in a row.
. "$(dirname "$0")/lib.sh"

guests() { lab status --json | jq -r '.guests[] | "\(.vmid) \(.node)"' | sort; }
all_run() { [ "$(guests | wc -l)" = 3 ]; }
all_started() { [ "$(on node3 ha-manager status | grep -c '^service vm:.*started')" = 3 ]; }
fences() {
    for node in $(lab_nodes); do on "$node" cat /var/log/quorate/quorate-crmd.log; done |
        grep -c 'is fenced: its lease is ours'
}

lab_up 3
for n in 1 2 3; do
    guest_create "node$n" "10$n"
    on "node$n" ha-manager add "vm:10$n"
done
within 60 all_run && within 60 all_started; ok "a guest under HA runs on each node"
before=$(guests)

lab partition node1 node2 > /dev/null
sleep 50
all_run; ok "node1 and node2 cut: all guests run"
left=$(comm -23 <(echo "$before") <(guests) | cut -d' ' -f2 | xargs)
[[ $left =~ ^(node1|node2|)$ ]]; ok "only the guest of one of the two has moved, if any (${left:-none})"
is "$(fences)" "[01]" "there was one fence, or none"

lab heal > /dev/null
within 90 lab_is_whole; ok "healed ($took_ms ms)"
for vmid in 101 102 103; do
    is "$(lab history --overlaps $vmid)" "" "guest $vmid never ran twice"
done
