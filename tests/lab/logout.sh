#!/bin/bash
# Logging out ends one session on all nodes: its tickets, consoles and event streams. Without quorum, the other nodes follow later.
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
lab_up 2 --profile steady
here=$(cd "$(dirname "$0")" && pwd)
declare -A url
for node in node1 node2; do url[$node]=$(lab url $node) url[$node]=${url[$node]%/}/api2/json; done

api() { curl -ks -m 60 "${url[$1]}$2" -b "PVEAuthCookie=$3" "${@:4}"; } # NODE PATH TICKET
login() { api "$1" /access/ticket "" -d username=root@pam --data-urlencode "password=$2" | jq -r .data.ticket; }
status() { api "$1" /version "$2" -o /dev/null -w '%{http_code}'; }
logout() { api "$1" /access/ticket "$2" -X DELETE; }
restart_apid() { unit "$1" stop quorate-apid && unit "$1" start quorate-apid && within 60 lab_says 200 status "$1" "$other"; }

password=$(lab password)
response=$(api node1 /access/ticket "" -d username=root@pam --data-urlencode "password=$password")
first=$(jq -r .data.ticket <<< "$response") other=$(login node1 "$password") renewed=$(login node2 "$first")
same "$(status node2 "$first") $(status node1 "$renewed")" "200 200" "a session's tickets work on both nodes"
same "$(status node1 "${first%%::*}::${first#*.}")" 401 "a ticket without its session's ID does not"

shell=$(api node1 /nodes/node2/termproxy "$first" -X POST -H "CSRFPreventionToken: $(jq -r .data.CSRFPreventionToken <<< "$response")")
seen=$(mktemp) events=$(mktemp)
"$here/websocket.py" "${url[node1]}/nodes/node2/vncwebsocket?$(jq -r '.data | "port=\(.port)&vncticket=\(.ticket | @uri)"' <<< "$shell")" "$first" \
    --say "root@pam:$(jq -r .data.ticket <<< "$shell")\n" --until 'never said' --seconds 60 &> "$seen" & console=$!
api node2 /cluster/events "$first" -N > "$events" & stream=$!
within 30 on node2 pgrep -x login && within 30 test -s "$events"; ok "the session has a shell and an event stream"

logout node1 "${other%.*}.AAAA" > /dev/null
same "$(logout node1 "$renewed")" '{"data":null}' "it logs out"
same "$(status node1 "$first") $(status node1 "$renewed")" "401 401" "all its tickets have ended"
soon 10 401 "on the other node too" status node2 "$first"
same "$(login node2 "$first")" null "and cannot be renewed"
same "$(status node1 "$other") $(status node2 "$(login node1 "$password")")" "200 200" "another session of the user, and a new one, work"
wait "$console"; is "$(cat "$seen")" "*closed 1008 root@pam has logged out" "the shell is closed"
wait "$stream"; ok "so is the event stream"
rm "$seen" "$events"
restart_apid node2; same "$(status node2 "$first")" 401 "a restart does not bring the session back"

alone=$(login node1 "$password")
lab partition node1 node2 > /dev/null && within 60 lab_says "*Quorate:*No*" on node1 pvecm status
is "$(logout node1 "$alone")" '*"warning":*' "without quorum, a logout warns"
restart_apid node1
same "$(status node1 "$alone") $(status node2 "$alone")" "401 200" "and ends the session on its own node"
lab heal > /dev/null
soon 120 401 "the other node follows when quorum returns" status node2 "$alone"
