#!/bin/bash
# Switch ports with a small MTU or packet loss: on the master, on a node with VMs and on a replica's target, with a failover meanwhile.
# shellcheck disable=SC2317 # functions for `within`
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/lab/link-lib.sh
. "$(dirname "$0")/link-lib.sh"
lab_up 5 --profile steady
if [ "${LINK_MODE:-active}" = passive ]; then
    link_mode_write passive && corosync_restart_all
    ok "Corosync uses one link at a time"
fi

has_no_remark() { ! link_remarks node4; }
write_large_file() { on "$1" timeout 20 sh -c 'seq 5000 > /etc/pve/large'; }
repair() { lab heal && within 90 lab_is_whole && within 90 has_no_remark; }

guest_create_idle node4 100
guest_create_idle node1 102
on node1 qm start 102
on node1 qm create 101 --memory 32 --virtio0 local:0.01,format=raw --startup down=1 "${guest_idle[@]}"
on node1 pvesr create-local-job 101-0 node2
with_master node3 on node4 ha-manager add vm:100
on node1 ha-manager add vm:101
within 90 ha_has_started node4 100 && within 90 ha_has_started node1 101 && within 90 job_copied_since node1 101-0 0
ok "node3 is the master, node1 has VMs, and node2 a replica"
healthy=$(lab history 100)
same "$(link_remarks node4)" "" "sound links are not reported"

# --- one link of two

before=$(membership_changes node4)
# After a short outage, knet takes longer than the token timeout to give up a link. It must carry the token until then.
lab link down node1 0 && within 30 link_is node1 2 0 0 && within 30 link_is node5 1 0 0 &&
    lab link up node1 0 && within 30 link_is node1 2 0 1 && within 30 link_is node5 1 0 1
ok "a link goes down and up"
lab mtu node1 1300 0
soon 60 "*node1: link 0 has an MTU of 1300 bytes, but Corosync sends up to 1500; Corosync uses another link" \
    "the MTU is named, at the node that has it" link_remarks node4
write_large_file node1 && write_large_file node4
ok "large updates pass"
within 30 link_is node1 2 0 "$([ "${LINK_MODE:-active}" = passive ] && echo 0 || echo 1)"
ok "the link is blocked only in passive mode"
same "$(membership_changes node4)" "$before" "no node has left"
on node1 qm migrate 102 node5 --online > /dev/null && on node5 qm migrate 102 node1 --online > /dev/null
ok "a VM migrates off that node and back"
repair
ok "the condition ends with the fault"

# A node that receives nothing stops sending too once its ARP entries have expired, after 20 to 50 s.
for node in 1 3 4 5; do
    on node2 ip neighbour replace "10.77.1.$node" dev eth1 nud permanent lladdr "$(on "node$node" ip -br link show eth1 | awk '{ print $3 }')"
done
before=$(membership_changes node4)
lab loss node3 40 0
soon 60 "*node3: link 0 *has packet loss*" "heavy loss is named" link_remarks node4
if [ "${LINK_MODE:-active}" = active ]; then
    during 10 write_large_file node3 && [ "$(membership_changes node4)" = "$before" ]
    ok "updates pass, and no node leaves"
fi
lab loss --in node2 100 1
soon 60 "*node2: link 1 *has packet loss in one direction*" "so is loss in one direction" link_remarks node4
on node2 ip neighbour flush dev eth1 nud permanent
repair
ok "those conditions end too"

# --- both links

is_out() { on node4 cat /etc/pve/.members | holds ".nodelist.$1.online == 0"; }
lab loss node3 40
within 60 is_out node3 && during 10 is_out node3 && write_large_file node4
ok "a master with heavy loss on both links leaves, and the others work"
repair
ok "it returns when its links are repaired"

lab mtu node1 1300
write_large_file node4 # an idle ring may send nothing that is too large
within 60 is_out node1
ok "a node with a small MTU on both links leaves"
within 90 guest_runs_on 101 node2
ok "its HA VM is recovered"
soon 60 "*link 0 to node1 has an MTU of 1300 bytes*" "the other nodes name the cause" link_remarks node4
repair
ok "it returns too"

same "$(lab history 100)" "$healthy" "the VM of a healthy node was never suspended"
same "$(lab history --overlaps)" "" "no VM ran twice"
