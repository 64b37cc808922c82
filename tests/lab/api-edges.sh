#!/bin/bash
# What a client sees at port 8006: logins, tickets, CSRF tokens, forwarding, limits, tasks.
. "$(dirname "$0")/lib.sh"
lab_up 2
url=https://127.0.0.1:8006/api2
get() { on "$1" curl -ks "${@:3}" "$url/json$2"; }
head_of() { on node1 curl -ks -i "$@" | head -n 1 | tr -d '\r'; }

is "$(head_of $url/json/version)" "HTTP/1.1 401 No ticket" "nobody learns nothing"
same "$(get node1 /version)" "" "not a word more"
is "$(head_of $url/)" "HTTP/1.1 501 no such uri" "without a format there is nothing"
is "$(head_of $url/html/version)" "HTTP/1.1 401 Login Required" "a browser gets a form to log in"
from() { on node1 curl -ks -i "$url/html/access/ticket" -H "Sec-Fetch-Site: $1" -d username=root@pam --data-urlencode "password=$(lab password)"; }
is "$(from same-origin)" "*Set-Cookie: PVEAuthCookie=PVE*" "which gives it the cookie"
isnt "$(from cross-site)" "*Set-Cookie*" "but no page of others can log somebody in"
is "$(get node1 /access/domains)" '*"realm":"pam"*' "but how to log in"
is "$(get node1 /access/ticket -d username=root@pam -d password=wrong)" '{"data":null,*authentication failure*' "a wrong password is refused"

login=$(get node1 /access/ticket -d username=root@pam --data-urlencode "password=$(lab password)")
ticket=$(jq -r .data.ticket <<< "$login") csrf=$(jq -r .data.CSRFPreventionToken <<< "$login")
is "$ticket" "PVE:root@pam:????????::*" "the right one gives a ticket"
me=(-b "PVEAuthCookie=$ticket") write=(-b "PVEAuthCookie=$ticket" -H "CSRFPreventionToken: $csrf")

is "$(get node1 /version "${me[@]}")" '*"version":"9.2.0"*' "which opens the API"
is "$(on node1 curl -ks $url/html/nodes "${me[@]}")" '*<a href="/api2/html/nodes/node2">*' "also by looking around with a browser"
is "$(get node2 /version "${me[@]}")" '*"version":"9.2.0"*' "on every node"
is "$(get node1 /version -b "PVEAuthCookie=x$ticket")" '*invalid PVE ticket*' "a changed ticket does not"
is "$(get node1 /access/ticket -d username=root@pam --data-urlencode "password=$ticket")" '*"ticket":"PVE:root@pam*' "a ticket renews itself"
is "$(get node1 /storage "${me[@]}" -d storage=x1 -d type=dir -d path=/mnt)" '*invalid csrf token*' "nothing is changed without a CSRF token"
is "$(get node1 /storage "${write[@]}" -d storage=x1 -d type=dir -d bla=1)" '*"errors":{*"bla":*' "each bad parameter is named"
is "$(get node1 /nodes/node2/time "${me[@]}")" '{"data":{"localtime":*' "another node is asked by way of the first"
to_node2() { on node1 ss -Htn state established dst 10.77.0.2:8006 | awk '{ print $3 }'; }
ask_twice() { # by one and the same connection
    local first
    get node1 /nodes/node2/time "${me[@]}" && first=$(to_node2) && get node1 /nodes/node2/time "${me[@]}" &&
        [ -n "$first" ] && [ "$(to_node2)" = "$first" ]
}
within 60 ask_twice
ok "whose connection is kept for the next question"
lab daemon restart node2 proxyd
within 60 get node2 /version
is "$(get node1 /nodes/node2/time "${me[@]}")" '{"data":{"localtime":*' "one that has died meanwhile costs no answer"
is "$(get node1 /nodes/node2/qemu "${write[@]}" -d vmid=301 -d live-restore=1 -d unique=0)" '*"errors":{"live-restore":"Live restore is not supported*.\\n"},*' "what is published and cannot be done is refused with its reason"
is "$(get node1 /nodes/node9/time "${me[@]}")" "*no such cluster node 'node9'*" "a node that is none is named"

on node2 qm create 300 --name edge --memory 64 --smp 2 "${guest_idle[@]}"
is "$(on node2 qm config 300)" "*sockets: 2*" "an old name of an option is understood"
upid=$(get node1 /nodes/node2/qemu/300/status/start "${write[@]}" -X POST | jq -r .data)
is "$upid" "UPID:node2:*:qmstart:300:root@pam:" "a task of another node is started"
get_ends() { get node1 "/nodes/node2/tasks/$1/status" "${me[@]}" | holds '.data.status == "stopped"'; }
within 60 get_ends "$upid"
is "$(get node1 "/nodes/node2/tasks/$upid/status" "${me[@]}" | jq -r .data.exitstatus)" OK "and ends well"
soon 30 "*$upid*" "all nodes know of it" get node1 /cluster/tasks "${me[@]}"
is "$(get node1 "/nodes/node2/tasks/$upid/log?download=1" "${me[@]}")" "*TASK OK" "its log is a file to keep"
is "$(get node1 "/nodes/node2/tasks/$upid/log?download=1&start=1" "${me[@]}")" "*cannot be used together*" "as a whole only"
is "$(on node1 pvesh get /nodes/node2/qemu/300/status/current --output-format json)" '*"status":"running"*' "root's command reaches the other node"

