#!/usr/bin/env bash
# What an administrator asks at three in the morning: why a service is where it is, what it waits for,
# what would happen if, whether a node may fail, and what was decided.
. "$(dirname "$0")/lib.sh"
lab_up 3

guest_create_idle node1 100 && guest_create_idle node2 101; ok "two guests are made"
with_master node1 on node1 ha-manager add vm:100 && on node2 ha-manager add vm:101; ok "and put under HA"
within 60 ha_has_started node1 100 && within 60 ha_has_started node2 101; ok "they run"
caught_up node1 node2
is "$(on node1 ha-manager explain vm:100)" "*it runs on node1*" "explain: runs, where, and each node's verdict"
is "$(on node2 ha-manager explain 100)" "*node1*chosen*node2*usable*node3*usable*" "on another node, too"

pid=$(guest_pid 100)
kill -9 "$pid"
is_new() { guest_runs_on 100 node1 && [ "$(guest_pid 100)" != "$pid" ]; }
ended() { on node2 ha-manager status | grep -x -A 1 'service vm:100 (node1, started)' | grep -q '^note guest 100 ended 1 time in'; }
within 60 is_new && within 60 ended; ok "a guest that has ended runs again, and status does not keep that to itself"
soon 60 "*it runs on node1*it ended 1 time in the last 10 minutes*" "nor does explain" on node2 ha-manager explain 100
caught_up node1

is "$(on node1 ha-manager what-if --fail node1)" "*vm:100*node1 -> *(recover)*run again after*" \
    "what-if: the move, and how long"
is "$(on node1 ha-manager what-if --fail node2,node3)" "*No majority*VM 101 would not restart*" \
    "what-if: a majority lost"
is "$(on node1 ha-manager what-if --maintenance node2)" "*vm:101*node2 -> *migrate*" \
    "what-if: maintenance"
is "$(on node1 ha-manager what-if --maintenance node1,node2,node3)" "*vm:101 cannot leave node2*" \
    "what-if: what stays in spite of it"
is "$(on node1 ha-manager what-if --add-rule "node-affinity n resources=100 nodes=node3 strict=1")" \
    "*vm:100*node1 -> node3*" "what-if: a rule"
is "$(on node1 ha-manager what-if --fail node1 --output-format json | jq -r '.moves[0].sid')" "vm:100" \
    "what-if as JSON"

for bad in "" "--fail node9" "--fail node1,node1" "--fail node1 --maintenance node1" "--add-rule x" \
    "--fail ../node1" "--add-rule 'node-affinity n nodes=node1'" \
    "--fail ''" "--add-rule 'node-affinity n resources=100 nodes=node3 strikt=1'"; do
    eval "on node1 ha-manager what-if $bad" > /tmp/ha-insight.$$ 2>&1
    [ $? != 0 ] && [ -s /tmp/ha-insight.$$ ]; ok "refused, with a reason: what-if $bad"
done
rm -f /tmp/ha-insight.$$
on node1 ha-manager explain 999 2>&1 | grep -q "not managed by HA; to add it: ha-manager protect" \
   ; ok "explain of a stranger says how to begin"

is "$(on node1 ha-manager rules add resource-affinity apart --resources vm:100,vm:101 \
    --affinity negative --dry-run 1)" "*no moves*" "dry run of a rule that holds already"
isnt "$(on node1 ha-manager rules list)" "*apart*" "which is not in the list then"
is "$(on node1 cat /etc/pve/ha/rules.cfg 2>/dev/null)" "" "nothing was written by it"

soon 60 "*admission*survive the loss*" "status says what may fail, once all nodes have reported" on node1 ha-manager status
rows_of() { on node1 pvesh get "$1" --output-format json; }
is "$(rows_of /cluster/ha/status/current | jq -r 'map(.type) | unique | join(" ")')" "fencing lrm master quorum service" \
    "clients get the rows that they know"
is "$(on node1 ha-manager history 999 2>&1)" "*no such decision is recorded*" "history says so if there is none"
is "$(rows_of /cluster/safety | jq -r '"\(.one.ok) \(.fencing | length)"')" "1 0" "and the rest elsewhere"

# --- a guest that no other node has the memory for; its lock keeps it from being started
within 60 eval 'rows_of /cluster/safety | holds ".unknown == []"'
all_mib=$(on node1 ha-manager what-if --fail node1 --output-format json | jq '.nodes[0].max_memory / 1048576 - 64 | floor')
on node1 qm create 102 --memory "$all_mib" && on node1 qm set 102 --lock backup > /dev/null
too_large="VMs could run out of memory if node1 fails: the VMs on node* would have * GiB*"
is "$(on node1 ha-manager add 102 2>&1)" "WARN: $too_large" "a service that takes a promise away warns"
soon 60 "*admission *could run out of memory*" "and is added all the same" on node1 ha-manager status
is "$(on node1 ha-manager set 102 --state stopped 2>&1)" "" "stopped, it takes nothing away"
is "$(on node1 ha-manager set 102 --state started 2>&1)" "WARN: $too_large" "started, it does"
on node1 sh -c 'ha-manager rules add resource-affinity apart --resources 100,101 --affinity negative &&
    for vmid in 100 102; do ha-manager rules add node-affinity on$vmid --resources $vmid --nodes node1 --strict 1; done' 2> /dev/null
is "$(on node1 ha-manager rules add resource-affinity with --resources 101,102 --affinity positive 2>&1)" \
    "*another rule could not be followed*see rule 'apart'*" "a rule that would put another out of force is refused"
