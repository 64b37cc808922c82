#!/bin/bash
# A packet for every zone type, controller and option of SDN, with Debian's kernel and FRR.
# sdn.sh BUILD [PART…]: the parts are vlans, routing, plain and bgp. The default is all.
# shellcheck source=tests/host/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/lab/sdn-lib.sh
. "$(dirname "$0")/../lab/sdn-lib.sh"
SDN_WAIT_S=${SDN_WAIT_S:-300}
# shellcheck source=tests/lab/sdn-options-lib.sh
. "$(dirname "$0")/../lab/sdn-options-lib.sh"
bed_up 2 --storage ''
PING_S=3
parts=" ${*:2} "
has_part() { [ "$parts" = "  " ] || [[ $parts == *" $1 "* ]]; }

# --- vlan and qinq. node1 has a plain bridge and node2 a VLAN-aware one, so each packet passes both forms.

vlan_zones=('vlan: lan;bridge vmbr0' 'qinq: qq;bridge vmbr0;tag 7' 'qinq: ad;bridge vmbr0;tag 8;vlan-protocol 802.1ad;bridge-disable-mac-learning 1'
    'vlan: fixed;bridge vmbr0;mtu 1400;bridge-disable-mac-learning 1' 'vxlan: wide;peers 10.77.0.1,10.77.0.2')
vlan_vnets=('vnet: v5;zone lan;tag 5' 'vnet: trunk;zone lan;tag 6;vlanaware 1' 'vnet: q5;zone qq;tag 5' 'vnet: bare;zone qq'
    'vnet: a5;zone ad;tag 5' 'vnet: v9;zone fixed;tag 9' 'vnet: xtrunk;zone wide;tag 4;vlanaware 1')

# The same addresses on each vnet: host 1 on node1 and host N on node2, which only its own vnet may reach.
attach_vlans() { # N of the node
    local n vnets=(v5 trunk q5 bare a5 v9 xtrunk)
    for n in "${!vnets[@]}"; do
        probe_add "node$1" "$1$n" "${vnets[n]}" "10.9.0.$(($1 == 1 ? 1 : 10 + n))/24"
    done
    on "node$1" sh -ec "for port in tap${1}1i9 tap${1}6i9; do bridge vlan add dev \$port vid 30 pvid untagged; done"
}

check_vlans() {
    attach_vlans 1; attach_vlans 2
    passes "vlan: a full-size packet" node1 10 -M "do" -s 1472 10.9.0.10
    passes "qinq: a full-size packet with the same inner VLAN" node1 12 -M "do" -s 1468 10.9.0.12
    is_blocked "the vlan vnet does not reach the qinq vnet" node1 10 10.9.0.12
    passes "qinq: a vnet without a tag" node1 13 10.9.0.13
    passes "qinq: vlan-protocol and bridge-disable-mac-learning" node1 14 10.9.0.14
    passes "vlan: mtu and bridge-disable-mac-learning" node1 15 -M "do" -s 1372 10.9.0.15
    passes "vlan: a VLAN inside a vlanaware vnet" node1 11 10.9.0.11
    passes "vxlan: a VLAN inside a vlanaware vnet" node1 16 10.9.0.16
}

# --- routed evpn. Zone ev leaves by both nodes, and zone two only by node1.

gateway_mac=02:00:00:00:77:01
routed_zones=("evpn: ev;controller ctl;vrf-vxlan 1000;mac $gateway_mac;advertise-subnets 1;exitnodes node1,node2;exitnodes-primary node1;rt-import 65100:77"
    'evpn: two;controller ctl;vrf-vxlan 2000;exitnodes node1' 'simple: local')
routed_vnets=('vnet: app;zone ev;tag 1001' 'vnet: db;zone ev;tag 1002' 'vnet: other;zone two;tag 2001' 'vnet: near;zone local')
routed_subnets=('subnet: ev-10.1.0.0-24;vnet app;gateway 10.1.0.1;snat 1' 'subnet: ev-10.2.0.0-24;vnet db;gateway 10.2.0.1;snat 1'
    'subnet: ev-fd01::-64;vnet app;gateway fd01::1' 'subnet: ev-fd02::-64;vnet db;gateway fd02::1;snat 1'
    'subnet: two-10.3.0.0-24;vnet other;gateway 10.3.0.1;snat 1' 'subnet: local-10.4.0.0-24;vnet near;gateway 10.4.0.1;snat 1')

add_ipv6() { probe "$1" "$2" sh -ec "ip address add $3$2/64 dev eth0 nodad; ip route add default via ${3}1"; } # NODE PROBE PREFIX

# A VTEP outside the cluster with the VNI of zone ev, another route target, and the host 10.6.0.1.
foreign_vtep_start() {
    outside_add node2 98 10.77.0.98/24 && probe node2 98 sh -ec 'sysctl -qw net.ipv4.ip_forward=1
        ip link add red up type vrf table 77; ip link add br1000 master red up type bridge
        ip link add vx1000 master br1000 up type vxlan id 1000 dstport 4789 local 10.77.0.98 nolearning
        ip link add stub master red up type veth peer name stub-end; ip link set stub-end up; ip address add 10.6.0.1/24 dev stub' &&
        router_start node2 98 'vrf red' ' vni 1000' 'exit-vrf' 'router bgp 65000' ' bgp router-id 10.77.0.98' \
            ' neighbor nodes peer-group' ' neighbor nodes remote-as internal' ' bgp listen range 10.77.0.0/24 peer-group nodes' \
            ' address-family l2vpn evpn' '  neighbor nodes activate' '  advertise-all-vni' ' exit-address-family' 'exit' \
            'router bgp 65000 vrf red' ' bgp router-id 10.77.0.98' ' address-family ipv4 unicast' '  redistribute connected' \
            ' exit-address-family' ' address-family l2vpn evpn' '  advertise ipv4 unicast' '  route-target export 65100:77' \
            ' exit-address-family' 'exit'
}

