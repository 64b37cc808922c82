#!/bin/bash
# The firewall as an administrator manages it: the guide's commands, the API, pve-firewall, broken files, the lock-out
# check and permissions. Real packets are the subject of the other firewall tests.
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
guide=$(cd "$(dirname "$0")/../.." && pwd)/docs/guide/firewall.md
lab_up 2 --profile steady

dc=/cluster/firewall vm=/nodes/node1/qemu/100/firewall
all_current=$'Status: enabled/running\nnode1: current\nnode2: current'
run() { on node1 "$@" 2>&1; }
get() { on node1 pvesh get "$1" --output-format json | jq -c -r "$2"; }
file() { on node1 cat "/etc/pve/$1"; }
save() { lab exec node1 -- sh -c "cat > /etc/pve/$1"; }
decided() { on node1 pve-firewall simulate "$@" 2> /dev/null | sed -n 's/^DECIDED-BY: //p'; }
by_ssh() { run env SSH_CONNECTION="10.77.0.98 50000 10.77.0.1 22" pvesh "$@"; }

is "$(run pve-firewall status)" "Status: disabled/*" "the firewall is off at first"
on node1 qm create 100 --memory 64 > /dev/null

# The guide
fenced() { awk -v fence="$1" '/^```/ { inside = !open && $0 == fence; open = !open; next } inside' "$guide"; }
said=$(fenced '```sh' | lab exec node1 -- sh -e 2>&1)
ok "the guide's commands succeed" || echo "$said"
is "$said" "*$(fenced '```text')*" "simulate prints what the guide shows"
soon 30 "$all_current" "both nodes enforce the rules" run pve-firewall status
is "$(run pve-firewall localnet)" "local hostname: node1
local IP address: 10.77.0.*
network auto detect: 10.77.0.0/24
using detected local_network: 10.77.0.0/24
accepting corosync traffic from/to:
 - node2: * (link: 0)*" "localnet"
on node1 pvesh set $dc/options --delete policy_out

# Rules
on node1 pvesh create $vm/rules --type out --action DROP --proto udp --dport "53, ntp" --pos 9 --comment 'ä "b" # <c>'
same "$(get $vm/rules/2 '[.enable, .dport, .comment]')" '[0,"53,ntp","ä \"b\" # <c>"]' "a new rule is disabled and keeps its comment"
on node1 pvesh create $vm/rules --type in --action REJECT --pos 1
same "$(get $vm/rules '[.[1].action, any(has("line"))]')" '["REJECT",false]' "a rule is inserted at its position"
on node1 pvesh delete $vm/rules/1
digest=$(get $vm/rules '.[0].digest')
on node1 pvesh set $vm/rules/0 --moveto 2 --digest "$digest"
same "$(get $vm/rules 'map(.action)')" '["web","ACCEPT","DROP"]' "moveto puts a rule before the one at that position"
is "$(run pvesh delete $vm/rules/0 --digest "$digest")" "*modified configuration*" "a stale digest is refused"
is "$(run pvesh set $vm/rules/1 --dport 23)" "*dport: *contradicts the macro*" "a bad rule is refused, and the field named"
is "$(run pvesh set $vm/rules/1 --source $'10.0.0.1\nIN ACCEPT')" "*source: invalid address*" "a value cannot add a line"
is "$(run pvesh set $vm/rules/1 --comment $'a\nIN ACCEPT')" "*comment: *line break*" "nor can a comment"
is "$(run pvesh set /nodes/node1/qemu/999/firewall/options --enable 1)" "*VM 999 does not exist*" "a missing VM has no rules"

# Names
on node1 pvesh create $dc/aliases --name backup --cidr 192.0.2.7
on node1 pvesh create $vm/ipset/ipfilter-net0 --cidr dc/backup --nomatch 1
is "$(run pvesh delete $dc/aliases/backup)" "*used by firewall/100.fw:*" "a name in use cannot be deleted"
on node1 pvesh set $dc/aliases/backup --cidr 192.0.2.7 --rename archive
on node1 pvesh create $dc/groups --group www --rename web
is "$(file firewall/100.fw)" "*GROUP www*!dc/archive*" "renaming updates the references"
same "$(get $dc/ipset/management/198.51.100.0/24 .comment)" Office "a network needs no escaping in a path"
is "$(run pvesh delete $vm/ipset/ipfilter-net0)" "*not empty*" "a set with entries needs force"
on node1 pvesh delete $vm/ipset/ipfilter-net0 --force 1
same "$(get $vm/refs 'map(.scope + ":" + .ref)')" '["dc:+management","dc:archive"]' "refs"

# shellcheck disable=SC2016 # expanded on the node
on node1 sh -c 'for id in $(seq 200 219); do printf "[RULES]\nGROUP www # %03900d\n" 0 > /etc/pve/firewall/$id.fw; done'
on node1 pvesh create $dc/groups --group w3 --rename www
same "$(run sh -c 'grep -l "GROUP w3" /etc/pve/firewall/*.fw | wc -l')" 21 "also in more files than one message to cfsd holds"
on node1 sh -c 'rm /etc/pve/firewall/2??.fw'
soon 30 "" "the good versions of removed files go" run find /etc/pve/firewall -name '2??.fw'
on node1 pvesh create $dc/groups --group www --rename w3

