#!/bin/bash
# A node rejoins that was off while corosync.conf and the ticket key changed. pvecm-rejoin.sh and missed-join.sh have more cases.
# shellcheck source=tests/lab/rejoin-lib.sh
. "$(dirname "$0")/rejoin-lib.sh"
lab_up 3

key=$(on node1 cat /etc/pve/authkey.pub)
add_entry 9 && power_off_node3 && within 60 on node1 pvecm delnode node9; ok "a node is removed while another is off" || exit
isnt "$(on node1 cat /etc/pve/authkey.pub)" "$key" "the ticket key has changed"
lab power on node3
within 120 runs_newest node3 && within 120 on node3 touch /etc/pve/from-node3; ok "the node rejoins, and can write"
