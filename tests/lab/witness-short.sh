#!/bin/bash
# Two nodes and a witness on node3: the survivor recovers an HA VM, and the node that missed a write gets no quorum alone.
# witness.sh has the other cases.
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
lab_up 3 --no-cluster

witnessd='quorate-witnessd --state /var/lib/quorate/witness'
writes() { on "$1" sh -c '[ -e /etc/pve/.version ] && hostname > /etc/pve/probe'; }

on node1 pvecm create pair --link0 10.77.0.1 > /dev/null &&
    on node2 pvecm add 10.77.0.1 --token "$(on node1 pvecm token)" --link0 10.77.0.2 > /dev/null &&
    lab_set_tolerance node1 && caught_up node1 node2
ok "a cluster of two" || exit
token=$(on node3 sh -c "$witnessd setup 10.77.0.3")
on node3 sh -c "setsid $witnessd > /var/log/quorate/witness.log 2>&1 &"
within 30 lab_says '*LISTEN*' on node3 ss -Hltn 'sport = 5407'
on node1 pvesh set /cluster/firewall/options --enable 1 --policy_out REJECT --confirm 1 &&
    within 30 lab_says '*policy_out*' on node1 nft list ruleset
refusal=$(on node1 pvecm qdevice setup "$token" 2>&1)
is "$refusal" "*TCP port 5407 of 10.77.0.3*policy_out*Run: *" "the set-up names the firewall's policy that blocks the witness" || exit
on node1 sh -c "${refusal##*Run: }" && within 30 lab_says '*dport 5407*' on node1 nft list ruleset; ok "and a rule that accepts it"
is "$(on node1 pvecm qdevice setup "$token" 2>&1)" "*the witness decides even splits from now on*" "the witness is set up"
soon 30 "*witness 10.77.0.3: in force, reachable*" "the other node reaches it" on node2 pvecm status

on node2 pvesm add dir shared --path /mnt/shared --shared 1 --content images &&
    guest_create_idle node2 100 > /dev/null && on node2 ha-manager add vm:100 &&
    within 60 ha_has_started node2 100 && within 60 guest_runs_on 100 node2
ok "an HA VM runs on node2"
lab power off node2
within 60 guest_runs_on 100 node1; ok "after a power cut, node1 recovers it"
is "$(on node1 pvecm status)" "*it has granted quorum to this half of the votes*" "with quorum from the witness"
writes node1; ok "and accepts a write"

lab power off node1
lab power on node2
soon 60 "*has granted quorum to other nodes*" "the witness refuses node2, which missed that write" on node2 pvecm status
! writes node2 2> /dev/null && guest_is_nowhere 100; ok "so node2 accepts no write and starts no VM"
lab power on node1
soon 60 node1 "node2 gets the write when node1 returns" on node2 cat /etc/pve/probe
same "$(lab history --overlaps)" "" "the VM never ran twice"

# As if node2 had been replaced. Its quorate-apid would stop Corosync.
within 60 writes node2 && lab daemon stop node2 apid &&
    on node1 sh -c 'cat /proc/sys/kernel/random/uuid >> /etc/pve/nodes/node2/priv/hosts' && within 60 eval '! writes node2 2> /dev/null'
ok "a replaced host accepts no write" || exit
lab power off node1
within 60 on node2 sh -c 'corosync-quorumtool -s | grep -qx "Nodes: *1"' &&
    during 5 eval '! writes node2 2> /dev/null'; ok "nor does it get quorum from the witness"
is "$(on node2 pvecm status 2>&1)" "*another host has replaced this one*" "and it says why"
lab power off node2
lab power on node1
within 60 writes node1; ok "the witness still grants quorum to the other node"
