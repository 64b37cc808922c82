#!/bin/bash
# A join that is killed at any step leaves a cluster of one that can be written to, and is undone on
# both sides by `pvecm add --abort` or by the next `pvecm add`.
. "$(dirname "$0")/lib.sh"
lab_up 2 --no-cluster

add() { on node2 pvecm add 10.77.0.1 --token "$(on node1 pvecm token)" --link0 10.77.0.2 --link1 10.77.1.2 2>&1; }
conf() { on node1 sed '/config_version/d' /etc/pve/corosync.conf; on node1 ls /etc/pve/nodes; }
here() { on node2 sh -c 'cat /etc/pve/mark; ls -A /etc/corosync; ls /var/lib/quorate/join.json /etc/pve/corosync.conf 2> /dev/null; ls /etc/pve/nodes'; }

# Starts a join and kills it the moment its record names the step. Some take a millisecond: the kernel stops it
# whenever a record is put in place, and it goes on only when that has been read.
kill_at() { # STEP [options]
    kill_pvecm_at "$1" add 10.77.0.1 --token "$(on node1 pvecm token)" --link0 10.77.0.2 --link1 10.77.1.2 "${@:2}"
}
kill_pvecm_at() { on node2 python3 "$(realpath "$(dirname "$0")")/kill-pvecm-at.py" "$@" > /dev/null; } # STEP WORDS…

on node2 sh -c 'echo old > /etc/pve/mark'
on node1 pvecm create lab --link0 10.77.0.1 --link1 10.77.1.1 > /dev/null 2>&1
ok "a cluster of one"
before=$(conf) mine=$(here)

for step in request files database; do
    kill_at $step
    ok "killed at step $step"
    on node1 sh -c "echo $step > /etc/pve/written"
    ok "the cluster of one takes changes"
    on node2 pvecm add --abort > /dev/null 2>&1
    ok "the join is aborted"
    within 60 eval '[ "$(here)" = "$mine" ]'
    ok "the new node is as it was" || here
    within 60 eval '[ "$(conf)" = "$before" ]'
    ok "the cluster is as it was" || conf
    is "$(on node2 pvecm add --abort 2>&1)" "there is no interrupted join on this node" "nothing is left to abort"
done

kill_at database
ok "killed once more"
lab power off node2
on node1 sh -c "echo off > /etc/pve/written"
ok "the cluster of one takes changes while the new node is off"
lab power on node2
within 60 node_has_booted node2
on node2 pvecm add --abort > /dev/null 2>&1
ok "after a power cut the join is aborted"
within 60 eval '[ "$(here)" = "$mine" ]'
ok "the new node is as it was" || here
within 60 eval '[ "$(conf)" = "$before" ]'
ok "the cluster is as it was"

kill_at database
lab link down node1
is "$(on node2 pvecm add --abort 2>&1)" "*expires within 10 minutes*" "without contact the new node still gets back"
soon 60 "$mine" "as it was" here
lab link up node1
on node1 pvecm delnode node2 > /dev/null 2>&1
ok "the entry that was left can be taken out by hand"

kill_at files
is "$(add)" "*undoing an interrupted join*join is undone*get a new token*" "a new add cleans up, which makes its token invalid"
is "$(add)" "*successfully added node 'node2' to cluster." "with a new token it joins"
is "$(on node2 cat /etc/pve/written)" off "with the cluster's tree"

kill_vote() { on node1 pvecm status | grep -q 'Total votes: *2'; }
within 60 kill_vote
ok "two votes"

kill_pvecm_at database leave
ok "a leave is killed"
within 30 on node1 touch /etc/pve/written
ok "the other node keeps quorum"
is "$(add)" "*repeat 'pvecm leave'*" "a join waits for its completion"
is "$(on node2 pvecm leave 2>&1)" "*completing an interrupted leave*has left the cluster" "it is completed"
same "$(conf)" "$before" "and leaves no entry"

on node2 pvecm create own --link0 10.77.0.2 > /dev/null 2>&1 && within 60 on node2 touch /etc/pve/own
kill_at database --force 1
ok "the forced join of a node with a cluster of its own is killed"
on node2 pvecm add --abort > /dev/null 2>&1 && within 60 on node2 rm /etc/pve/own
ok "its undo returns that cluster, with quorum"

