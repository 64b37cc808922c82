#!/bin/bash
# A cluster is formed and joined by token and by password; what is wrong is refused and changes
# nothing; several join at once; a node leaves for good and comes again by the same name.
. "$(dirname "$0")/lib.sh"
lab_up 6 --no-cluster

links() { echo "--link0 10.77.0.${1#node} --link1 10.77.1.${1#node}"; }
fingerprint() { on node1 sh -c "openssl x509 -noout -fingerprint -sha256 -in /etc/pve/nodes/node1/pve-ssl.pem | cut -d= -f2"; }
add_by_token() { # NODE [TOKEN]
    # shellcheck disable=SC2046
    on "$1" pvecm add 10.77.0.1 --token "${2:-$(on node1 pvecm token)}" $(links "$1") 2>&1
}
add_by_password() { # NODE PASSWORD FINGERPRINT
    # shellcheck disable=SC2046
    echo "$2" | lab exec "$1" -- pvecm add 10.77.0.1 --fingerprint "$3" $(links "$1") 2>&1
}
conf() { on "$1" sed '/config_version/d' /etc/pve/corosync.conf 2>&1; }
untouched() { on "$1" sh -c 'ls -A /etc/corosync; ls /etc/pve/corosync.conf /var/lib/quorate/join.json 2> /dev/null; ls /etc/pve/nodes'; }
secrets() { on node1 cksum /etc/corosync/authkey /etc/pve/priv/pve-root-ca.key | sort; }
votes() { on "$1" pvecm status | sed -n 's/^Total votes: *//p'; }

# --- create ------------------------------------------------------------------------------------
is "$(on node1 pvecm status 2>&1)" "*is this node part of a cluster?" "a node alone says so"
is "$(on node1 pvecm create 'bad name' 2>&1)" "*clustername*" "a bad cluster name is refused"
is "$(on node1 pvecm create lab --link0 10.77.0.9 2>&1)" "*cannot use IP '10.77.0.9', not found on local node!*" "a link that is not ours is refused"
is "$(untouched node1)" node1 "nothing was changed"
on node1 touch /etc/pve/before
on node1 pvecm create lab --nodeid 5 --link0 10.77.0.1 --link1 10.77.1.1 > /dev/null 2>&1
ok "a cluster is formed, by the node id that was asked for"
is "$(on node1 ls /etc/pve/before)" /etc/pve/before "the tree is kept"
is "$(on node1 pvecm create lab 2>&1)" "cluster config '/etc/pve/corosync.conf' already exists" "not twice"
is "$(on node1 pvecm status)" "*Cluster version:  6*Quorate:          Yes*" "it is quorate, and has this release's version"
# shellcheck disable=SC2016
is "$(on node1 bash -c 'diff <(corosync-quorumtool -siH | grep -v ^Date) <(pvecm status | sed 1,8d | grep -v ^Date)')" "" "the status is what corosync-quorumtool prints, byte for byte"

# --- refusals ----------------------------------------------------------------------------------
before=$(conf node1) print=$(fingerprint) password=$(lab password)
is "$(add_by_password node2 "not $password" "$print")" "*authentication failure*" "a wrong password is refused"
is "$(add_by_password node2 "$password" "00${print:2}")" "*has an unexpected certificate*" "so is a wrong fingerprint"
is "$(add_by_token node2 "10.77.0.1#$print#$(printf %064d 1)")" "*unknown, used or expired*" "and a token that nobody made"
is "$(on node2 pvecm add 10.77.0.1 --token "$(on node1 pvecm token)" --link0 10.77.0.2 2>&1)" \
    "*An error occurred on the cluster node: *link 1 exists in cluster config but wasn't specified for new node*Cluster join aborted!" "and a missing link"
is "$(on node2 pvecm add 10.77.0.77 --token "$(on node1 pvecm token)" --link0 10.77.0.2 2>&1)" "*cannot reach '10.77.0.77'*" "a host that is not there is named"
is "$(untouched node2)" node2 "the new node is as it was"
is "$(conf node1)" "$before" "and so is the cluster"
on node2 touch /etc/corosync/authkey
is "$(add_by_token node2)" "*authentication key '/etc/corosync/authkey' already exists*Check if node may join a cluster failed!" "leftovers are named"
on node2 rm /etc/corosync/authkey