on node2 sh -c 'pvesm add dir near --path /var/lib/vz/near --nodes node2 --content images,iso --create-base-path 1 &&
    mkdir -p /var/lib/vz/near/template/iso && echo > /var/lib/vz/near/template/iso/a.iso &&
    qm create 302 --scsi0 near:0.01 --ide2 near:iso/a.iso,media=cdrom --usb0 host=1-2 --usb1 mapping=stick' > /dev/null
same "$(get node1 /nodes/node2/qemu/302/migrate "${me[@]}" | jq -c '.data | [.not_allowed_nodes.node1.unavailable_storages,
    [.local_disks[].cdrom], .local_resources, .["mapped-resources"]]')" '[["near"],[0,1],["usb0"],["usb1"]]' \
    "the look before a migration names what holds a guest"

is "$(head_of -X OPTIONS $url/json/version)" "HTTP/1.1 501 method 'OPTIONS' not available" "other verbs are refused"
is "$(head_of -H "X: $(head -c 9000 /dev/zero | tr '\0' a)" $url/json/version)" "HTTP/1.1 431 *" "a long head is refused"
is "$(on node1 sh -c "head -c 600000 /dev/zero | curl -ks -i --data-binary @- $url/json/access/ticket" | head -n 1)" "HTTP/1.1 413 *" "a long body is refused"
is "$(on node1 curl -s -i http://127.0.0.1:8006/x | head -n 1)" "HTTP/1.1 301 *" "plain HTTP is sent to https"
is "$(on node1 ps -o user= -C quorate-proxyd)" "quorate[-+]*" "proxyd is not root"

# Slow clients cost themselves only.
among_silent() { on node1 bash -c 'for _ in {1..100}; do exec {fd}<> /dev/tcp/127.0.0.1/8006 || exit; done; "$@"' bash "$@"; }
is "$(among_silent curl -ks -m 8 $url/json/version "${me[@]}")" '*"version"*' "100 silent clients block nobody"

on node1 touch -d '25 hours ago' /etc/pve/authkey.pub # seen within a minute, or when apid begins
lab daemon kill node1 apid
api_is_back() { [[ $(get node1 /version "${me[@]}") == *9.2.0* ]]; }
within 60 api_is_back
ok "apid is back after kill -9"
within 90 on node1 test -s /etc/pve/authkey.pub.old && caught_up node2
ok "the key for tickets is changed after a day"
is "$(get node2 /version "${me[@]}")" '*"version"*' "what the old one has signed stays good"
renewed=$(get node1 /access/ticket -d username=root@pam --data-urlencode "password=$ticket" | jq -r .data.ticket)
is "$(get node2 /version -b "PVEAuthCookie=$renewed")" '*"version"*' "and renews itself with the new one"

# /etc/default/pveproxy: the hosts' /etc is the machine's and read-only, so this one gets its own.
on node1 mount -t tmpfs none /etc/default
settings() { on node1 sh -c "printf '%b' '$1' > /etc/default/pveproxy"; lab daemon restart node1 proxyd; }
settings 'DENY_FROM="all"\nALLOW_FROM="127.0.0.1"\nPOLICY="allow"\nDISABLE_TLS_1_3=1\nCIPHERS="ECDHE-RSA-AES256-GCM-SHA384"\nCOMPRESSION=0\n'
within 60 api_is_back
ok "proxyd starts with settings"
direct=$(on node2 curl -ks -m 5 https://10.77.0.1:8006/api2/json/version "${me[@]}"; echo " $?")
is "$direct" " [1-9]*" "who is not let in gets no answer"
is "$(get node2 /nodes/node1/time "${me[@]}")" '{"data":{"localtime":*' "but members of the cluster do"
handshake() { on node1 sh -c "echo | timeout 30 gnutls-cli --insecure --priority NORMAL:-VERS-ALL:+VERS-$1 127.0.0.1:8006 2>&1"; }
is "$(handshake TLS1.2)" "*TLS1.2-X.509*AES-256-GCM*" "TLS as it is set"
isnt "$(handshake TLS1.3)" "*TLS1.3-X.509*" "and no other"
isnt "$(on node1 curl -ks -i --compressed https://127.0.0.1:8006/ | tr -d '\0')" "*Content-Encoding*" "nothing is compressed"
on node1 umount /etc/default && lab daemon restart node1 proxyd && within 60 api_is_back # for the next test in this lab

lab power off node2
soon 60 "HTTP/1.1 595 *node 'node2' is offline since ??:??:??" "a node that is away is named, and since when" head_of $url/json/nodes/node2/time "${me[@]}"