kill_pvecm_at request leave --force 1 && on node2 qm create 200 --description only-copy
ok "the only member's leave is killed, and it gets a VM"
is "$(on node2 pvecm leave --force 1 2>&1)" "*would lose their configuration*" "the leave is then not completed"
same "$(findings node2 interrupted-membership-change/leave node command)" "node2 pvecm leave" "the verdict reports it"
unit node2 stop quorate-cfsd
is "$(on node2 pvecm leave --force 1 2>&1)" "*cannot check that this node has no VMs*" "a stopped cfsd does not skip the check"
unit node2 start quorate-cfsd
within 60 on node2 mv /etc/pve/qemu-server/200.conf /etc/pve/own
kill_pvecm_at database leave --force 1 && on node2 sh -c 'rm /var/lib/pve-cluster/config.db*'
ok "it is killed again, with its database set aside"
is "$(on node2 pvecm leave --force 1 2>&1)" "*has left the cluster" "it is completed"
same "$(findings node2 interrupted-membership-change)" "" "the verdict no longer reports it"
on node2 grep -rqa only-copy /var/lib/pve-cluster/backup; ok "and that database is kept as a backup"

# --- the node is used between the interruption and the command that ends it
create_own() { on node2 pvecm create own --link0 10.77.0.2 2>&1; }
clear_by_hand() { # FILE… of /etc/corosync
    unit node2 stop quorate-cfsd
    unit node2 stop corosync
    on node2 sh -c 'cd /etc/corosync && rm "$@" /var/lib/pve-cluster/config.db*' sh "$@"
    unit node2 start quorate-cfsd
    within 60 on node2 mkdir -p /etc/pve/nodes/node2/qemu-server
}

kill_at database && clear_by_hand corosync.conf && on node2 qm create 201 --description newer-copy
on node2 pvecm add --abort > /dev/null && on node2 grep -rqa newer-copy /var/lib/pve-cluster/backup
ok "an undo backs up the database that it replaces"
within 60 on node2 touch /etc/pve/own
kill_at database && clear_by_hand corosync.conf authkey && on node2 qm create 202
is "$(on node2 pvecm add --abort --dry-run 1 2>&1)" "*would only delete the record*" "a dry run promises no undo on a cleared node"
is "$(on node2 pvecm add --abort 2>&1; on node2 qm list)" "*its configuration stays*202*" "a node that was cleared by hand keeps its new VM"
on node2 qm destroy 202

add > /dev/null && kill_pvecm_at request leave && on node2 qm create 203
is "$(on node2 pvecm leave 2>&1)" "*still has guests*" "a resumed leave checks for new VMs"
on node2 qm destroy 203
kill_pvecm_at database leave && clear_by_hand corosync.conf authkey && on node2 qm create 204
is "$(create_own)" "*repeat 'pvecm leave'*" "no cluster is created during a leave"
is "$(on node2 pvecm leave 2>&1; on node2 qm list)" "*has left the cluster*204*" "a leave does not clear the node a second time"
on node2 qm destroy 204

kill_at files
is "$(create_own)" "*pvecm add --abort*" "no cluster is created during a join"
# Earlier releases allowed it.
on node2 mv /var/lib/quorate/join.json /run && create_own > /dev/null && on node2 mv /run/join.json /var/lib/quorate
on node2 pvecm add --abort > /dev/null && on node2 test -s /etc/corosync/authkey && on node2 touch /etc/pve/own
ok "an old join's undo leaves a later cluster alone"

kill_pvecm_at request leave --force 1 && on node1 pvecm leave --force 1 > /dev/null &&
    on node1 pvecm add 10.77.0.2 --token "$(on node2 pvecm token)" --link0 10.77.0.1 > /dev/null 2>&1
ok "the only member's leave is killed, and another node joins"
is "$(on node2 pvecm leave 2>&1)" "*has left the cluster" "it leaves as one of two"
within 30 on node1 touch /etc/pve/written; ok "and the other node keeps quorum"

# An expired replacement has the old entry's votes, but is not in a cluster of its own.
on node1 sh -c 'pvecm leave --force 1 && pvecm create lab --votes 2 --link0 10.77.0.1 --link1 10.77.1.1' > /dev/null 2>&1
add > /dev/null && clear_by_hand corosync.conf authkey && on node2 touch /etc/pve/own && within 60 kill_at database --replace 1
ok "a replacement is killed"
# The end of the entry raises config_version, and a Corosync that starts with an older file exits.
on node1 curl -sfk --noproxy '*' https://127.0.0.1:8006/api2/json/cluster/config/join-undo -d node=node2 \
    --data-urlencode "join-secret=$(on node2 cat /var/lib/quorate/join.json | jq -r .secret)" > /dev/null &&
    on node1 cat /etc/pve/corosync.conf | lab exec node2 -- tee /etc/corosync/corosync.conf > /dev/null &&
    on node2 sh -c 'rm /var/lib/pve-cluster/config.db*' && unit node2 start corosync && unit node2 start quorate-cfsd &&
    within 60 on node2 test -e /etc/pve/corosync.conf
ok "its pending entry ends, and it gets the cluster's files"
on node2 pvecm add --abort > /dev/null && within 60 on node2 test -e /etc/pve/own; ok "it is still undone"
