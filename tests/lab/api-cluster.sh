#!/bin/bash
# What the API says of the cluster and its nodes: resources, events, pools, statistics, many guests at
# once, services, logs, network.
. "$(dirname "$0")/lib.sh"
lab_up 1 --profile steady
api() { on node1 pvesh "$@" --output-format json 2>&1; }
row() { api get /cluster/resources | jq -c --arg id "$1" '.[] | select(.id == $id)'; }

on node1 qm create 100 --name web --memory 64 --tags 'a;b' --onboot 1 --startup order=2 "${guest_idle[@]}"
on node1 qm create 101 --name db --memory 64 --onboot 1 --startup order=1 "${guest_idle[@]}"
same "$(api get /cluster/nextid)" '"102"' "the next free id"
is "$(api get /cluster/nextid --vmid 100)" "*VM 100 already exists*" "a taken id is refused"

# --- events: a stream of what changes
login=$(on node1 curl -ks https://127.0.0.1:8006/api2/json/access/ticket -d username=root@pam --data-urlencode "password=$(lab password)")
cookie="PVEAuthCookie=$(jq -r .data.ticket <<< "$login")"
events=/tmp/lab-$LAB_NAME.events
on node1 curl -ksN -b "$cookie" https://127.0.0.1:8006/api2/json/cluster/events > "$events" 2>&1 &
within 60 grep -q '^event: resync' "$events"
ok "events: a stream begins"

api create /pools --poolid lab --comment 'for tests' > /dev/null
api set /pools --poolid lab --vms 100,101 --storage local > /dev/null
same "$(api get '/pools' --poolid lab | jq -c '[.[0].members[] | .id] | sort')" '["qemu/100","qemu/101","storage/node1/local"]' "a pool has its members"
is "$(api delete /pools --poolid lab)" "*is not empty*" "and is not deleted with them"
in_pool() { [ "$(row qemu/100 | jq -r .pool)" = lab ]; }
within 60 in_pool
ok "a guest's row names its pool"
within 60 grep -q '"id":"qemu/100".*"pool":"lab"' "$events"
ok "events: who listens is told"

# --- many guests at once
api set /cluster/options --keyboard fr-ch > /dev/null
api create /nodes/node1/startall > /dev/null
is "$(on node1 sh -c 'cat /var/log/pve/tasks/*/*:startall:*')" "*VM 101 on node1*VM 101 started*VM 100 on node1*TASK OK*" "startall: in their order"
running() { [ "$(row "qemu/$1" | jq -r .status)" = running ]; }
within 60 running 100
ok "resources: it runs"
within 60 grep -q '"id":"qemu/100".*"status":"running"' "$events"
ok "events: it runs"
within 60 grep -q '^event: task' "$events"
ok "events: its task"
is "$(on node1 qm showcmd 100; on node1 pgrep -af guest=web)" "*-k fr-ch*-k fr-ch*" "a guest without a keyboard of its own has the cluster's"

# --- statistics
has_load() {
    api get /cluster/resources | holds 'INDEX(.id) | (.["node/node1"] | .cpu > 0 and .maxmem > 0 and .uptime > 0)
        and (.["storage/node1/local"] | .status == "available" and .maxdisk > 0) and .["qemu/100"].mem > 0'
}
within 60 has_load
ok "resources: load of node, guest and storage"
is "$(on node1 cat /etc/pve/.rrd)" "*pve-node-9.0/node1:*pve-storage-9.0/node1/local:*pve-vm-9.0/100:*" ".rrd has a line of each"

api create /cluster/bulk-action/guest/shutdown --vms 100 --vms 101 --timeout 1 > /dev/null
stopped() { [ "$(row "qemu/$1" | jq -r .status)" = stopped ]; }
within 60 stopped 100 && within 60 stopped 101
ok "bulk shutdown: both are off"

# --- the node
is "$(api get /nodes/node1/services | jq -r '.[] | select(.service == "pvedaemon") | .state')" running "services: the API runs"
is "$(api create /nodes/node1/services/pveproxy/stop)" "*cannot be stopped through the API, which needs it*" "services: not the branch that one sits on"
is "$(api get /nodes/node1/syslog --service quorate-apid --limit 5 | jq -r '.[0].n')" "[0-9]*" "syslog: lines by number"
is "$(api get /nodes/node1/journal --lastentries 3 | jq length)" 5 "journal: cursor, lines, cursor"
is "$(api get /nodes/node1/certificates/info | jq -r '.[0].fingerprint')" "??:??:*" "certificates"
same "$(api get /nodes/node1/lxc)" "[]" "there are no containers"

api create /nodes/node1/network --iface vmbr7 --type bridge --cidr 10.9.9.1/24 --autostart 1 > /dev/null
same "$(api get /nodes/node1/network | jq -c '.[] | select(.iface == "vmbr7") | [.type, .cidr, .address, .autostart]')" '["bridge","10.9.9.1/24","10.9.9.1",1]' "network: a bridge is planned"
is "$(api create /nodes/node1/network --iface vmbr8 --type bridge --bridge_ports eth9)" "*there is no interface 'eth9'*" "network: not with a port that is nowhere"
is "$(on node1 cat /etc/network/interfaces)" "*vmbr0*" "network: the present file is as it was"
isnt "$(on node1 cat /etc/network/interfaces)" "*vmbr7*" "network: until it is applied"
api delete /nodes/node1/network > /dev/null
isnt "$(api get /nodes/node1/network)" "*vmbr7*" "network: a plan can be thrown away"

# --- who changed what
on node1 pveum user add eve@pve > /dev/null
on node1 curl -ks -X PUT "https://127.0.0.1:8006/api2/json/access/password" -b "$cookie" -H "CSRFPreventionToken: $(jq -r .data.CSRFPreventionToken <<< "$login")" \
    -d userid=eve@pve -d password=very-secret-7 > /dev/null
history=$(api get /cluster/history --limit 2)
same "$(jq -r '.[1] | [.node, .user, .program, .method, .path, .result] | join(" ")' <<< "$history")" "node1 root@pam pveum POST /access/users done" "history: a command"
same "$(jq -r '.[0] | [.client, .program, .method, .path, .ok] | map(tostring) | join(" ")' <<< "$history")" "127.0.0.1 api PUT /access/password 1" "history: a call"
isnt "$(on node1 cat /var/log/quorate/audit.log)" "*very-secret*" "history: no secrets"
same "$(api get /cluster/history --path /pools --limit 1 | jq -r '.[0].ok')" 0 "history: what was refused too"
log=$(api get /cluster/log | jq -r '.[] | [.pri, .user, .msg] | join(" ")')
is "$log" "*6 root@pam successful auth for user 'root@pam'*" "log of the cluster: a login"
is "$log" "*6 root@pam end task UPID:*:startall:*: OK*6 root@pam starting task UPID:*" "log of the cluster: tasks, the newest first"

# --- a download through a proxy, which answers when it is let
url=https://127.0.0.1:8006/api2/json
post() { on node1 curl -ks -X POST -b "$cookie" -H "CSRFPreventionToken: $(jq -r .data.CSRFPreventionToken <<< "$login")" "$url$1" "${@:2}"; }
on node1 curl -ksN -b "$cookie" "$url/cluster/events?types=tasklog,storage" > "$events.few" 2>&1 &
on node1 python3 -c '
import os, socket, time
server = socket.create_server(("127.0.0.1", 3128))
open("/run/proxy-waits", "w").close()
link = server.accept()[0]
asked = link.recv(4096)
while os.path.exists("/run/proxy-waits"):
    time.sleep(0.1)
link.sendall(b"HTTP/1.0 200 OK\r\n\r\n" + asked)' &
within 60 on node1 test -e /run/proxy-waits && within 60 grep -q '^event: resync' "$events.few"
api set /cluster/options --http_proxy http://ada:hush@127.0.0.1:3128 > /dev/null
upid=$(post '/nodes/node1/storage/local/download-url?content=iso&filename=a.iso&url=http://bob:hush@far.invalid/a?sig=hush' | jq -r .data)
within 60 grep -qF "$upid" "$events.few"
ok "events: the log of a running task has grown"
on node1 rm /run/proxy-waits
within 60 on node1 grep -qs "^Proxy-Authorization: Basic $(printf ada:hush | base64)" /var/lib/vz/template/iso/a.iso
ok "downloads go through the cluster's proxy"
api create /storage --storage more --type dir --path /var/lib/vz > /dev/null
within 60 grep -q '"id":"storage/node1/more"' "$events.few"
ok "events: a storage has come"

post '/nodes/node1/qemu/100/agent/file-write?file=/key&content=hush' > /dev/null
post /nodes/node1/qemu/100/agent/exec -d command=cat -d input-data=hush > /dev/null
is "$(api create /nodes/node1/qemu/100/agent/file-write --file /key --content '-----BEGIN hush')" "*agent*" "a secret may begin with dashes"
same "$(on node1 grep -rl hush /var/log/quorate /var/log/pve /var/log/pveproxy)" "" "no log has what was for a guest, a server or a proxy"

# --- as if the last refused call had been made for a long time, twice over
for _ in 1 2; do
    on node1 sh -c 'cd /var/log/quorate && line=$(tail -n 1 audit.log) && yes "$line" | head -n $((2200000 / ${#line})) >> audit.log'
    post /nowhere > /dev/null
done
same "$(on node1 grep -c '"path":"/access/password"' /var/log/quorate/audit.log.1)" 1 "history: a flood pushes out only its like"
rm -f "$events" "$events.few"
