#!/bin/bash
# Every condition is reported once when it begins and once when it ends, and shows in the metrics.
# With the word "redundancy", it also waits the five minutes of that condition.
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/notify-lib.sh"

lab_up 3 --storage shared,nfs
booted_s=$SECONDS
receiver_start
token=$(metrics_token node1)
add_webhook node1 hook && on node1 pvesh set $NOTIFY/matchers/default-matcher --target hook
is_of() { echo ".fields.type == \"$1\" and .fields.state == \"$2\""; } # TYPE STATE
reported() { within "${3:-120}" has_received "$(is_of "$1" "$2")"; }
first() { received "$(is_of "$1" "$2")" ".[0] | $3"; }
metric() { scrape "${2:-node1}" "$token" | grep -F "$1 " | sed 's/.* //'; }

soon 60 1 "one node may fail" metric 'quorate_ha_tolerated_node_failures{id="cluster/'"$(get node1 /cluster/status | jq -r '.[] | select(.type == "cluster") | .name')"'"}'
export_has() { get node1 /cluster/metrics/export "${@:2}" | holds ".data | $1"; }
within 60 export_has 'map(select(.id | startswith("node/"))) | length == 45'; ok "the export has 15 values of each node"

await_first_minute 62
# These run side by side, because each takes half a minute.
on node1 qm create 100 --memory 32 --scsi0 local:0.01 && on node1 pvesr create-local-job 100-0 node3 --schedule '*/30'
within 120 job_copied_since node1 100-0 0
on node1 ha-manager add 100 --state stopped --max-loss 20
on node1 qm create 101 --memory 32 --args -no-such-option && on node1 ha-manager add 101 --max_restart 0 --max_relocate 0
lab server kill nfs
lab link down node2 1 > /dev/null
reported ha-error begin; ok "ha-error begins"
is "$(first ha-error begin '[.severity, .fields.vmid, .message]')" '?"error","101",*ha-manager recover vm:101*' "and names the command"
reported replica-age begin; ok "replica-age begins"
same "$(first replica-age begin '[.severity, .fields.vmid, .fields."job-id"]')" '["warning","100","100-0"]' "with its VM and job"
[ "$(metric 'quorate_replica_age_seconds{id="qemu/100",node="node3"}')" -gt "$(metric 'quorate_replica_max_loss_seconds{id="qemu/100"}')" ]
ok "the metrics agree"
[ "$(metric 'pve_replication_next_sync_timestamp_seconds{id="100-0"}')" -gt "$(metric 'pve_replication_last_sync_timestamp_seconds{id="100-0"}')" ]
ok "and have the job's times"
reported link begin; ok "link begins"
same "$(received "$(is_of link begin)" 'map([.fields.hostname, .fields.link])')" '[["node2","1"]]' "once, for the node whose cable is out"
same "$(metric 'quorate_link_up{id="node/node1",link="1",peer="node2"}') $(metric 'quorate_link_up{id="node/node1",link="1",peer="node3"}')" "0 1" "the metrics agree"
reported storage begin; ok "storage begins"
same "$(metric 'pve_up{id="storage/node1/nfs"}') $(metric 'pve_up{id="storage/node1/shared"}')" "0 1" "the metrics agree"
is "$(first storage begin '[.fields.storage, .title]')" '?"nfs",*(and ? more)*' "the events of several nodes are one message"

on node1 ha-manager set 101 --state disabled && on node1 ha-manager set 100 --max-loss 3600
lab server start nfs
lab link up node2 1 > /dev/null
for type in ha-error replica-age link storage; do
    reported $type end
    same "$(first $type end .severity)" '"notice"' "$type ends with a notice"
done
export_has 'map(select(.id == "node/node2" and .metric == "uptime") | .timestamp) | length >= 4 and . == unique' --history 1
ok "the export's history has each sample once"
export_has '. == sort_by(.timestamp) and any(.id == "qemu/100") and any(.id == "storage/node3/local")' --history 1; ok "sorted by time"
export_has 'length > 0 and all(.id | test("node2"))' --node-list node2; ok "node-list limits it"
export_has 'length == 0' --start-time $(($(now_s) + 100)); ok "and so does start-time"
is "$(get node1 /cluster/metrics/export --node-list node9 2>&1)" "*node 'node9' is not a member*" "an unknown node is an error"

# A VM that only node3 may run.
guest_create_idle node3 102 && on node3 ha-manager add 102 &&
    on node3 ha-manager rules add node-affinity tied --resources vm:102 --nodes node3 --strict 1
within 60 ha_has_started node3 102
if [ "${2:-}" = redundancy ]; then
    not_yet() { ! has_received "$(is_of redundancy begin)"; }
    during 270 not_yet && reported redundancy begin; ok "redundancy begins after five minutes"
fi
held_before=$(received "$(is_of ha-held begin)" length) # an overloaded machine can cost node3 its lease
lab power off node3
within 120 has_received "$(is_of ha-held begin)" $((held_before + 1)); ok "ha-held begins"
is "$(first ha-held begin '[.fields.vmid, .message]')" '?"102",*ha-manager rules set*tied --disable 1*' "with the reason"
same "$(metric 'quorate_ha_recovery_held{id="qemu/102"}')|$(metric 'pve_up{id="qemu/102"}')" "1|" "the metrics agree, and leave out what is unknown"
export_has 'any(.id == "node/node2") and all(.id != "node/node3")'; ok "the export leaves out an unreachable node"

# node1 and node2 lose each other. Both still reach the receiver.
lab partition node1 node2
within 120 has_received "$(is_of quorum begin)" 2; ok "each partition reports that it has no quorum"
is "$(scrape node2 "$token" | grep '^pve_up{id="cluster/')" "* 0" "/metrics responds without quorum"
# A message is sent again if its node is reset before it has stored the result.
within 30 on node1 grep -rq '"sent":{"hook"' /var/lib/quorate/notify/spool
lab power reset node1
lab heal
lab power on node3
within 120 lab_is_whole
both_ended() { get node1 $NOTIFY/history | holds "map(select($(is_of quorum end) and .targets[0].state == \"sent\")) | length == 2"; }
within 120 both_ended; ok "both report the end, also the node that was reset meanwhile"
same "$(received "$(is_of quorum begin)" length)" 2 "the begin is not sent again"
history_has node1 "$(is_of quorum begin) and .targets[0].state == \"sent\""; ok "and is in the history as sent"
within 120 has_received "$(is_of ha-held end)" $((held_before + 1)); ok "ha-held ends"
soon 60 "" "the queue is empty" on node1 ls /etc/pve/priv/notify-queue
