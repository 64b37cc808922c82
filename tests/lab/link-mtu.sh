#!/bin/bash
# A node that is reached only with small packets still gives its vote to a failover: Corosync is limited to their size.
# shellcheck disable=SC2317 # functions for `within`
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/lab/link-lib.sh
. "$(dirname "$0")/link-lib.sh"
lab_up 3 --profile steady

limit() { on "$1" corosync-cmapctl -g totem.knet_mtu | sed 's/.* //'; }
is_limited() { [ "$(limit "$1")" = "$3" ] && [ "$(link_stat "$1" "$2" 0 mtu)" -lt "$3" ]; } # NODE PEER-ID MTU
is_unlimited() { [ "$(limit "$1")" = 0 ] && [ "$(link_stat "$1" "$2" 0 mtu)" -gt 1300 ]; }  # NODE PEER-ID
is_out() { on node2 cat /etc/pve/.members | holds ".nodelist.$1.online == 0"; }
write_large_file() { on "$1" timeout 20 sh -c 'seq 5000 > /etc/pve/large'; }
home() { within 90 ha_has_started node1 100 && within 60 guest_runs_on 100 node1; }

guest_create_idle node1 100
on node1 ha-manager add vm:100 && on node1 ha-manager rules add node-affinity home --resources vm:100 --nodes node1 > /dev/null && home
ok "an HA VM runs on node1"

# A node that has left because of its MTU returns when its vote is needed.
lab mtu node3 1300
write_large_file node2
within 60 is_out node3 && within 60 lab_says 1300 limit node2 && within 60 lab_says 1300 limit node3
ok "node3 stalls the ring and leaves"
lab power off node1 > /dev/null
within 120 guest_runs_on 100 node2 node3
ok "the VM of a node that fails then is recovered ($took_ms ms)"
lab power on node1 > /dev/null && within 120 lab_is_whole && home && within 60 is_limited node1 3 1300
ok "all nodes are members with the limit"

soon 60 "*node3: link 0 has an MTU of 1300 bytes instead of 1500*" "the fault is still reported" link_remarks node2
soon 60 "*survive the loss of any one node*" "admission counts on node3" on node2 ha-manager status
before=$(membership_changes node2)
write_large_file node2 && write_large_file node3 && [ "$(membership_changes node2)" = "$before" ]
ok "large updates pass"
lab power off node1 > /dev/null
within 45 guest_runs_on 100 node2 node3
ok "and the promised failover happens ($took_ms ms)"

lab mtu node3 1100
within 60 is_limited node2 3 1100 && within 60 is_limited node3 2 1100 && within 60 write_large_file node2
ok "the limit follows an MTU that falls further"
on node2 corosync-cfgtool -R > /dev/null && sleep 3 && within 30 is_limited node2 3 1100
ok "and returns after a reload of corosync.conf"

lab heal > /dev/null
within 120 is_unlimited node2 3 && within 120 is_unlimited node3 2
ok "the limit ends with the fault"
same "$(lab history --overlaps)" "" "the VM never ran twice"
