#!/bin/bash
# A node that was off while corosync.conf changed has systemd restart its Corosync, and rejoins.
# shellcheck source=tests/host/lib.sh
. "$(dirname "$0")/lib.sh"
bed_up 3 --storage ''

lab shutdown node3 &&
    within 600 on node1 touch /etc/pve/without-node3 &&
    on node1 sh -c 'sed "s/config_version: .*/config_version: 50/" /etc/pve/corosync.conf > /run/conf && cp /run/conf /etc/pve/corosync.conf'
ok "corosync.conf changes while a node is off" || exit
rejoin node3 && within 300 on node3 touch /etc/pve/from-node3; ok "the node rejoins, and can write"
same "$(on node3 cat /etc/corosync/corosync.conf)" "$(on node1 cat /etc/pve/corosync.conf)" "it has the new corosync.conf"
is "$(on node3 journalctl -b -o cat)" "*restarting Corosync with the new file*" "its journal says so"
same "$(on node3 systemctl --failed --no-legend)" "" "no unit has failed"
