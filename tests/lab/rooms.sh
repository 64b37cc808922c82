#!/bin/bash
# Two rooms of two nodes, and a witness: each room loses power, every protected VM runs again within the predicted time,
# and failback separates the VMs of a rule again.
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
lab_up 5 --no-cluster

declare -A room=([node1]=a [node2]=a [node3]=b [node4]=b) members=([a]='node1 node2' [b]='node3 node4')
vmids=(100 101 102 103)
witnessd='quorate-witnessd --state /var/lib/quorate/witness'

of_domains() {
    on node1 pvesh get /cluster/failure-domains --output-format json |
        jq -r '.domains[].findings[] | "\(.kind) \(.domain) \(.votes) \(."cluster-votes") \(.cause)"'
}
room_of() { local node; node=$(guest_node "$1"); [[ $node == node? ]] && echo "${room[$node]}"; }
are_separate() { local one two; one=$(room_of 102) && two=$(room_of 103) && [ "$one" != "$two" ]; }
is_at_rest() { on "$1" pvesh get /cluster/ha/status/current --output-format json | holds 'all(.[] | select(.type == "service"); .state == "started")'; }
all_run_on() { local vmid; for vmid in "${vmids[@]}"; do guest_runs_on "$vmid" "$@" || return; done; }
monotonic_ms() { python3 -c 'import time; print(int(time.monotonic() * 1000))'; }

setup() { on "$1" pvecm setup --failure-domain "room-${room[$1]}" --bridge 0 --link1 none --yes 1 "${@:2}" 2>&1; }
is "$(setup node1 --create rooms)" "*==> put this node into the failure domain 'room-a'*Console*" "pvecm setup labels the first node"
on node1 pvesh set /cluster/options --ha profile=steady --delete ha.tolerance && on node1 pvesm add dir shared --path /mnt/shared --shared 1 --content images
for node in node2 node3 node4; do
    is "$(setup "$node" --join "$(on node1 pvecm token)")" "*==> put this node into the failure domain*Console*" "and $node, which joins"
done
caught_up node1 node2 node3 node4; ok "a cluster of four" || exit
is "$(setup node4)" "*nothing to do*" "a second run changes nothing"
soon 60 "*domain-votes room-a 2 4 no-witness*" "two equal rooms need a witness" of_domains
token=$(on node5 sh -c "$witnessd setup 10.77.0.5")
on node5 sh -c "setsid $witnessd > /var/log/quorate/witness.log 2>&1 &"
within 30 lab_says '*LISTEN*' on node5 ss -Hltn 'sport = 5407' && on node1 pvecm qdevice setup "$token" > /dev/null 2>&1
soon 60 "" "with one, there is no finding" of_domains

guest_create_idle node1 100 --virtio0 local:0.004,format=raw --start 1 > /dev/null
guest_create_idle node4 101 --virtio0 local:0.004,format=raw --start 1 > /dev/null
is "$(on node1 ha-manager protect 100 2>&1)" "*is protected: if node1 fails, it restarts on node[34] *replication*" "protect chooses the other room"
is "$(on node1 ha-manager protect 101 --sync 1 2>&1)" "*is protected: if node4 fails, it restarts on node[12] *" "also for a synchronous replica"
for n in 2 3; do guest_create_idle "node$((n - 1))" "10$n" --start 1 > /dev/null && on node1 ha-manager add "vm:10$n"; done
on node1 ha-manager rules add resource-affinity db --resources vm:102,vm:103 --affinity negative --scope domain
within 120 are_separate; ok "a rule separates two VMs by room"

lose_room() { # ROOM OTHER
    local lost=$1 other=$2 node plan cut_ms starts load limit_ms took_ms sid to survivors
    read -ra survivors <<< "${members[$other]}"
    within 120 is_at_rest "${survivors[0]}"
    soon 120 "" "no VM depends on one room" of_domains
    plan=$(on "${survivors[0]}" ha-manager what-if --fail "domain:room-$lost" --output-format json)
    holds '.quorate and .unplaced == [] and (.moves | length) >= 2' <<< "$plan"; ok "what-if places all VMs of room-$lost"

    cut_ms=$(monotonic_ms)
    for node in ${members[$lost]}; do lab power off "$node" & done
    wait
    within 120 all_run_on "${survivors[@]}"; ok "room-$lost loses power, and every VM runs in room-$other"
    while read -r sid to; do
        within 60 ha_has_started "$to" "${sid#vm:}"; ok "$sid on $to, as predicted"
    done < <(jq -r '.moves[] | "\(.sid) \(.to)"' <<< "$plan")

    # The prediction is for hosts with CPUs of their own. Each start gets half a second for each thread that waits for a CPU here.
    starts=$(jq '.moves | length' <<< "$plan") load=$(cut -d ' ' -f 1 /proc/loadavg)
    limit_ms=$(jq --argjson starts "$starts" --argjson load "$load" --argjson cpus "$(nproc)" \
        '(.time.seconds + $starts * 0.5 * ([$load / $cpus - 1, 0] | max)) * 1000 | floor' <<< "$plan")
    took_ms=$(lab history --json | jq --argjson cut "$cut_ms" '[.[] | select(.how == "started") | .cont_ms // 0] | max - $cut')
    echo "# predicted $(jq .time.seconds <<< "$plan") s, load $load, limit $limit_ms ms, took $took_ms ms"
    ((took_ms > 0 && took_ms <= limit_ms)); ok "within the predicted time"

    for node in ${members[$lost]}; do lab power on "$node"; done
    within 180 are_separate; ok "room-$lost returns, and failback separates the two VMs"
}

lose_room a b
lose_room b a
same "$(lab history --overlaps)" "" "no VM ever ran twice"
