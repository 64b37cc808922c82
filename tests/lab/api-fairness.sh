#!/bin/bash
# A user whose calls wait for a VM on another node does not delay other users.
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
lab_up 2 --profile steady
url=$(lab url node1) url=${url%/}/api2/json
token_of() { # USER: a token with all of that user's rights, as a header
    on node1 pveum user add "$1" > /dev/null
    on node1 pveum user token add "$1" all --privsep 0 --output-format json | jq -r '"Authorization: PVEAPIToken=\(."full-tokenid")=\(.value)"'
}

busy=$(token_of busy@pve) other=$(token_of other@pve)
on node1 pveum acl modify /vms --users busy@pve --roles PVEVMAdmin && caught_up node2 &&
    guest_create_idle node2 101 --agent 1 && on node2 qm start 101 && on node2 pkill -STOP -f 'qemu.*guest=guest101'
ok "a VM hangs"

mapfile -t pings < <(yes "$url/nodes/node2/qemu/101/agent/ping" | head -n 70)
curl -ks --parallel --parallel-immediate --parallel-max 70 -X POST -H "$busy" -m 20 "${pings[@]}" > /dev/null 2>&1 &
client=$!
sleep 2
start=$(now_ms)
is "$(curl -ks "$url/access/permissions" -H "$other" -m 10)" '{"data":*' "beside 70 calls that wait for it, another user gets a response"
ms=$(($(now_ms) - start))
[ "$ms" -lt 5000 ]; ok "within 5 s: $ms ms"
kill "$client"; ok "while those calls still wait"
