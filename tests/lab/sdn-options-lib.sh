# shellcheck shell=bash
# Packets for the SDN options that need no VLAN or VRF devices, on two nodes. The lab and the test bed run the same steps.
# Source it after sdn-lib.sh. Each wait lasts up to $SDN_WAIT_S.
SDN_WAIT_S=${SDN_WAIT_S:-90}

# sdn_write FILE SECTION…: replaces sdn/FILE.cfg. A section is written as "TYPE: ID;KEY VALUE;…".
sdn_write() {
    # shellcheck disable=SC2016 # for the host
    printf '%s\n\n' "${@:2}" | sed 's/;/\n\t/g' | lab exec node1 -- sh -c 'mkdir -p /etc/pve/sdn && cat > "/etc/pve/sdn/$0.cfg"' "$1"
}
passes() { within "$SDN_WAIT_S" probe_reaches "${@:2}"; ok "$1"; } # NAME NODE PROBE [options of ping] ADDRESS
is_blocked() { PING_S=1 probe_reaches "${@:2}"; [ $? = 1 ]; ok "$1"; }

# outside_add NODE NAME ADDRESS/LENGTH…: a probe on vmbr0
outside_add() {
    # The high MAC address leaves that of the bridge alone.
    # shellcheck disable=SC2016 # for the host
    on "$1" sh -ec 'ip netns add "p$0"
        ip link add "tap$0i9" address "fe:00:00:00:09:$0" type veth peer name eth0 netns "p$0"
        ip link set "tap$0i9" master vmbr0 up; ip -n "p$0" link set eth0 up; ip -n "p$0" link set lo up
        for address; do ip -n "p$0" address add "$address" dev eth0 $(case $address in *:*) echo nodad ;; esac); done' "${@:2}"
}

# seen_as NODE PROBE: the source address with which the probe's packets reach the outside host, if the replies return
seen_as() {
    probe node2 99 nft flush set ip seen sources && probe_reaches "$1" "$2" 10.77.0.99 &&
        probe node2 99 nft list set ip seen sources | sed -n 's/.*elements = { \(.*\) }/\1/p'
}

# router_start NODE PROBE LINE…: runs FRR with that configuration in the probe
router_start() {
    # shellcheck disable=SC2016 # for the host
    printf '%s\n' 'frr defaults datacenter' "${@:3}" | lab exec "$1" -- ip netns exec "p$2" unshare --mount sh -ec '
        install -d -o frr -g frr /run/frr; for path in /run/frr /var/tmp; do mount -t tmpfs none $path; done
        cat > /run/frr/router.conf; exec > /run/router-$0.log 2>&1 < /dev/null
        for daemon in mgmtd zebra bgpd; do [ ! -x /usr/lib/frr/$daemon ] || /usr/lib/frr/$daemon -d -F datacenter; done
        vtysh -f /run/frr/router.conf' "$2"
}

# Routers 91 and 92 are in other autonomous systems, and router 93 is in that of the nodes. Each has 198.51.100.1 and fd98::1.
routers_start() {
    local n
    for n in 1 2 3; do
        outside_add node1 "9$n" "10.77.0.9$n/24" "fd77::9$n/64" &&
            probe node1 "9$n" sh -ec "ip address add 198.51.100.1/24 dev lo; ip address add fd98::1/64 dev lo
                ip address add 10.89.0.$n/32 dev lo" || return
        router_start node1 "9$n" "router bgp $((n == 3 ? 65000 : 65100 + n))" " bgp router-id 10.77.0.9$n" \
            ' neighbor nodes peer-group' " neighbor nodes remote-as $([ "$n" = 3 ] && echo internal || echo external)" \
            ' bgp listen range 10.77.0.0/24 peer-group nodes' ' bgp listen range fd77::/64 peer-group nodes' \
            ' address-family ipv4 unicast' '  network 198.51.100.0/24' ' exit-address-family' \
            ' address-family ipv6 unicast' '  network fd98::/64' '  neighbor nodes activate' ' exit-address-family' || return
    done
}

# The outside host 10.77.0.99 has no route back to any vnet.
options_prepare() {
    local n
    for n in 1 2; do on "node$n" ip address add "fd77::$n/64" dev vmbr0 nodad; done
    outside_add node2 99 10.77.0.99/24 fd77::99/64
    probe node2 99 nft 'table ip seen { set sources { type ipv4_addr; flags dynamic; }
        chain input { type filter hook input priority 0; icmp type echo-request add @sources { ip saddr }; }; }'
}

