#!/bin/bash
# Mistakes in /etc/pve: what the doctor reports, a running VM without its file, and a corosync.conf with which Corosync cannot start.
. "$(dirname "$0")/lib.sh"
lab_up 2 --profile steady
conf=/etc/pve/corosync.conf

n() { on node1 "$@" 2>&1; }
candidate() { # SED-SCRIPT: writes /run/new
    n sh -c "sed 's/config_version: .*/config_version: $(($(n sed -n 's/.*config_version: //p' $conf) + 1))/; $1' $conf > /run/new"
}
power_cut() { lab power off node1; lab power off node2; lab power on node1; lab power on node2; }
writes() { n timeout 12 sh -c 'test -e /etc/pve/.members && date > /etc/pve/probe'; }
falls_back() { on "$1" grep -q '^# Fallback' /etc/corosync/corosync.conf; }

guest_create_idle node2 100 > /dev/null; on node2 qm start 100 > /dev/null
on node2 pvesh set /cluster/options --migration network=10.77.1.1/24
on node2 qm migrate 100 node1 --online > /dev/null; ok "a migration network may have host bits"
same "$(findings node1 'config-file|config-reference')" "" "the verdict accepts what the commands have written"

n sh -c 'printf "dir: spare\n\tpath /srv\n\tshared maybe\n\tnodes node9\n\n%s\n" "$(cat /etc/pve/storage.cfg)" > /run/new; cp /run/new /etc/pve/storage.cfg'
soon 10 "storage.cfg 3 [1-9]* *shared*" "an invalid line, with its revision" findings node1 config-file file line revision reason
is "$(findings node1 config-reference file=storage.cfg line=4 reason)" "*node 'node9' does not exist" "a dangling reference"
n pveum user add ada@pve; n pveum acl modify / --users ada@pve --roles PVEAuditor
token=$(n pveum user token add ada@pve ci --privsep 0 --output-format json | jq -r .value)
seen=$(n curl -sk -H "Authorization: PVEAPIToken=ada@pve!ci=$token" https://127.0.0.1:8006/api2/json/cluster/doctor)
holds 'any(.data.findings[]; .file == "storage.cfg" and .line == 4)' <<< "$seen" && [[ $seen != *node9* ]]
ok "an auditor sees the place, but not the content"
n sh -c "$(findings node1 config-file command)" > /dev/null
same "$(findings node1 'config-file|config-reference')" "" "the command undoes it"

guest_create_idle node2 101 > /dev/null
n rm /etc/pve/qemu-server/100.conf; caught_up node2
soon 10 "fault 100 pvecm revert *" "a running VM without its file is a fault" findings node1 vm-config-lost severity vmid command
same "$(on node2 pvesh get /cluster/nextid)" 102 "its ID is not suggested"
is "$(on node2 qm create 100 2>&1)" "*VM 100 is running on node 'node1'*" "nor given to a new VM"
is "$(on node2 qm clone 101 100 2>&1)" "*VM 100 is running on node 'node1'*" "nor to a clone"
n sh -c "$(findings node1 vm-config-lost command)" > /dev/null
is "$(n qm list)" "*100*guest100*running*" "the command restores it"

before=$(n cat $conf)
candidate 's/^totem {/&\n  crypto_cipher: aes-256/'
is "$(n pvecm config check /run/new)" "*corosync -t*cipher*" "Corosync judges a candidate"
is "$(n cp /run/new $conf)" "*Invalid argument*" "it cannot be written"
is "$(n sh -c "cp /run/new $conf.new; mv $conf.new $conf")" "*cannot move*" "nor renamed into place"
same "$(n cat $conf)" "$before" "the file is unchanged"

# The control socket does not run Corosync's test, as no write of an older release does.
within 30 on node2 test -e /var/lib/quorate/corosync.conf.started
n python3 -c '
import json, socket
s = socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET)
s.connect("/run/quorate/cfs.sock")
for request in ({"op": "hello", "program": "test", "version": 1},
                {"op": "update", "do": [{"write": "corosync.conf", "text": open("/run/new").read()}]}):
    s.send(json.dumps({"id": 1, **request}).encode())
    assert "ok" in json.loads(s.recv(65536))'
within 20 falls_back node1 && within 20 falls_back node2; ok "the nodes keep a working file if a bad one gets in"
is "$(findings node1 'config-file|corosync-fallback' kind file reason)" "*config-file corosync.conf *cipher*corosync-fallback*" "the verdict reports that"
is "$(findings node1 config-file "line=$(n sed -n /aes-256/= $conf)" revision remedy)" "[1-9]* Correct $conf." "with its line and revision"
on node2 cp $conf /etc/corosync/corosync.conf
power_cut
within 90 writes; ok "the cluster forms after a power cut, although a host had the bad file"

candidate '/aes-256/d; s/^quorum {/&\n  auto_tie_breaker: 1\n  device {\n    model: net\n    votes: 1\n  }/'
n cp /run/new $conf; ok "a mistake that Corosync finds only when it starts"
within 20 on node2 cmp $conf /etc/corosync/corosync.conf && within 20 n cmp $conf /etc/corosync/corosync.conf
power_cut
within 120 writes && falls_back node1; ok "the cluster forms with the file that it last started with"
is "$(findings node1 config-file "line=$(n sed -n /auto_tie_breaker/= $conf)" revision)" "[1-9]*" "the verdict points at the change"

candidate '/auto_tie_breaker/d; /device {/,/}/d'
n cp /run/new $conf && caught_up node2 && within 20 on node2 cmp $conf /etc/corosync/corosync.conf; ok "a corrected file ends the fallback"
