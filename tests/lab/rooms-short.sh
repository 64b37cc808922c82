#!/bin/bash
# Failure domains without a power cut: labels, what-if, protect, the findings, and keep-separate as a preference.
# rooms.sh cuts the power of each room.
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
lab_up 3

ha() { on node3 ha-manager "$@" 2>&1; }
label() { on node1 pvesh set "/nodes/$1/config" "${@:2}" 2>&1; }

is "$(label node1 --failure-domain 'room a')" "*failure-domain*letters, digits*" "a bad label is refused"
label node1 --failure-domain room-a && label node2 --failure-domain room-a && label node3 --failure-domain room-b
ok "two nodes stand in one room, and one in another"
is "$(on node2 pvesh get /nodes/node1/config)" "*failure-domain*room-a*" "the option is stored"

guest_create_idle node1 140 --virtio0 local:0.001 --start 1 > /dev/null && guest_create_idle node2 141 --start 1 > /dev/null &&
    on node1 pvesr create-local-job 140-0 node2 && on node1 ha-manager add vm:140 2> /dev/null && on node1 ha-manager add vm:141 2> /dev/null &&
    within 120 ha_has_started node1 140 && within 120 ha_has_started node2 141
ok "two HA VMs run in room-a, one with a replica in that room" || exit
soon 60 "*domain-votes room-a 2 3 - -*domain-no-replica room-a - - 140 -*domain-storage-unknown * shared*" \
    "the verdict names the votes, the VM and the shared storage" findings node3 any check=failure-domain kind domain votes cluster-votes vmid storage
open_kinds() { on node3 pvecm verdict --output-format json | jq -r '[.findings[] | select(.accepted | not).kind | select(test("^domain-(no|st)"))] | join(" ")'; }
soon 60 "domain-no-replica domain-storage-unknown" "the verdict has both findings once the replica is complete" open_kinds
on node3 pvecm accept-finding domain-no-replica,domain-storage-unknown --reason lab && on node1 qm set 140 --name another > /dev/null
soon 60 domain-no-replica "an accepted finding opens again for another VM with that ID" open_kinds
guest_create_idle node1 142 --virtio0 shared:0.001 > /dev/null && on node1 ha-manager add vm:142 --state stopped
soon 60 "*domain-storage-unknown" "and that of a storage for a further VM" open_kinds
on node1 qm destroy 142 --purge 1 > /dev/null
is "$(ha what-if --fail domain:room-a)" "*No majority*UNKNOWN: *'shared'*" "what-if takes a domain"
guest_create_idle node3 143 --start 1 > /dev/null
outside_ha() { on node3 pvesh get /cluster/failure-domains --output-format json | jq -c '.domains | map(."outside-ha")'; }
soon 60 '\[\[\],\["vm:143"\]\]' "a domain lists its VMs outside HA" outside_ha
on node3 qm stop 143 > /dev/null && on node3 qm destroy 143 > /dev/null
is "$(ha what-if --maintenance domain:room-a)" "*vm:141*node2 -> node3*" "also for maintenance"
is "$(ha what-if --fail domain:attic)" "*no such failure domain 'attic'*room-a, room-b*" "and refuses an unknown one"
is "$(ha protect 140)" "*create replication job 140-1 to node3*stays down if all of 'room-a' fails*" \
    "protect adds a replica in the other room, and admits that the votes are lacking"
soon 60 "" "that ends the VM's finding" findings node3 any check=failure-domain vmid=140

is "$(ha rules add resource-affinity db --resources 140,141 --affinity positive --scope domain)" "*scope*positive*" \
    "only keep-separate has a scope"
ha rules add resource-affinity db --resources 140,141 --affinity negative --scope domain > /dev/null &&
    within 120 ha_has_started node3 141
ok "--scope domain migrates a VM to the other room"
is "$(ha rules list)" "!(*WARN*)" "the stored rule causes no warning"
is "$(ha explain 141)" "*node2*rule 'db' prefers another failure domain than 'room-a', where vm:140 is*" "explain says why"

label node1 --delete failure-domain && label node2 --delete failure-domain && label node3 --delete failure-domain
soon 60 "" "without labels there is no finding" findings node3 any check=failure-domain
is "$(ha what-if --maintenance node2,node3)" "*vm:141*keeps it separate*" "a strict rule keeps a VM on a node in maintenance"
ha rules set resource-affinity db --strict 0 > /dev/null
soon 60 "*vm:141*node3 -> node1*" "--strict 0 lets it leave" ha what-if --maintenance node2,node3
