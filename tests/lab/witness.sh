#!/bin/bash
# Two nodes, with and without a witness on a third host: who goes on when one is lost, when the
# cable between them is cut, when the witness is away. node3 is no member: it is the third host.
. "$(dirname "$0")/lib.sh"
lab_up 3 --no-cluster

STATE=/var/lib/quorate/witness
witness_start() { on node3 sh -c "setsid quorate-witnessd --state $STATE > /tmp/witness-$LAB_NAME.log 2>&1 < /dev/null &"; }
witness_answers() { on "${1:-node1}" pvecm status | grep -q 'witness .*, reachable'; }
witness_token() { on node3 quorate-witnessd --state "$STATE" setup "${1:-10.77.0.3}" ${2:-}; }
writes() { on "$1" sh -c '[ -e /etc/pve/.version ] && echo x > /etc/pve/probe-$(hostname)'; } # not below it, while a node boots
reads() { on "$1" ls /etc/pve/corosync.conf; }
refuses() { ! writes "$1" && reads "$1"; }
both_write() { writes node1 && writes node2; }
writers() { local n=0; writes node1 && n=$((n + 1)); writes node2 && n=$((n + 1)); echo $n; }
one_writes() { [ "$(writers 2> /dev/null)" = 1 ]; }

on node1 pvecm create pair --link0 10.77.0.1 --link1 10.77.1.1 > /dev/null 2>&1 &&
    on node2 pvecm add 10.77.0.1 --token "$(on node1 pvecm token)" --link0 10.77.0.2 --link1 10.77.1.2 > /dev/null 2>&1
ok "a cluster of two"
within 20 both_write; ok "both take writes"

# --- without a witness -------------------------------------------------------------------------
lab power off node2
within 20 refuses node1;  ok "without a witness the one that is left takes no writes"
during 5 refuses node1;   ok "and keeps to it, and can be read"
lab power on node2
within 60 both_write;     ok "both are there again"

