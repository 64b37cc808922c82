#!/bin/bash
# A node that is switched off right after its join, and misses the next join, still returns.
# shellcheck source=tests/lab/rejoin-lib.sh
. "$(dirname "$0")/rejoin-lib.sh"
lab_up 4 --no-cluster

on node1 pvecm create grown --link0 10.77.0.1 > /dev/null 2>&1 && join node2 && join node3 &&
    within 60 on node3 test -e /etc/pve/nodes/node3/pve-ssl.pem
ok "three nodes form a cluster" || exit
# The last change of /etc/pve is not visible after a boot without quorum. It must not be the node's key.
power_off_node3 && join node4; ok "node4 joins while node3 is off" || exit
lab power on node3
within 120 runs_newest node3 && within 60 on node3 touch /etc/pve/from-node3; ok "node3 rejoins"
