#!/bin/bash
# SDN: an apply is checked first, reaches every node and is never left half done; packets cross a vxlan vnet; a NIC gets
# its address with its configuration; VMs are placed only where their vnets are. sdn-*.sh have the longer cases.
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/lab/sdn-lib.sh
. "$(dirname "$0")/sdn-lib.sh"
lab_up 3 --profile steady

# --- pending and running
sdn create /zones --zone east --type vxlan --peers "10.77.0.1, 10.77.0.2,10.77.0.3" &&
    sdn create /vnets --vnet web --zone east --tag 100 && sdn create /vnets --vnet db --zone east --tag 200 &&
    sdn create /zones --zone lab --type simple --ipam pve --dhcp dnsmasq --nodes node1,node2 &&
    sdn create /vnets --vnet inner --zone lab &&
    sdn create /vnets/inner/subnets --subnet 10.20.0.0/24 --type subnet --gateway 10.20.0.1 --snat 1 \
        --dhcp-range start-address=10.20.0.50,end-address=10.20.0.51
ok "zones, vnets and a subnet are created"
same "$(sdn_get /cluster/sdn/zones/east '[.state, .pending.peers]' --pending 1)" '["new","10.77.0.1, 10.77.0.2,10.77.0.3"]' "they are pending"
is "$(sdn create /vnets --vnet dup --zone east --tag 100)" "*VNI 100 is already used*" "a VNI is unique"
on node3 ip link set vmbr0 mtu 1480
sdn_applies "*node1: OK*" "the apply reports the nodes" || exit
for node in 1 2 3; do
    same "$(on "node$node" cat /sys/class/net/web/mtu)" 1430 "node$node has the vnet, with the MTU that every node can carry"
    soon 30 available "and reports it" vnet_status "node$node" east web
done
! has_link node3 inner;                         ok "a zone exists only on its nodes"
soon 30 "available available" "the cluster's resources list the zones" \
    sdn_get /cluster/resources '[.[] | select(.sdn == "lab") | .status] | join(" ")' --type sdn

# --- packets
probe_add node1 11 web 10.1.0.11/24 && probe_add node2 12 web 10.1.0.12/24 && probe_add node2 13 db 10.1.0.13/24
within 30 probe_reaches node1 11 -M "do" -s 1402 10.1.0.12; ok "a full-size packet crosses the vxlan vnet"
! probe_reaches node1 11 10.1.0.13;             ok "another vnet is out of reach"
on node2 ip link del vxlan_web
within 30 probe_reaches node1 11 10.1.0.12;     ok "a device that was removed is repaired"

# --- the firewall
firewall() { on node1 pvesh "$1" "/cluster/firewall/$2" "${@:3}" 2>&1; }
firewall set options --enable 1 --policy_out DROP --confirm 1
is "$(firewall create rules --type in --action DROP --proto udp --enable 1)" "*would cut off VXLAN of zone 'east'*port 4789*" \
    "a rule that blocks the tunnels is refused"
sdn set /vnets/inner/firewall/options --enable 1 --policy_forward DROP; ok "a vnet may drop everything by its policy"
is "$(sdn create /vnets/inner/firewall/rules --type forward --action DROP --enable 1)" "*would cut off DHCP of vnet 'inner'*" \
    "but not its DHCP by a rule"

sdn create /vnets --vnet dmz --zone lab && sdn set /vnets/dmz/firewall/options --enable 1 --policy_forward DROP && sdn_apply > /dev/null &&
    sdn delete /vnets/dmz && sdn_apply > /dev/null && on node1 test ! -e /etc/pve/sdn/firewall/dmz.fw
ok "the apply of a vnet's deletion removes its rules"
on node1 pvecm revert "$(sdn_get /cluster/revisions '[.[] | select(.files | index("sdn/vnets.cfg")).revision] | max')" > /dev/null
same "$(sdn_get /cluster/sdn/vnets/dmz/firewall/options .policy_forward)" DROP "a revert of the deletion restores them"
sdn create /rollback

# --- an objection, and a failure in spite of the check
version=$(sdn_version)
on node2 ip link add taken type bridge
sdn create /vnets --vnet taken --zone east --tag 300
is "$(sdn_apply)" "*node 'node2': vnet 'taken': the device name 'taken' is taken*nothing was changed*" "a node's objection fails the apply"
[ "$(sdn_version)" = "$version" ] && ! has_link node1 taken; ok "and changes nothing"
sdn create /rollback
same "$(sdn_get /cluster/sdn/vnets '[.[].vnet]')" '["db","inner","web"]' "a rollback discards the change"

# Corosync has this UDP port.
sdn create /zones --zone west --type vxlan --peers 10.77.0.1,10.77.0.2 --vxlan-port 5405 --nodes node2 &&
    sdn create /vnets --vnet busy --zone west --tag 400 && sdn create /vnets --vnet fine --zone east --tag 500