# --- setting it up -----------------------------------------------------------------------------
is "$(on node1 pvecm qdevice setup nonsense 2>&1)" "*expected ADDRESS#FINGERPRINT#SECRET*" "a token must be one"
is "$(on node1 pvecm qdevice remove 2>&1)" "*No QDevice configured!*" "there is none to remove"
token=$(witness_token)
is "$(on node1 pvecm qdevice setup "$token" 2>&1)" "*cannot reach the witness '10.77.0.3'*" "a witness that does not run is named"
witness_start
is "$(on node1 pvecm qdevice setup "${token%#*}#$(printf %064d 1)" 2>&1)" "*no such token*" "a wrong secret is refused"
is "$(on node1 pvecm qdevice setup "10.77.0.3#$(printf '00:%.0s' {1..31})00#${token##*#}" 2>&1)" "*has an unexpected certificate*" "a wrong fingerprint too"
is "$(on node1 pvecm qdevice setup "10.77.0.2#${token#*#}" 2>&1)" "*is node 'node2' of this cluster*" "a member is no third host"
is "$(on node1 pvecm qdevice setup "$token" 2>&1)" "*the witness decides even splits from now on*" "the witness is set up"
is "$(on node1 pvecm qdevice setup "$token" 2>&1)" "*QDevice already configured!*" "not twice"
is "$(on node1 cat /var/log/quorate/audit.log)" "*qdevice*token=\**" "the history has the setup"
same "$(on node1 grep -rlF "${token##*#}" /var/log)" "" "and no log its secret"
within 10 witness_answers node2;                                     ok "the other node reaches it"
is "$(on node2 pvecm status 2>&1)" "*witness 10.77.0.3: in force, reachable*" "and says so"
on node3 curl -ks --cert $STATE/cert.pem --key $STATE/key.pem -H 'PVEDisableProxy: true' -H 'PVEClientIP: 203.0.113.9' \
    -d username=eve@pve -d password=guessed https://10.77.0.1:8006/api2/json/access/ticket > /dev/null
logins=$(on node1 sh -c 'grep -h "user=eve@pve" /var/log/quorate/*')
is "$logins" "*rhost=10.77.0.3 *" "its certificate makes it no member: nobody believes it who asks"
is "$(witness_token 2>&1)" "*already serves a cluster*" "its host does not give it away by mistake"
on node1 rm /etc/pve/pve-root-ca.pem /etc/pve/priv/pve-root-ca.key
on node1 pvecm updatecerts --force > /dev/null && on node2 pvecm updatecerts --force > /dev/null; ok "the cluster gets a new CA"
witness_answers node1 && witness_answers node2; ok "the witness still knows the nodes"

# --- either node may be lost -------------------------------------------------------------------
on node1 pvesm add dir shared --path /mnt/shared --shared 1 --content images
ok "a storage that both have"
guest_create node2 100
on node1 ha-manager add vm:100
within 60 guest_runs_on 100 node2;    ok "a guest under HA runs on node2"
lab power off node2
within 10 writes node1;               ok "with the witness node1 goes on ($took_ms ms)"
within 20 guest_runs_on 100 node1;    ok "and has the guest ($took_ms ms)"
on node1 pvecm status > /tmp/status-$LAB_NAME; ok "pvecm status says that it is quorate"
is "$(cat /tmp/status-$LAB_NAME)" "*it has granted quorum to this half of the votes*" "and by whose word"
rm -f /tmp/status-$LAB_NAME
is "$(lab history --overlaps 100)" "" "the guest never ran twice"
on node1 sh -c 'echo alone > /etc/pve/alone'
is "$(on node1 pvecm qdevice remove 2>&1)" "*nothing was changed: *more than half of the votes*" "while it decides, it is not removed"
lab power off node1
lab power on node1
within 60 writes node1;               ok "the one that is left starts anew, and goes on alone ($took_ms ms)"
within 60 guest_runs_on 100 node1;    ok "with its guest ($took_ms ms)"
lab power on node2
within 60 writes node2;               ok "node2 comes back"
is "$(on node2 cat /etc/pve/alone)" alone "and learns what was written without it"
lab power off node1
within 10 writes node2;               ok "node1 is lost: node2 goes on ($took_ms ms)"
within 30 guest_runs_on 100 node2;    ok "and has the guest ($took_ms ms)"
lab power on node1
within 60 writes node1;               ok "node1 comes back"

# --- who does not know the newest does not go on -----------------------------------------------
lab power off node2
within 10 writes node1;               ok "node1 alone"
on node1 sh -c 'echo newest > /etc/pve/newest'
lab power off node1
lab power on node2
within 40 reads node2
during 8 refuses node2;               ok "node2, which missed it, does not go on alone"
is "$(on node2 pvecm status 2>&1)" "*has granted quorum to other nodes*" "and says why"
lab power on node1
within 60 both_write;                 ok "with node1 it does"
is "$(on node2 cat /etc/pve/newest)" newest "and nothing was lost"

# --- the cable ---------------------------------------------------------------------------------
lab partition --one-way node1 node2 && lab partition --one-way node2 node1
within 15 one_writes;                 ok "cable cut, both reach the witness: one goes on"
during 8 one_writes;                  ok "and only one"
lab heal
within 30 both_write;                 ok "healed"
is "$(lab history --overlaps 100)" "" "the guest never ran twice"

# --- the witness away --------------------------------------------------------------------------
lab power off node3
during 5 both_write;                  ok "without the witness two nodes go on as they did"
within 45 on node1 sh -c 'ha-manager status | grep -q "^admission.*HA VMs would stop"'; ok "but neither may be lost now, says the manager ($took_ms ms)"
lab power off node2
within 20 refuses node1;              ok "both it and node2 away: no writes"
lab power on node3
within 30 on node3 true
witness_start
within 15 writes node1;               ok "the witness comes back: node1 goes on ($took_ms ms)"
lab power on node2
within 60 both_write;                 ok "all are back"
is "$(on node1 pvecm qdevice remove 2>&1)" "*no longer has a witness*" "the witness is removed"
