#!/bin/bash
# Rules as an administrator meets them: what is refused and why, and whom a move takes along.
. "$(dirname "$0")/lib.sh"

refused() { ! on node1 "$@" 2>&1; }

lab_up 3
for vmid in 100 101 102; do
    guest_create_idle node1 $vmid
done
on node1 ha-manager add 100
on node1 ha-manager add 101
on node1 ha-manager add 102
within 60 ha_has_started node1 100 101 102; ok "three services run"

# --- what cannot hold
is "$(refused ha-manager crm-command stop 100 99999999999)" "*timeout: value must have a maximum*" "nobody waits for a guest's end for ever"
is "$(refused ha-manager rules add node-affinity none --nodes node1 --resources '')" "*lists no resource*" "a rule for nobody is refused"
is "$(refused ha-manager rules add odd x --resources 100)" "*type*" "a kind of rule that does not exist is refused"
on node1 ha-manager rules add node-affinity home --nodes node1 --strict 1 --resources 100,101; ok "two services are held to one node"
is "$(refused ha-manager rules add resource-affinity apart --affinity negative --resources 100,101)" \
    "*restricted to fewer nodes*" "then they cannot be kept apart"
is "$(refused ha-manager migrate 100 node2)" "*a rule keeps 'vm:100' from node 'node2'*" "nor go elsewhere by hand"
is "$(on node1 qm migrate 100 node2 --dry-run 1 2>&1)" "*node2: no: a rule keeps*node3: no: a rule keeps*" "as the look before says"
on node1 sh -c "printf '\nresource-affinity: apart\n\tresources vm:100,vm:101\n\taffinity negative\n' >> /etc/pve/ha/rules.cfg"
caught_up node2
is "$(on node2 ha-manager rules list)" "*rule 'apart' is not in force: *" "a contradiction written by hand shows in the list"
is "$(on node2 pvesh get /cluster/ha/rules --output-format json | jq 'map(.order) == [range(1; length + 1)]')" true "rules are numbered in their order"
is "$(on node2 ha-manager rules config --resource 102)" "" "only the rules of one service are asked for"
on node1 sh -c "echo rubbish >> /etc/pve/ha/rules.cfg"
caught_up node2
is "$(on node2 ha-manager rules list 2>&1)" "*ha/rules.cfg: *rubbish*" "so does a line that nobody understands"
on node1 sh -c "grep -v rubbish /etc/pve/ha/rules.cfg > /var/tmp/rules && cat /var/tmp/rules > /etc/pve/ha/rules.cfg"
on node1 ha-manager rules remove apart; on node1 ha-manager rules remove home; ok "the rules go"

# --- nodes to avoid
is "$(refused ha-manager rules add node-affinity off --affinity negative --nodes node1,node2,node3 --resources 102)" "*avoids every node*" \
    "a rule cannot avoid all nodes"
on node1 ha-manager rules add node-affinity off --affinity negative --nodes node2,node3 --strict 1 --resources 102; ok "a VM avoids two nodes"
is "$(refused ha-manager migrate 102 node3)" "*a rule keeps 'vm:102' from node 'node3'*" "it cannot be migrated to one of them"
is "$(on node1 ha-manager what-if --add-rule 'node-affinity off resources=102 nodes=node1,node2 affinity=negative')" "*vm:102*node1 -> node3*" \
    "it would leave a node that it is to avoid"
on node1 ha-manager rules remove off

# --- together
on node1 ha-manager rules add resource-affinity pair --affinity positive --resources 100,101; ok "two services are kept together"
is "$(on node1 pvesh get /nodes/node1/qemu/100/migrate --output-format json | jq -r '."dependent-ha-resources"[]')" "vm:101" \
    "which the look before a move tells"
is "$(on node1 ha-manager migrate 100 node2)" "*vm:100 to node 'node2'*also migrated: vm:101*" "a move says who goes along"
within 90 guest_runs_on 100 node2; ok "it moves"
within 60 guest_runs_on 101 node2; ok "and the other one with it"
within 60 ha_has_started node2 100 101 && caught_up node1

# --- apart
on node1 ha-manager rules add resource-affinity apart --affinity negative --resources 101,102; ok "a third is kept apart"
is "$(refused ha-manager migrate 102 node2)" "*must be kept separate from vm:100*must be kept separate from vm:101*" \
    "it cannot join them: not the one, nor who is kept with it"