is "$(sdn_apply)" "*node 'node2': vnet 'busy': cannot bring up vxlan_busy on UDP port 5405*was restored*" "a node that fails ends the task"
[ "$(sdn_version)" = $((version + 2)) ] && ! has_link node1 fine && ! has_link node2 busy; ok "the previous version runs again"
same "$(sdn_get /cluster/sdn/vnets/fine .state --pending 1)" new "the change is still pending"
sdn create /rollback

# --- addresses
nic() { on node1 qm create "$1" --memory 32 --startup down=1 "${guest_idle[@]}" --net0 "virtio=02:00:00:00:09:$2,bridge=inner" 2>&1; }
nic 100 21 && nic 101 22
is "$(nic 102 23)" "*vnet 'inner' has no free IPv4 address*" "a NIC without a free address is refused"
probe_add node2 22 inner
lease() { probe node2 "$1" busybox udhcpc -i eth0 -n -q -t 5 -T 1 -s /bin/true 2>&1; }
soon 30 "*lease of 10.20.0.51 obtained*" "another node's dnsmasq serves the address" lease 22
firewall create rules --type in --action ACCEPT --source +sdn/guest-ipam-101 --enable 1
is "$(on node1 qm destroy 101 2>&1)" "*disabled the firewall rule firewall/cluster.fw:*" "destroying a VM disables the rules with its IP set"
same "$(sdn_get /cluster/firewall/rules/0 '[.enable, .comment]')" '[0,"VM 101 was destroyed"]' "so they cannot admit the next VM with its ID"
firewall set options --enable 0
nic 102 23
probe_add node2 23 inner
soon 30 "*lease of 10.20.0.51 obtained*" "a destroyed VM's address goes to the next" lease 23
probe node2 23 sh -ec 'ip address add 10.20.0.51/24 dev eth0; ip route add default via 10.20.0.1'
within 30 probe_reaches node2 23 10.77.0.3;     ok "SNAT reaches a host without a route back"

# --- the gateway forwards only for its zone
on node2 sh -ec 'for n in 1 2; do ip link add "own$n" up type bridge; ip address add "10.3$n.0.1/24" dev "own$n"; done
    ip address add 10.33.0.1/24 dev own1; ip link set own1 type bridge nf_call_iptables 1'
probe_add node2 31 own1 10.31.0.2/24 10.31.0.1 && probe_add node2 32 own2 10.32.0.2/24 10.32.0.1 &&
    probe_add node2 33 own1 10.33.0.2/24 10.33.0.1 && probe_add node2 34 own1 10.31.0.4/24
within 30 probe_reaches node2 23 10.32.0.2;     ok "the zone reaches the node's other networks"
! probe_reaches node2 31 10.32.0.2;             ok "but the node does not route between those"
! probe_reaches node2 31 10.33.0.2;             ok "nor between two subnets of one bridge"
within 10 probe_reaches node2 31 10.31.0.4;     ok "bridged packets pass"
on node2 sysctl -qw net.ipv4.conf.own1.forwarding=1 net.ipv4.conf.own2.forwarding=1
within 10 probe_reaches node2 31 10.32.0.2;     ok "the administrator can turn forwarding on for devices"
on node2 sysctl -qw net.ipv4.ip_forward=0
within 10 probe_reaches node2 23 10.77.0.3 && ! probe_reaches node2 31 10.32.0.2; ok "turning it off ends that, and the zone keeps working"
on node2 sysctl -qw net.ipv4.ip_forward=1
within 10 probe_reaches node2 31 10.32.0.2 && probe_reaches node2 23 10.77.0.3; ok "it can be turned on for the whole node"
on node2 sh -ec 'sysctl -qw net.ipv4.ip_forward=0; ip link del own1; ip link del own2'

# --- placement
on node1 qm start 100;                          ok "a VM starts on a vnet"
is "$(on node1 qm migrate 100 node3 --online 2>&1)" "*vnet 'inner' is not available on node 'node3': zone 'lab' is limited to*" \
    "it cannot migrate out of its zone"
sdn set /zones/lab --nodes node2
is "$(sdn_apply)" "*node 'node1': vnet 'inner' would be removed, but is used by VM 100*" "its vnet cannot be taken away"
sdn create /rollback
on node1 qm stop 100
on node1 qm destroy 100 > /dev/null && on node1 qm destroy 102 > /dev/null && sdn set /zones/lab --nodes node2 && sdn_apply > /dev/null
soon 10 0 "forwarding ends with the node's last gateway" on node1 cat /proc/sys/net/ipv4/ip_forward
probes_remove node1 node2

# --- quorum and a node that was off
online_nodes() { sdn_get /cluster/status '.[] | select(.online == 1) | .name' | sort | tr '\n' ' '; }
lab power off node3
within 60 lab_says "node1 node2 " online_nodes && caught_up node1
sdn create /vnets --vnet late --zone east --tag 600
soon 60 "*node 'node3' is offline*node2: OK*" "an offline node is a warning" sdn_apply
lab power off node2
soon 60 "*quorum*" "without quorum an apply is refused" sdn_apply
lab power on node3
within 90 has_link node3 late;                  ok "a node that was off catches up"