check_simple_and_vxlan() {
    local n
    sdn_write zones 'simple: lab;nodes node1;ipam pve;dhcp dnsmasq;mtu 1400' 'vxlan: east;peers 10.77.0.1,10.77.0.2' \
        'vxlan: six;peers fd77::1,fd77::2;vxlan-port 4790;mtu 1300'
    sdn_write vnets 'vnet: inner;zone lab;isolate-ports 1' 'vnet: web;zone east;tag 2' 'vnet: over6;zone six;tag 3'
    sdn_write subnets 'subnet: lab-fd20::-64;vnet inner;gateway fd20::1;snat 1' \
        'subnet: lab-10.20.0.0-24;vnet inner;gateway 10.20.0.1;snat 1;dhcp-dns-server 10.77.0.99;dhcp-range start-address=10.20.0.41,end-address=10.20.0.49'
    sdn_applies "*node?: OK*node?: OK*" "simple and vxlan zones are applied" || return
    for n in 1 2; do probe_add "node$n" "3$n" web "10.1.0.$n/24" && probe_add "node$n" "3$((n + 2))" over6 "10.1.0.$n/24"; done
    passes "vxlan: a full-size packet" node1 31 -M "do" -s 1422 10.1.0.2
    passes "vxlan: IPv6 peers, vxlan-port and mtu" node1 33 -M "do" -s 1272 10.1.0.2
    is "$(on node2 ss -Hlun sport = 4790)" "*:4790*" "vxlan: that tunnel has its own port"

    on node1 qm create 100 --memory 32 --net0 virtio=02:00:00:00:09:41,bridge=inner > /dev/null
    probe_add node1 41 inner 10.20.0.41/24 10.20.0.1 && probe_add node1 42 inner 10.20.0.42/24
    # shellcheck disable=SC2016 # for udhcpc
    printf '#!/bin/sh\necho "$1 $ip $router $dns $mtu."\n' | lab exec node1 -- sh -c 'cat > /var/tmp/lease; chmod +x /var/tmp/lease'
    soon "$SDN_WAIT_S" "*bound 10.20.0.41 10.20.0.1 10.77.0.99 1400.*" "simple: DHCP with dhcp-range, gateway, dhcp-dns-server and mtu" \
        probe node1 41 busybox udhcpc -i eth0 -n -q -t 3 -T 1 -s /var/tmp/lease
    soon "$SDN_WAIT_S" 10.77.0.1 "simple: snat" seen_as node1 41
    probe node1 41 ip address add fd20::2/64 dev eth0 nodad
    passes "simple: router advertisements and snat of IPv6" node1 41 fd77::99
    passes "simple: an isolated port reaches the gateway" node1 42 10.20.0.1
    within "$SDN_WAIT_S" lab_says "*isolated on*" on node1 bridge -d link show dev tap42i9
    is_blocked "simple: isolate-ports" node1 41 10.20.0.42
    ! has_link node2 inner; ok "simple: nodes"
    on node1 qm destroy 100 > /dev/null
    sdn_write subnets
}

paths_to_routers() { on "$1" ip route show 198.51.100.0/24 | grep -c 'via '; } # NODE
node_reaches() { on "$1" ping -c 1 -W "${PING_S:-1}" "${@:2}" > /dev/null 2>&1; }

check_bgp_controllers() {
    local n
    routers_start; ok "three routers run beside the nodes" || return
    sdn_write subnets
    sdn_write zones 'evpn: flat;controller ctl;vrf-vxlan 3000;vxlan-port 4791;disable-arp-nd-suppression 1;bridge-disable-mac-learning 1'
    sdn_write vnets 'vnet: flat;zone flat;tag 3001'
    sdn_write controllers 'evpn: ctl;asn 65000;peers 10.77.0.1,10.77.0.2' 'bgp: up2;node node2;asn 65000;peers 10.77.0.93' \
        'bgp: up1;node node1;asn 65000;ebgp 1;peers 10.77.0.91,10.77.0.92,fd77::91;bgp-multipath-as-path-relax 1'
    sdn_applies "*node?: OK*node?: OK*" "bgp controllers in the AS of the evpn controller are applied" || return
    for n in 1 2; do probe_add "node$n" "5$n" flat "10.5.0.$n/24"; done
    passes "evpn: vxlan-port, disable-arp-nd-suppression and bridge-disable-mac-learning, beside ebgp" node1 51 10.5.0.2
    within "$SDN_WAIT_S" node_reaches node1 198.51.100.1; ok "bgp: a route of an external peer"
    within "$SDN_WAIT_S" node_reaches node2 198.51.100.1; ok "bgp: a route of an internal peer"
    within "$SDN_WAIT_S" node_reaches node1 fd98::1; ok "bgp: an IPv6 route"
    soon "$SDN_WAIT_S" 2 "bgp: bgp-multipath-as-path-relax" paths_to_routers node1

    # Each node gets its own AS, and reaches the other's loopback address only by what router 92 announces.
    for n in 1 2; do on "node$n" ip address add "10.88.0.$n/32" dev lo; done
    on node2 ip route add 10.89.0.2/32 via 10.77.0.92 && probe node1 92 sysctl -qw net.ipv4.ip_forward=1
    sdn_write controllers 'evpn: ctl;asn 65000;peers 10.88.0.1,10.88.0.2' \
        'bgp: up1;node node1;asn 65001;ebgp 1;peers 10.77.0.91,10.77.0.92;loopback lo' \
        'bgp: up2;node node2;asn 65002;ebgp 1;peers 10.89.0.2;ebgp-multihop 2;loopback lo'
    sdn_applies "*node?: OK*node?: OK*" "each node gets its own AS and a loopback address" || return
    within "$SDN_WAIT_S" node_reaches node2 -I 10.88.0.2 10.88.0.1; ok "bgp: ebgp-multihop and loopback"
    soon "$SDN_WAIT_S" "*dst 10.88.0.2 *" "evpn: the tunnel leads to the loopback address" on node1 bridge fdb show dev vxlan_flat
    passes "evpn: a packet between two autonomous systems" node1 51 10.5.0.2
    soon "$SDN_WAIT_S" 1 "bgp: one path without bgp-multipath-as-path-relax" paths_to_routers node1
}

check_removal() {
    local file
    for file in subnets vnets zones controllers; do sdn_write "$file"; done
    sdn_applies "*node?: OK*node?: OK*" "all zones are removed"
    probes_remove node1 node2
    soon "$SDN_WAIT_S" 0 "no device stays" on node1 sh -c 'ip link | grep -c "alias quorate-sdn"'
    isnt "$(on node2 vtysh -c 'show running-config')" "*router bgp*" "and no BGP router"
}