# --- joining -----------------------------------------------------------------------------------
token=$(on node1 pvecm token)
# shellcheck disable=SC2046
said=$(on node2 pvecm add 10.77.0.1 --token "$token" $(links node2) 2> /dev/null)
same "$(grep -vE "^(backup old database|generated new)" <<< "$said")" "Establishing API connection with host '10.77.0.1'
Request addition of this node
Join request OK, finishing setup locally
stopping pve-cluster service
waiting for quorum...OK
successfully added node 'node2' to cluster." "a node joins by token, and says each step as known"
link_findings() { on "$1" pvecm doctor --output-format json | jq -r '.findings[] | select(.check | test("^link(-down)?$")) | .text'; }
same "$(link_findings node1 && link_findings node2)" "" "the doctor finds no fault in its links"
is "$said" "*backup old database to '/var/lib/pve-cluster/backup/config-*" "its old database is kept"
is "$(add_by_token node3 "$token")" "*unknown, used or expired*" "the token is good for one"
on node2 test -e /etc/pve/before
ok "the new node has the cluster's tree"
on node2 sh -c 'mkdir /etc/pve/priv/lock/mine && rmdir /etc/pve/priv/lock/mine && test -d /etc/pve/ha'
ok "with the folders in which scripts lock and write"
has_votes() { [ "$(votes node1)" = "$1" ]; }
within 60 has_votes 2
ok "and its vote"
is "$(add_by_password node3 "$password" "$print")" "*successfully added node 'node3' to cluster." "another one joins by password"
same "$(votes node3)" 3 "its vote counts when it says so"
is "$(on node3 sh -c 'openssl verify -CAfile /etc/pve/pve-root-ca.pem /etc/pve/nodes/node3/pve-ssl.pem')" "*: OK" "its certificate is of the cluster's CA"
for node in node1 node2 node3; do
    within 60 on $node sh -c 'cmp /etc/pve/corosync.conf /etc/corosync/corosync.conf'
    ok "$node runs with the cluster's corosync.conf"
done
is "$(on node1 pvecm nodes | awk '{print $3}' | tr '\n' ' ')" "*node1 node2 node3*" "the members are listed"
version=$(on node1 pvesh get /version --output-format json | jq -r '"\(.quorate) (\(.commit[:8]))"')
versions_listed() { [ "$(on "$1" pvecm nodes | grep -cF " $version")" = 3 ]; }
within 20 versions_listed node1; ok "each with its version and commit"
within 20 versions_listed node3; ok "also on the node that has joined last"
version=$(($(on node3 sed -n 's/^ *config_version: //p' /etc/pve/corosync.conf) + 1))
on node3 sh -c "cd /etc/pve && sed 's/config_version: .*/config_version: $version/' corosync.conf > corosync.conf.new &&
    mv corosync.conf.new corosync.conf && kill -9 $(daemon_pid node3 quorate-cfsd)"
has_read() { [ "$(on node1 corosync-cmapctl -g totem.config_version)" = "totem.config_version (u64) = $version" ]; }
within 30 has_read; ok "Corosync reloads a change also if who made it dies before asking for that"

