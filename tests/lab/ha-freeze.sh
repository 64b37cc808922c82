#!/bin/bash
# A host that stands still for a while, and the minority of a cut: short is nothing, long ends its
# guests before others start them.
. "$(dirname "$0")/lib.sh"

lab_up 3
guest_create_idle node2 100
on node2 ha-manager add vm:100
within 60 guest_runs_on 100 node2; ok "a guest under HA runs"
within 60 ha_says node1 'vm:100 (node2, started)'; ok "and its manager knows"

pid=$(guest_pid 100)
lab freeze node2; sleep 1; lab thaw node2
sleep 8
is "$(guest_pid 100)" "$pid" "frozen for 1 s: nothing happens to it"

all_but() { lab_nodes | grep -vx "$1"; }

# Beyond 4 s the device has reset the host, or its guests were ended: others start them.
for seconds in 5 12; do
    where=$(guest_node 100)
    within 60 ha_has_started "$where" 100; ok "its manager knows where it is before $seconds s"
    lab freeze "$where"; sleep $seconds; lab thaw "$where" 2> /dev/null
    # shellcheck disable=SC2046 # a list of names
    within 60 guest_runs_on 100 $(all_but "$where"); ok "frozen for $seconds s: it runs elsewhere"
    is "$(lab history --overlaps 100)" "" "frozen for $seconds s: it never ran twice"
    within 90 lab_is_whole; ok "frozen for $seconds s: the node is back"
done

where=$(guest_node 100)
within 60 ha_has_started "$where" 100; ok "its manager knows"
others=$(all_but "$where")
lab partition "$where" "$(echo "$others" | paste -sd,)"
within 8 guest_is_suspended 100 "$where"; ok "cut off: the minority suspends it ($took_ms ms)"
# shellcheck disable=SC2086 # a list of names
within 60 guest_runs_on 100 $others; ok "cut off: the majority starts it"
node_is_on "$where"; ok "cut off: the host was not reset"
is "$(lab history --overlaps 100)" "" "cut off: it never ran twice"
lab heal
within 60 lab_is_whole; ok "healed"
is "$(lab history --overlaps 100)" "" "healed: it never ran twice"