# The limit of rules
on node1 sh -c '{ printf "[RULES]\nIN ACCEPT -p tcp -dport "; seq -s , 49999; echo "GROUP www"; } > /etc/pve/firewall/300.fw'
soon 30 "*firewall/300.fw:3: the file expands to more than 50000 nftables rules*" "a file over the limit is reported" run pve-firewall status
on node1 rm /etc/pve/firewall/300.fw
is "$(run pvesh create $vm/rules --type in --action DROP --macro GNUnet --source +management --log info --sport "$(printf '1,%.0s' {1..4000})1" --enable 1)" \
    "*more than 50000 nftables rules*" "and the API refuses to write one"

# A vnet
on node1 pvesh create /cluster/sdn/zones --zone lan --type simple
on node1 pvesh create /cluster/sdn/vnets --vnet vnet1 --zone lan
on node1 pvesh set /cluster/sdn/vnets/vnet1/firewall/options --enable 1
on node1 pvesh create /cluster/sdn/vnets/vnet1/firewall/rules --type forward --action DROP --macro SSH --enable 1
same "$(decided --from vnet1/a --to vnet1/b --dport 22)" "sdn/firewall/vnet1.fw:5 FORWARD SSH(DROP)" "a vnet has rules of its own"
for undo in "delete /cluster/sdn/vnets/vnet2" "create /cluster/sdn/rollback"; do
    on node1 sh -c "pvesh create /cluster/sdn/vnets --vnet vnet2 --zone lan && pvesh set /cluster/sdn/vnets/vnet2/firewall/options --enable 1 &&
        pvesh $undo && test ! -e /etc/pve/sdn/firewall/vnet2.fw"
    ok "they go with a vnet that was never applied: $undo"
done
on node1 sh -c 'pvesh create /cluster/sdn/zones --zone lan --type simple && pvesh create /cluster/sdn/vnets --vnet vnet1 --zone lan'

# Clone and destroy
on node1 qm clone 100 101 > /dev/null
same "$(file firewall/101.fw)" "$(file firewall/100.fw)" "a clone gets the rules"
on node1 qm destroy 101 > /dev/null
on node1 test ! -e /etc/pve/firewall/101.fw; ok "destroy removes them"
soon 30 "" "and their good version, which a daemon may still be writing" run find /etc/pve/firewall -name '101*'
on node1 pvesh set /nodes/node2/firewall/options --tcpflags 1
same "$(get /nodes/node2/firewall/options 'del(.digest)')" '{"tcpflags":1}' "options return only what is set"
on node1 pvesh set /nodes/node2/firewall/options --delete tcpflags
isnt "$(run ls /etc/pve/nodes/node2)" "*host.fw*" "a file without content is removed"

# A broken file
within 30 on node1 cmp /etc/pve/firewall/100.fw /etc/pve/firewall/.good/100.fw
printf '# mine\r\n[OPTIONS]\r\nenable:  1\r\ncolour: red\r\n[RULES]\r\nIN ACCEPT -sorce 192.0.2.1\r\n[RULEZ]\r\nIN DROP\r\n' |
    save firewall/100.fw
soon 30 "*firewall/100.fw:4: unknown option 'colour'*" "status reports FILE:LINE" run pve-firewall status
is "$(on node1 pve-firewall compile 2>&1 > /dev/null; echo $?)" "firewall/100.fw:4: *:6: *:7: *1" "so does compile, and fails"
is "$(decided --to vm100 --dport 80)" "firewall/cluster.fw:*" "the good version stays in force"
same "$(get $vm/rules '.[0] | has("errors")')" true "the broken rule is listed with errors"
is "$(run pvesh set $vm/rules/0 --enable 1)" "*cannot be read*" "a partial change does not widen it"
on node1 pvesh set $vm/rules/0 --type in --action ACCEPT --source 192.0.2.1 2> /dev/null
on node1 pvesh set $vm/options --delete colour 2> /dev/null
on node1 pvesh set $vm/options --repair comment
same "$(file firewall/100.fw)" $'# mine\r\n[OPTIONS]\r\nenable:  1\r\n[RULES]\r\nIN ACCEPT -source 192.0.2.1\r\n# [RULEZ]\r\n# IN DROP\r' \
    "the API repairs it and keeps the other lines"
same "$(decided --to vm100 --source 192.0.2.1)" "firewall/100.fw:5 IN ACCEPT -source 192.0.2.1" "then it is in force"