on node1 sh -c 'for rule in apart on100 on102; do ha-manager rules remove $rule; done'
on node1 ha-manager remove 102
secret=$(on node1 pveum user token add root@pam insight --privsep 0 --output-format json | jq -r .value)
is "$(on node1 curl -ks -H "Authorization: PVEAPIToken=root@pam!insight=$secret" -d sid=vm:102 \
    https://127.0.0.1:8006/api2/json/cluster/ha/resources | jq -r .warning)" "$too_large" "who adds it by the API is warned, too"
on node1 ha-manager remove 102
within 60 eval '! ha_says node1 vm:102'

# --- requests that the master would only drop, and rules that take a promise away
no() { ! on node1 ha-manager "$@" 2>&1; }
is "$(on node1 ha-manager migrate 100 node1 2>&1)" "*is already on node 'node1'*" "a move to where it is says so"
is "$(on node1 ha-manager rules add node-affinity home --resources 100 --nodes node1 --strict 1 2>&1)" \
    "*WARN: VM 100 would not restart if node1 fails*" "a rule that takes a promise away warns"
is "$(on node1 ha-manager what-if --maintenance node1)" "*vm:100 cannot leave node1*node2*rule 'home'*" \
    "what-if: why it would stay in spite of a maintenance"
is "$(no rules add node-affinity away --resources 100 --nodes node2 --strict 1)" "*see rule 'home'*" "a contradiction is named"
on node1 ha-manager rules remove home; ok "it goes again"
on node1 ha-manager crm-command disarm-ha freeze
disarmed() { ha_says node1 "fencing disarmed"; }
within 60 disarmed; ok "HA is disarmed"
is "$(on node1 ha-manager status)" "*admission No VM would restart*HA is disarmed*" "nothing is promised then"
is "$(no migrate 100 node2)" "*HA is disarmed (freeze)*arm-ha*" "nor moved"
is "$(no crm-command node-maintenance enable node3)" "*HA is disarmed*" "nor is a node emptied"
is "$(on node1 qm shutdown 100 2>&1)" "*HA is disarmed (freeze)*arm-ha*" "nor is a guest shut down"
on node1 ha-manager crm-command arm-ha
within 60 ha_has_started node1 100; ok "armed again"
on node1 ha-manager crm-command disarm-ha ignore
within 60 disarmed; ok "disarmed so that people do its work"
on node1 qm stop 100; ok "they stop a guest"
guest_is_nowhere 100; ok "which ends at once"
on node1 qm start 100 > /dev/null; ok "and start it"
guest_runs_on 100 node1; ok "where they want it"
on node1 qm suspend 100 --todisk 1 > /dev/null; ok "or suspend it to disk"
on node1 qm resume 100 > /dev/null
# What no lease guards yet is not recovered: until then it is not "started".
guards() { on node1 grep -c 'vm:100: guarded by lease' /var/log/quorate/quorate-lrmd.log; }
guarded=$(guards)
lab daemon stop node1 lrmd
on node1 ha-manager crm-command arm-ha
soon 60 "*vm:100 (node1, starting)*note VM 100 runs, but is not protected until*" \
    "armed, it is not called started before its node has taken it over" on node1 ha-manager status
lab daemon start node1 lrmd
within 60 ha_has_started node1 100 && [ "$(guards)" -gt "$guarded" ]; ok "then it is looked after again"
within 60 ha_has_started node2 101
caught_up node1 node2

# --- a node whose watchdog does not work is the emptiest of all, and starts nothing
on node3 sed -i 's,^device=.*,device=/run/lab/none,' /etc/quorate/quorate.conf
lab daemon restart node3 watchdogd; ok "node3 loses its watchdog"
lab power off node1 > /dev/null
within 60 ha_says node2 'lrm node1 (old timestamp' # until then explain would wait for the master's answer
soon 60 "*fence of node1*" "while its node is away: what it waits for" on node2 ha-manager explain vm:100
within 90 guest_runs_on 100 node2; ok "it runs again, where it can"
soon 60 "*node3*out-of-ha*no watchdog device*" "and explain says why not on the other" on node2 ha-manager explain 100
is "$(no_move=$(on node2 ha-manager migrate 100 node3 2>&1) || echo "$no_move")" "*takes no part in HA*" "nor can it be sent there"
on node3 sed -i 's,^device=.*,device=/run/lab/watchdog,' /etc/quorate/quorate.conf
lab daemon restart node3 watchdogd
soon 60 "*vm:100 is recovered from node1 on node*" "history tells that it was recovered, and from where" on node2 ha-manager history vm:100
soon 60 "*vm:100 is recovered from node1 on node*" "so does explain" on node2 ha-manager explain vm:100
timeline() { on node2 pvesh get /cluster/ha/timeline --output-format json | holds '.[0] | .node == "node1" and .phase == "done" and .seen_s <= .begin_s and .seen_s > .begin_s - 60
    and any(.services[]; .sid == "vm:100" and .to == "node2" and .cause == "only-node" and .started_s >= .placed_s)'; }
within 60 timeline; ok "the timeline shows who was lost and when, where its guest went and why, and that it runs"
within 90 ha_says node2 'lrm node3 (\(idle\|active\)'; ok "with a watchdog node3 takes part again"
replayed=
for node in node2 node3; do
    for file in $(on $node sh -c 'ls /var/lib/quorate/decision-record/*.jsonl 2>/dev/null'); do
        copy=/tmp/ha-insight.$$.jsonl
        on "$node" cat "$file" > "$copy"
        out=$("$(dirname "$QUORATE_LAB")/quorate-sim" replay "$copy") || replayed="$replayed $out"
        echo "# $node $file: $out"
        [ -s "$copy" ] && seen=1
        rm -f "$copy"
    done
done
[ -z "$replayed" ] && [ -n "$seen" ]; ok "every decision is decided again, to the byte"
