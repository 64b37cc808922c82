#!/bin/bash
# Two nodes do not hear each other, the third hears both, and each has a guest under HA: one of the two is fenced,
# once, and the guests of the others notice nothing. Also when the one that stays out has tried again, after 30 s.
# Which two they are matters to Corosync: the lowest number forms the ring.
. "$(dirname "$0")/lib.sh"

guests() { local vmid; for vmid in 101 102 103; do guest_processes $vmid | sed "s/^/$vmid /"; done | sort; }
guests_beside() { guests | grep -v " $1 "; }
all_run() { [ "$(guests | wc -l)" = 3 ]; }
all_at_home() { for n in 1 2 3; do ha_has_started "node$n" "10$n" || return; done; }
all_away_from() { all_run && [ "$(guests_beside "$1" | wc -l)" = 3 ]; }
fences() {
    for node in $(lab_nodes); do on "$node" cat /var/log/quorate/quorate-crmd.log; done |
        grep -c 'is fenced: its lease has ended'
}

lab_up 3
for n in 1 2 3; do
    guest_create_idle "node$n" "10$n"
    on "node$n" ha-manager add "vm:10$n"
done

cut_between() { # A B SECONDS
    local before fences_before n
    for n in 1 2 3; do on "node$n" ha-manager relocate "vm:10$n" "node$n" > /dev/null 2>&1; done
    within 90 all_at_home; ok "a guest under HA runs on each node"
    before=$(guests_beside "$1") fences_before=$(fences)

    lab partition "$1" "$2" > /dev/null
    within 30 all_away_from "$1"; ok "$1 and $2 cut: the guest of $1 runs elsewhere ($took_ms ms)"
    sleep "$3"
    same "$(comm -23 <(echo "$before") <(guests))" "" "the other guests are the processes that they were"
    is "$(($(fences) - fences_before))" 1 "there was one fence"
    lab heal > /dev/null
    within 120 lab_is_whole; ok "healed ($took_ms ms)"
}

cut_between node2 node3 0
cut_between node1 node3 0
sleep 30 # or node1 would take the next for the same trouble, and stay out longer
cut_between node1 node2 35
for vmid in 101 102 103; do
    is "$(lab history --overlaps $vmid)" "" "guest $vmid never ran twice"
done