is "$(refused qm migrate 102 node2 --online)" "*must be kept separate from*" "qm says the same"
look=$(on node1 pvesh get /nodes/node1/qemu/102/migrate --output-format json | jq .not_allowed_nodes.node2)
is "$(jq -r '.reasons[]' <<< "$look")" "*separate from vm:100*separate from vm:101*" "and so does the look before"
same "$(jq -r '.["blocking-ha-resources"][] | .sid, .cause' <<< "$look" | xargs)" \
    "vm:100 resource-affinity vm:101 resource-affinity" "for programs too"

# --- preferred nodes that are taken
on node1 ha-manager rules set resource-affinity pair --disable 1
is "$(on node1 ha-manager rules list --type resource-affinity --resource 100 --noheader)" "*pair*positive*1*" "one that is switched off shows so in the list"
on node1 ha-manager rules remove pair
on node1 ha-manager rules add node-affinity liked --nodes node1,node2 --resources 101,102; ok "two nodes are preferred"
within 60 ha_has_started node1 102 && guest_runs_on 101 node2; ok "each service has one of them"
on node1 sh -c 'mkdir -p "${0%/*}"; printf "#!/bin/sh\n%s\n" "$1" > "$0"; chmod +x "$0"' /mnt/shared/snippets/bridge \
    '[ "$2" != pre-start ] || ip link add vmbr7 up type bridge' &&
    guest_create_idle node1 103 --net0 virtio,bridge=vmbr7 --hookscript shared:snippets/bridge --start 1 > /dev/null &&
    on node1 ha-manager add 103 2> /dev/null && within 60 ha_has_started node1 103
ok "a VM's bridge comes from its hook script"
guest_create_idle node1 104 --start 1 > /dev/null; ok "a VM runs outside HA"
since=@$(date +%s)
lab power off node1
within 60 guest_runs_on 102 node3; ok "with one lost, the third node is better than none"
within 60 guest_runs_on 103 node2 node3; ok "a VM is recovered on a node where only its hook script creates its bridge"
caught_up node2
is "$(on node2 ha-manager explain 102)" "*node2*apart*" "and explain says what is wrong with the preferred one"
is "$(lab history --overlaps)" "" "nothing ever ran twice"

# --- pvecm events and pvecm summary report that failure
hit() { on node2 pvecm summary --since "$since" --output-format json | jq -c ".outages[] | select(.node == \"node1\") | .vms[] | select(.vmid == $1) | $2"; }
has_event() { on node2 pvecm events --since "$since" --output-format json "${@:2}" | holds "any(.events[]; $1)"; }
soon 60 '\["restarted",0,true]' "the summary has the downtime of an HA VM" hit 102 '[.outcome, .lost, .downtime > 0]'
same "$(hit 104 .outcome)" '"offline"' "and names the VM outside HA"
is "$(on node2 pvecm events --since 90m 2>&1 > /dev/null)" "*node1*offline*" "the events name the node whose records are missing"
within 60 has_event '.source == "finding" and .type == "node-down"' --vmid 104; ok "that VM's events have the failure of its node"
lab power on node1 && within 120 node_has_booted node1 && caught_up node1 && on node1 qm start 104 2> /dev/null
soon 60 '\["restarted",0,true]' "the summary remembers it after the node's return" hit 104 '[.outcome, .lost, .downtime > 0]'
events=$(on node3 pvecm events --since 12h --vmid 103 --output-format json)
holds '.events | (map(.time) | . == sort) and all(.source == "finding" or .vmid == 103) and ["config", "ha", "task"] - map(.source) == []
    and (map(select(.source == "task") | .node) | unique | length) > 1' <<< "$events"
ok "the events of a VM come from all its nodes, by time"
is "$(refused pvecm events --since 12x; refused pvecm events --node node9)" "*since: expected*no such cluster node*" "bad values are refused"

on node2 pveum user add eve@pve && on node2 pveum acl modify /vms/103 --users eve@pve --roles PVEVMUser
secret=$(on node2 pveum user token add eve@pve own --privsep 0 --output-format json | jq -r .value)
on node2 curl -ks -H "Authorization: PVEAPIToken=eve@pve!own=$secret" https://localhost:8006/api2/json/cluster/activity |
    holds '.data.events | length > 0 and all(.source == "config" and all(.files[]; endswith("/103.conf")))'
ok "the user of one VM sees only its changes"

summaries() { on node2 pvesh get /cluster/notifications/history --output-format json | jq 'map(select(.type == "summary")) | length'; }
is "$(refused pvesh set /cluster/options --summary-schedule 25:00)" "*summary-schedule*" "a bad schedule is refused"
on node1 pvesh set /cluster/options --summary-schedule "$(date -u '+%H:%M:%S UTC')"
soon 60 1 "the summary is sent when it is due" summaries
