#!/bin/bash
# A node rejoins that was off while corosync.conf and the ticket key changed, although another node's file was edited.
# After a key rotation it needs one command. pvecm-rejoin.sh and missed-join.sh have more cases.
# shellcheck source=tests/lab/rejoin-lib.sh
. "$(dirname "$0")/rejoin-lib.sh"
lab_up 3

key=$(on node1 cat /etc/pve/authkey.pub)
add_entry 9 && within 60 runs_newest node2 &&
    on node2 sh -c 'sed -i "s/config_version: .*/config_version: 800/" /etc/corosync/corosync.conf && corosync-cfgtool -R' > /dev/null &&
    within 60 lab_says "corosync-edited*" findings node1 corosync-edited node=node2
ok "a node runs a local edit of corosync.conf" || exit
is "$(add_entry 8 2>&1)" "*no node can join*node 'node2'*pvecm doctor*" "a join is refused, and names that node"
is "$(on node2 pvecm delnode node9 --force 1 2>&1)" "*no node can be removed*pvecm doctor*" "that node refuses a removal, also by force"
power_off_node3 && on node2 touch -d '-2 minutes' /etc/corosync/corosync.conf && change_conf '' && replace_ticket_key
ok "the file changes while a node is off" || exit
within 90 runs_newest node2; ok "the edit is undone"
isnt "$(on node1 cat /etc/pve/authkey.pub)" "$key" "the ticket key has changed"
lab power on node3
within 120 runs_newest node3 && within 120 on node3 touch /etc/pve/from-node3; ok "the node rejoins, and can write"

key=$(on node1 cksum /etc/corosync/authkey)
power_off_node3 && within 60 on node1 pvecm delnode node9; ok "a node is removed while another is off" || exit
isnt "$(on node1 cksum /etc/corosync/authkey)" "$key" "which replaces Corosync's key"
lab power on node3 && unit node2 stop corosync && within 60 eval '! node_is_quorate node1' && within 120 on node3 test -e /etc/pve/.members
is "$(fetch_keys)" "*has the cluster's keys" "one command brings the node back to a cluster without quorum"
unit node2 start corosync && within 120 lab_is_whole && within 60 on node3 touch /etc/pve/again-from-node3; ok "the cluster is whole"
