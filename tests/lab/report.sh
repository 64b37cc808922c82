#!/bin/bash
# pvenode, pvereport and pvecm report. "short" leaves out the migration, and the reports of a broken cluster.
# shellcheck disable=SC2016 # the hosts expand these
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
is_short=${2:-}
lab_up 2

# --- pvenode ----------------------------------------------------------------------------------------
on node1 pvenode config set --description 'login: hush-notes' --startall-onboot-delay 1 --delete ballooning-target
same "$(on node1 pvenode config get | xargs)" "#login%3A hush-notes startall-onboot-delay: 1" "pvenode sets and shows the node's options"
same "$(on node1 pvenode config get --property startall-onboot-delay)" "startall-onboot-delay: 1" "or one of them"
on node1 pvenode config set --delete startall-onboot-delay

on node1 sh -c 'cd /run && openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=own.example \
    -keyout key.pem -out chain.pem 2> /dev/null && pvenode cert set chain.pem key.pem' > /dev/null
is "$(on node1 pvenode cert info)" "*pve-root-ca.pem*pveproxy-ssl.pem*own.example*" "it sets a certificate from files"
is "$(on node1 pvenode cert set /run/absent.pem 2>&1)" "*certificates: *absent.pem*" "and names a file that is missing"
on node1 pvenode cert delete
isnt "$(on node1 pvenode cert info)" "*own.example*" "it removes the certificate"

guest_create_idle node1 100 --onboot 1 --cipassword hush-cloud --description hush-vm > /dev/null && on node1 pvenode startall > /dev/null &&
    guest_runs_on 100 node1
ok "startall starts a VM"
is "$(on node1 pvenode migrateall nosuch 2>&1; echo "exit $?")" "*no such cluster node*exit [!0]*" "migrateall refuses an unknown target"
if [ -z "$is_short" ]; then
    on node1 pvenode migrateall node2 > /dev/null && guest_runs_on 100 node2 && on node1 pvenode migrateall node1 --node node2 > /dev/null
    ok "migrateall migrates it"
fi
on node1 pvenode stopall --timeout 0 > /dev/null
is "$(on node1 qm status 100)" "*stopped" "stopall stops it"
upid=$(on node1 pvenode task list --typefilter startall --limit 1 --output-format json | jq -r '.[0].upid')
is "$(on node1 pvenode task list --vmid 100)" "*qmstart*100*root@pam*OK*" "it lists tasks"
same "$(on node1 pvenode task list | grep -o 'UPID:[^ ]*')" "$(on node1 pvenode task list --output-format json | jq -r '.[].upid')" "the newest first"
is "$(on node2 pvenode task status "$upid")" "*exitstatus*OK*" "and finds one of another node"
is "$(on node2 pvenode task log "$upid")" "*100*TASK OK" "with its log"

# --- reports ----------------------------------------------------------------------------------------
token=$(on node1 sh -ec 'pveum user add auditor@pve --password hush-login --comment hush-comment
    pveum acl modify / --users auditor@pve --roles PVEAuditor
    pvesh set /cluster/options --http_proxy http://me:hush-proxy@127.0.0.1:9
    mkdir -p /etc/pve/priv/storage; echo password=hush-storage > /etc/pve/priv/storage/nas.pw; echo hush-file > /etc/pve/notes.txt
    pveum user token add auditor@pve test --privsep 0 --output-format json' | jq -r .value)
caught_up node2
on node2 sh -c 'echo "2027-01-01 00:00:00 a tool printed hush-storage and hush-proxy" >> /var/log/quorate/quorate-schedd.log'
guest_create_idle node2 101 --args -no-such-option > /dev/null; on node2 qm start 101 &> /dev/null

report=$(on node1 pvereport)
is "$report" "*==== general system info ====*# pveversion --verbose*# qm list*qemu-server/100.conf*onboot: 1*# pvecm status*Quorate*" \
    "pvereport shows the node"
isnt "$report" "*hush*" "without secrets"
report=$(on node1 curl -ks -H "Authorization: PVEAPIToken=auditor@pve!test=$token" https://localhost:8006/api2/json/nodes/node2/report)
is "$report" "*pveversion*Only root@pam*" "an auditor gets the sections on the host"
isnt "$report" "*101.conf*" "but no VM"

# unpack NODE: writes a report into /run/report, and unpacks it there.
unpack() { on "$1" sh -c 'rm -rf /run/report; mkdir /run/report; cd /run/report && pvecm report 2>&1 && tar -xzf ./*.tar.gz --strip-components 1'; }
has() { on node1 sh -c 'cd /run/report && for file in $0; do test -s "$file" || exit; done' "$*"; }

output=$(unpack node1); ok "pvecm report writes an archive"
isnt "$output" "*WARN*" "that lacks nothing"
has summary.txt cluster/doctor.json etc/pve/{corosync.conf,user.cfg,nodes/node1/qemu-server/100.conf} 'nodes/node2/tasks/*qmstart*' \
    nodes/node{1,2}/{version.json,report.txt,logs/quorate-cfsd.log,etc/hosts}
ok "it has versions, findings, configuration and logs of both nodes"
is "$(on node1 cat /run/report/nodes/node2/logs/quorate-schedd.log)" "*a tool printed \*\*\*\** and \*\*\*\**" "known secrets are masked in logs"
same "$(on node1 grep -rlE "hush|$token|PRIVATE KEY|[$]5[$]" /run/report)" "" "no file has a secret"
same "$(on node1 sh -c 'stat -c %a /run/report/*.tar.gz')" 600 "only root can read it"
is "$(on node1 pvecm report /absent/report.tar.gz 2>&1; echo "exit $?")" "cannot write*exit 1" "a bad path is refused at once"

if [ -z "$is_short" ]; then
    lab power off node2
    within 60 lab_says "*Quorate:*No*" on node1 sh -c 'pvecm status; true'
    is "$(unpack node1)" "*WARN: the report lacks /nodes/node2*Wrote*" "without quorum, it names the node that is missing"
    has etc/pve/corosync.conf nodes/node1/logs/quorate-cfsd.log && on node1 grep -q 'Missing.*node2' /run/report/summary.txt
    ok "and has the rest"
    unit node1 stop quorate-cfsd
    is "$(unpack node1)" "*WARN: the report lacks /etc/pve*Wrote*" "it also works without quorate-cfsd"
    has nodes/node1/{report.txt,logs/quorate-cfsd.log}; ok "with this node's logs"
else
    on node1 sh -c 'rm -r /run/report /etc/pve/notes.txt; pvenode config set --delete description'
fi
