#!/bin/bash
# A Corosync link that drops large packets, and a bridge that loses its uplink. link-faults.sh and uplink.sh have the other cases.
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/lab/link-lib.sh
. "$(dirname "$0")/link-lib.sh"
lab_up 3

guest_create_idle node1 100 > /dev/null && on node1 ha-manager add vm:100 --network-loss migrate && within 120 ha_has_started node1 100
ok "an HA VM runs" || exit

lab mtu node3 1300 1
soon 120 "*node3: link 1 has an MTU of 1300 bytes*" "a link that drops large packets is reported" link_remarks node1
on node3 timeout 60 sh -c 'seq 5000 > /etc/pve/large && rm /etc/pve/large'; ok "the cluster works over the other link"
lab heal
soon 120 "" "the report ends with the fault" link_remarks node1

lab uplink down node1
soon 120 "node1 vmbr0" "the verdict reports a lost uplink" findings node2 uplink node subject
within 120 guest_runs_on 100 node2 node3; ok "the VM leaves that node"
same "$(lab history --json 100 | jq -r '.[-1].how')" incoming "by live migration"
lab uplink up node1
soon 120 "" "that report ends too" findings node2 uplink
same "$(lab history --overlaps)" "" "the VM never ran twice"
