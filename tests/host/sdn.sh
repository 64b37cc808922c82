#!/bin/bash
# SDN with what the lab's kernel lacks: packets through vlan, qinq, VLAN-aware and routed evpn vnets, also after a reboot.
# node1 has a plain bridge and node2 a VLAN-aware one, so each packet passes both forms.
# shellcheck source=tests/host/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/lab/sdn-lib.sh
. "$(dirname "$0")/../lab/sdn-lib.sh"
bed_up 2 --storage ''
PING_S=3

write() { on node1 sh -c "mkdir -p /etc/pve/sdn && printf '$2' > /etc/pve/sdn/$1.cfg"; }
on node2 ip link set vmbr0 type bridge vlan_filtering 1
write controllers 'evpn: ctl\n\tasn 65000\n\tpeers 10.77.0.1,10.77.0.2\n'
write zones 'vlan: lan\n\tbridge vmbr0\n
qinq: qq\n\tbridge vmbr0\n\ttag 7\n
qinq: ad\n\tbridge vmbr0\n\ttag 8\n\tvlan-protocol 802.1ad\n
evpn: ev\n\tcontroller ctl\n\tvrf-vxlan 1000\n\tadvertise-subnets 1\n\texitnodes node2\n'
write vnets 'vnet: v5\n\tzone lan\n\ttag 5\n
vnet: trunk\n\tzone lan\n\ttag 6\n\tvlanaware 1\n
vnet: q5\n\tzone qq\n\ttag 5\n
vnet: bare\n\tzone qq\n
vnet: a5\n\tzone ad\n\ttag 5\n
vnet: app\n\tzone ev\n\ttag 1001\n
vnet: db\n\tzone ev\n\ttag 1002\n'
write subnets 'subnet: ev-10.1.0.0-24\n\tvnet app\n\tgateway 10.1.0.1\n\tsnat 1\n
subnet: ev-10.2.0.0-24\n\tvnet db\n\tgateway 10.2.0.1\n'
sdn_applies "*node?: OK*node?: OK*" "all zones are applied" || exit

# The same addresses on each vnet: host 1 on node1 and host N on node2, which only its own vnet may reach.
vnets=(v5 trunk q5 bare a5)
attach() { # NODE
    local n
    for n in "${!vnets[@]}"; do
        probe_add "node$1" "1$n" "${vnets[n]}" "10.9.0.$(($1 == 1 ? 1 : 10 + n))/24"
        on "node$1" ip -n "p1$n" link set eth0 address "02:00:00:00:0$1:1$n"
    done
    if [ "$1" = 1 ]; then probe_add node1 21 app 10.1.0.21/24 10.1.0.1; else probe_add node2 22 db 10.2.0.22/24 10.2.0.1; fi
}
attach 1; attach 2
within 120 probe_reaches node1 10 -M "do" -s 1472 10.9.0.10; ok "a full-size packet passes a vlan vnet"
within 120 probe_reaches node1 12 -M "do" -s 1468 10.9.0.12; ok "and a qinq vnet with the same inner VLAN"
within 120 probe_reaches node1 13 10.9.0.13;    ok "and a qinq vnet without a tag"
within 120 probe_reaches node1 14 10.9.0.14;    ok "and an 802.1ad zone"
PING_S=1 probe_reaches node1 10 10.9.0.12
[ $? = 1 ];                                     ok "the vlan vnet does not reach the qinq vnet"
for node in 1 2; do
    on "node$node" sh -ec "bridge vlan add dev tap11i9 vid 30 pvid untagged"
done
within 120 probe_reaches node1 11 10.9.0.11;    ok "a VLAN inside a vlanaware vnet passes"
within 400 probe_reaches node1 21 10.2.0.22;    ok "evpn routes between two vnets on two hosts"
# An outside host behind node2, without a route back. A node's own address would not do: the node answers it inside the VRF.
on node2 sh -ec 'ip netns add outside; ip link add outside0 type veth peer name eth0 netns outside
    ip address add 10.99.0.1/24 dev outside0; ip link set outside0 up
    ip -n outside address add 10.99.0.2/24 dev eth0; ip -n outside link set eth0 up'
within 200 probe_reaches node1 21 10.99.0.2;    ok "and out of the zone, through the exit node's SNAT"
is "$(sdn_get /nodes/node1/sdn/zones/ev/ip-vrf '.[] | select(.ip == "0.0.0.0/0") | .nexthops')" '*10.77.0.2*' "the VRF's routes are listed"

lab power off node1 && rejoin node1;            ok "node1 boots again" || exit
soon 400 "available" "all its zones are back" sdn_get /nodes/node1/sdn/zones '[.[].status] | unique | join(" ")'
attach 1
within 120 probe_reaches node1 10 10.9.0.10 && within 120 probe_reaches node1 12 10.9.0.12 &&
    within 400 probe_reaches node1 21 10.2.0.22
ok "packets pass vlan, qinq and routed evpn again"

for file in subnets vnets zones controllers; do write "$file" ""; done
sdn_applies "*node?: OK*node?: OK*" "all zones are removed"
probes_remove node1 node2
soon 120 "0" "no device stays" on node1 sh -c 'ip link | grep -c "alias quorate-sdn"'
isnt "$(on node2 vtysh -c 'show running-config')" "*router bgp*" "and no BGP router"