# Lock-out
drop=(create "$dc/rules" --type in --action DROP --enable 1)
is "$(by_ssh "${drop[@]}")" "*cut off your own access*port 22*firewall/cluster.fw:* (IN DROP)*" "a rule that cuts off the caller is refused"
by_ssh "${drop[@]}" --revert-after 900
same "$(get $dc/rules/0 .action)" DROP "revert-after lets it through"
by_ssh set $dc/rules/0 --comment "a later change restarts the timer" --revert-after 1
soon 30 ACCEPT "and it is undone" get $dc/rules/0 .action
printf 'device bmc fence_ipmilan ip=10.77.0.97\nconnect bmc node=node2\n' | save ha/fence.cfg
is "$(run pvesh set $dc/options --policy_out DROP)" "*fence device 'bmc*UDP port 623*policy:policy_out*" "nor may a fence device be cut off"
on node1 rm /etc/pve/ha/fence.cfg
printf 'nfs: nas\n\tserver 10.77.0.97\n\texport /x\n\tpath /mnt/pve/nas\n\tnodes node2\n' | lab exec node1 -- sh -c 'cat >> /etc/pve/storage.cfg'
cut=(--type out --action REJECT --dest 10.77.0.97 --enable 1)
on node1 pvesh create /nodes/node1/firewall/rules "${cut[@]}"
ok "a node that does not use a storage may block it"
is "$(run pvesh create /nodes/node2/firewall/rules "${cut[@]}")" "*storage 'nas'*nodes/node2/host.fw:2*" "one that uses it may not"
on node1 pvesh create /nodes/node2/firewall/rules "${cut[@]}" --confirm 1
ok "unless the change is confirmed"

# Permissions, over HTTPS
on node1 pveum user add kim@pve
on node1 pveum acl modify /vms/100 --users kim@pve --roles PVEVMAdmin
token=$(on node1 pveum user token add kim@pve tk --privsep 0 --output-format json | jq -r .value)
as_kim() { on node1 curl -sk -H "Authorization: PVEAPIToken=kim@pve!tk=$token" "https://localhost:8006/api2/json$1" "${@:2}"; }
status_of() { as_kim "$@" -o /dev/null -w '%{http_code}'; }
same "$(status_of $vm/rules -d type=group -d action=www -d enable=1 -d revert-after=600)" 200 "a VM's administrator changes its rules"
same "$(status_of $dc/confirm -X POST)" 200 "and confirms that"
same "$(status_of $dc/rules) $(status_of $dc/options -X PUT -d enable=0) $(status_of $dc/status)" "403 403 403" "but not the cluster's"
same "$(status_of /cluster/sdn/vnets/vnet1/firewall/rules) $(status_of /nodes/node1/firewall/log)" "403 403" "nor a vnet's, nor the node's log"
same "$(status_of $dc/groups) $(status_of $vm/rules -d type=in -d action=MAYBE)" "200 400" "lists groups; a bad rule is a 400"
same "$(as_kim '/nodes/node1/firewall/simulate?to=vm100&dport=80' | jq -c '.data | [.action, .rule]')" '["ACCEPT",null]' \
    "simulate hides a rule that the caller may not read"
same "$(status_of '/nodes/node1/firewall/simulate?to=host')" 403 "and the node's verdicts"

# Log
printf '%s\n' '0 6 PVEFW-HOST-IN 01/Jan/2026:01:00:00 +0100 DROP: a' '100 6 tap100i0-IN 01/Jan/2026:01:00:10 +0100 DROP: b' \
    '1000 6 tap1000i0-IN 01/Jan/2026:01:00:20 +0100 DROP: c' | lab exec node1 -- sh -c 'cat > /var/log/pve-firewall.log.1'
same "$(as_kim $vm/log | jq -c '[.total, .data[0].t[-1:]]')" '[1,"b"]' "a VM's log has only its lines"
is "$(run pvesh get /nodes/node1/firewall/log --since 1767225601 --until 1767225620 --start 1 --output-format json)" \
    '\[{"n":2,"t":"1000 *c"}\]' "since, until and start"

# Counters
on node1 pvesh create $dc/rules --type in --action ACCEPT --proto udp --dport 4999 --enable 1
within 30 lab_says "$all_current" run pve-firewall status
on node1 bash -c 'echo > /dev/udp/10.77.0.2/4999'
on node2 bash -c 'echo > /dev/udp/10.77.0.1/4999'
counted() { on node1 pvesh get $dc/rules --counters 1 --output-format json | jq -c '.[0] | [.packets, .bytes]'; }
soon 30 '\[2,58\]' "counters are summed over the nodes" counted

# Without quorum
lab power off node2
soon 30 "*node2: offline*" "status shows an offline node" run pve-firewall status
soon 30 "*quorum*" "a change needs quorum" run pvesh set $vm/options --dhcp 0
on node1 pve-firewall stop
! on node1 nft list table inet quorate > /dev/null 2>&1; ok "stop does not"
is "$(run pve-firewall status)" "Status: enabled/stopped*" "status shows that"
on node1 pve-firewall start && on node1 nft list table inet quorate > /dev/null; ok "nor does start"
soon 30 "Status: enabled/running*" "status shows that too" run pve-firewall status