firewall_write() { printf '%s\n' "${@:2}" | lab exec node1 -- sh -c "mkdir -p /etc/pve/${1%/*} && cat > /etc/pve/$1"; } # PATH LINE…
stops_passing() { within "$SDN_WAIT_S" eval "! probe_reaches ${*:2}"; ok "$1"; }

check_routing() {
    foreign_vtep_start; ok "a foreign VTEP runs"
    probe_add node1 61 app 10.1.0.61/24 10.1.0.1 && add_ipv6 node1 61 fd01::
    probe_add node2 62 db 10.2.0.62/24 10.2.0.1 && add_ipv6 node2 62 fd02::
    probe_add node2 63 other 10.3.0.63/24 10.3.0.1 && probe_add node1 64 near 10.4.0.64/24 10.4.0.1
    passes "evpn: routing between two vnets on two nodes, to a silent host" node1 61 10.2.0.62
    passes "evpn: the same with IPv6" node1 61 fd02::62
    is "$(probe node1 61 ip neighbour show 10.1.0.1)" "*$gateway_mac*" "evpn: mac"
    passes "evpn: rt-import" node1 61 10.6.0.1
    is "$(probe node2 98 ip route show vrf red 10.1.0.0/24)" "*via 10.77.0.*" "evpn: advertise-subnets"
    soon "$SDN_WAIT_S" 10.77.0.1 "evpn: snat on the primary exit node" seen_as node1 61
    soon "$SDN_WAIT_S" 10.77.0.1 "evpn: the other exit node sends through the primary" seen_as node2 62
    passes "evpn: snat of IPv6" node2 62 fd77::99
    soon "$SDN_WAIT_S" 10.77.0.1 "evpn: a node that is not an exit node sends through one" seen_as node2 63
    same "$(on node2 ip route show default proto bgp)" "" "a zone's default route is not the node's"
    is "$(sdn_get /nodes/node2/sdn/zones/two/ip-vrf '.[] | select(.ip == "0.0.0.0/0") | .nexthops')" '*10.77.0.1*' "the VRF's routes are listed"
    passes "a simple zone on the exit node reaches the outside" node1 64 10.77.0.99
    is_blocked "an evpn zone does not reach another through their exit node" node2 63 10.1.0.61
    is_blocked "nor a simple zone" node1 61 10.4.0.64
    is_blocked "nor a simple zone an evpn zone" node1 64 10.1.0.61

    firewall_write sdn/firewall/app.fw '[OPTIONS]' 'enable: 1' '[RULES]' 'FORWARD DROP -source 10.1.0.61 -dest 10.2.0.62'
    firewall_write firewall/cluster.fw '[OPTIONS]' 'enable: 1' 'policy_in: ACCEPT' '[RULES]' 'FORWARD DROP -i app -dest 10.6.0.1'
    stops_passing "a vnet's rule applies to what a node routes in a VRF" node1 61 10.2.0.62
    stops_passing "and so does a node's rule for that vnet" node1 61 10.6.0.1
    passes "other packets still pass" node1 61 fd02::62
    firewall_write firewall/cluster.fw '[OPTIONS]' 'enable: 0'
}

check_reboot() {
    lab power off node1
    if has_part routing; then
        soon "$SDN_WAIT_S" 10.77.0.2 "evpn: the other exit node takes over" seen_as node2 62
    fi
    rejoin node1; ok "node1 boots again" || exit
    soon 400 "available" "all its zones are back" sdn_get /nodes/node1/sdn/zones '[.[].status] | unique | join(" ")'
    on node1 ip address add fd77::1/64 dev vmbr0 nodad
    if has_part vlans; then
        attach_vlans 1
        passes "vlan: after the reboot" node1 10 10.9.0.10
        passes "qinq: after the reboot" node1 12 10.9.0.12
    fi
    if has_part routing; then
        probe_add node1 61 app 10.1.0.61/24 10.1.0.1
        passes "evpn: routing after the reboot" node1 61 10.2.0.62
        soon "$SDN_WAIT_S" 10.77.0.1 "evpn: the primary exit node is used again" seen_as node2 62
    fi
}

options_prepare
if has_part vlans || has_part routing; then
    on node2 ip link set vmbr0 type bridge vlan_filtering 1
    sdn_write controllers 'evpn: ctl;asn 65000;peers 10.77.0.1,10.77.0.2,10.77.0.98'
    sdn_write zones "${vlan_zones[@]}" "${routed_zones[@]}"
    sdn_write vnets "${vlan_vnets[@]}" "${routed_vnets[@]}"
    sdn_write subnets "${routed_subnets[@]}"
    sdn_applies "*node?: OK*node?: OK*" "vlan, qinq and routed evpn zones are applied" || exit
    ! has_part vlans || check_vlans
    ! has_part routing || check_routing
    check_reboot
    sdn_write controllers
fi
! has_part plain || check_simple_and_vxlan
! has_part bgp || check_bgp_controllers
check_removal