# --- for good, and again ------------------------------------------------------------------------
is "$(on node1 pvecm delnode node1 2>&1)" "Cannot delete myself from cluster!" "nobody deletes itself"
is "$(on node1 pvecm delnode node9 2>&1)" "Node/IP: node9 is not a known host of the cluster." "nor whom nobody knows"
is "$(on node1 pvecm delnode node3 2>&1)" "*still a member of the running cluster*" "nor who is there"
is "$(on node1 pvecm expected 1 2>&1)" "Unable to set expected votes*" "votes that are present stay expected"
lab_set_tolerance node1
with_master node3 on node1 ha-manager crm-command node-maintenance enable node3 2> /dev/null
within 60 on node1 grep -q node_request /etc/pve/ha/manager_status
within 60 ha_says node1 'lrm node3 (\(maintenance\|idle\)'
lab power off node3
within 60 has_votes 2
soon 60 "*lrm node3 (old timestamp - dead?*" "who is off is not shown as idle" on node1 ha-manager status
caught_up node1
on node1 sh -c 'printf "local: 100-0\n\ttarget node3\n" > /etc/pve/replication.cfg'
is "$(on node1 pvecm delnode node3 2>&1)" "*replication job 100-0 goes to node 'node3'*" "nor is one deleted that a job still needs"
on node1 sh -c 'printf "local: 101-0\n\ttarget node3\n" >> /etc/pve/replication.cfg
    printf "node-affinity: home\n\tresources vm:100\n\tnodes node1,node3:2\n" > /etc/pve/ha/rules.cfg'
is "$(on node1 pvecm delnode node3 2>&1)" "*job 100-0 *job 101-0 *HA rule home names node 'node3'*" "every job and rule is named"
on node1 rm /etc/pve/replication.cfg /etc/pve/ha/rules.cfg
key=$(on node1 cat /etc/pve/authkey.pub) keys=$(secrets)
within 60 on node1 pvecm delnode node3
ok "a node that is off is deleted"
isnt "$(on node1 cat /etc/pve/authkey.pub /etc/pve/authkey.pub.old)" "*$key*" "what it signs opens nothing any more"
same "$(comm -12 <(echo "$keys") <(secrets))" "" "Corosync's key and the CA are replaced too"
is "$(conf node1)" "*node2*" "the others stay"
isnt "$(conf node1)" "*node3*" "its entry is gone"
is "$(on node1 ls /etc/pve/nodes | tr '\n' ' ')" "node1 node2 " "its folder is set aside"
has_no_request() { on node1 jq -e '.node_request.node3.maintenance | not' /etc/pve/ha/manager_status; }
within 60 has_no_request; ok "its maintenance ends, although it was the master and HA has no resources"
lab power on node3
within 60 node_has_booted node3
during 8 has_votes 2
ok "with its old files it does not become a member again"
isnt "$(on node3 touch /etc/pve/x 2>&1)" "" "and changes nothing"
is "$(on node3 pvecm leave 2>&1)" "*If they have deleted this node, clear it by hand*" "it is told how it gets free"
lab power off node3 # else its files would be written again
rm -rf "${QUORATE_LAB_DIR:-/var/lib/quorate-lab}/$LAB_NAME"/nodes/node3/disk/{etc-corosync,var-lib-pve-cluster}/*
lab power on node3
alone() { on node3 sh -c '! test -e /etc/pve/corosync.conf && test -e /etc/pve/nodes/node3/pve-ssl.pem'; }
within 60 node_has_booted node3 && within 60 alone
ok "installed anew, it is alone"

# --- all at once -----------------------------------------------------------------------------------
# Each changes the cluster's file while the others do, and takes quorum away for a moment.
declare -A joining
for node in node3 node4 node5 node6; do
    add_by_token $node "$(on node1 pvecm token)" > "/tmp/lab-$LAB_NAME.$node" & joining[$node]=$!
done
for node in node3 node4 node5 node6; do
    wait "${joining[$node]}"; ok "$node joins while others do" || sed 's/^/# /' "/tmp/lab-$LAB_NAME.$node"
    rm -f "/tmp/lab-$LAB_NAME.$node"
done
within 60 has_votes 6
ok "six votes"
caught_up node1 node4
isnt "$(on node1 ha-manager status)" "*node3 (maintenance*" "who joins by the name of one that was in maintenance is not"
keys=$(secrets)
is "$(on node4 pvecm leave 2>&1)" "*left the cluster*" "a node leaves by itself"
within 60 has_votes 5
ok "its vote has gone with it"
has_no_entry() { [[ $(conf node1) != *node4* ]]; }
within 60 has_no_entry; ok "and its entry"
has_new_secrets() { [ -z "$(comm -12 <(echo "$keys") <(secrets))" ]; }
within 120 has_new_secrets; ok "and the keys that it knows"
