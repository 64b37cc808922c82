#!/bin/bash
# Priorities, keep separate and keep together hold through failover and failback.
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"

rule() { on node2 ha-manager rules add "$@" 2> /dev/null; }
# placed NODE NODE: VMs 100 and 102 run on the first, VM 101 on the second
placed() {
    ha_has_started "$1" 100 102 && ha_has_started "$2" 101 &&
        guest_runs_on 100 "$1" && guest_runs_on 102 "$1" && guest_runs_on 101 "$2"
}

lab_up 3 --profile steady
guest_create_idle node1 100 && guest_create_idle node2 101 && guest_create_idle node1 102
on node2 sh -c 'ha-manager add 100 && ha-manager add 101 && ha-manager add 102'; ok "three VMs are put under HA"
rule node-affinity home --resources 100 --nodes node1:100,node2:10 &&
    rule node-affinity second --resources 101 --nodes node2:100,node1:10 &&
    rule resource-affinity apart --resources 100,101 --affinity negative &&
    rule resource-affinity pair --resources 100,102 --affinity positive
ok "priorities combine with keep separate and keep together"
rule node-affinity licensed --resources 102 --nodes node1,node2 --strict 1; ok "and with a second, strict node rule"
within 90 placed node1 node2; ok "each VM runs on its preferred node"
is "$(! on node2 ha-manager rules add node-affinity third --resources 100 --nodes node3 --strict 1 2>&1)" \
    "*no common node*see rule 'licensed', 'pair'*" "a conflict is refused with the rules that cause it"

# The pair may only go to node2, so VM 101 has to make room.
lab power off node1
within 120 placed node2 node3; ok "after a failure all VMs run within the rules"
is "$(on node2 ha-manager explain 101)" "*node2*rule 'apart'*" "explain says why VM 101 left its preferred node"
lab power on node1
within 120 placed node1 node2; ok "when the node is back, all VMs return"
is "$(lab history --overlaps)" "" "nothing ever ran twice"
