#!/bin/bash
# The routes that three real FRRs install from our configuration: of two exit nodes the primary wins, and the other takes over.
# It needs no lab and no VRF devices: zebra takes network namespaces for the VRFs.
# sdn-exit-nodes.sh BUILD [ROOT]: with the FRR of the system in the directory ROOT, such as a test bed's Debian 13.
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
[ -x /usr/lib/frr/bgpd ] || lab_skip "FRR is not installed"
lab_needs root namespaces network
[ -n "${IN_NAMESPACES:-}" ] || IN_NAMESPACES=1 exec unshare --mount --net --pid --fork --kill-child --mount-proc "$0" "$@"

mount -t tmpfs none /run
ip link add switch type bridge && ip link set switch up
declare -a holder
at() { nsenter --target "${holder[$1]}" --mount --net "${@:2}"; } # N COMMAND…
has_own_network() { [ "$(readlink "/proc/$1/ns/net")" != "$(readlink /proc/self/ns/net)" ] && [ "$(cat "/proc/$1/comm")" = sleep ]; }
next_hops() { at "$1" ip -n "vrf_$2" route show default | grep -o '192.0.2.[0-9]*' | xargs; } # N ZONE

# Zone ev leaves by n1 and n2. Zone two, whose VNI begins with that of ev, leaves by n3, so n1 and n2 need its default route.
# The primary, n2, has its own AS, so its routes have the longer path.
zones=$'evpn: ev\n\tcontroller ctl\n\tvrf-vxlan 2\n\texitnodes n1,n2\n\texitnodes-primary n2\n
evpn: two\n\tcontroller ctl\n\tvrf-vxlan 20\n\texitnodes n3\n
evpn: equal\n\tcontroller ctl\n\tvrf-vxlan 3\n\texitnodes n1,n3\n'
controllers=$'evpn: ctl\n\tasn 65000\n\tpeers 192.0.2.1,192.0.2.2,192.0.2.3\n\nbgp: ctl2\n\tnode n2\n\tasn 65002\n\tpeers 192.0.2.99\n'
for n in 1 2 3; do
    unshare --mount --net sleep 600 &
    holder[n]=$!
    within 10 has_own_network $!
    ip link add "port$n" type veth peer name eth0 netns $! && ip link set "port$n" master switch up
    "$1/tests/unit/sdn/frr-text" "$n" "$zones" "$controllers" > "/run/frr$n.conf"
    [ -z "${2:-}" ] || { at "$n" mount --bind -o ro "$2/etc" /etc && at "$n" mount --bind -o ro "$2/usr" /usr; }
    # shellcheck disable=SC2016 # for the router
    at "$n" sh -ec 'mkdir -p /run/netns /run/frr; for path in /run/netns /run/frr /var/tmp /var/lib; do mount -t tmpfs none $path; done
        ip link set lo up; ip address add "192.0.2.$0/24" dev eth0; ip link set eth0 up; mkdir -m 777 /var/lib/frr
        for zone in ev:2 two:20 equal:3; do
            vrf=vrf_${zone%:*} vni=${zone#*:}
            ip netns add $vrf; ip link add vx$vni type vxlan id $vni dstport 4789 local "192.0.2.$0" nolearning; ip link set vx$vni netns $vrf
            ip -n $vrf link add br$vni up type bridge; ip -n $vrf link set vx$vni master br$vni up; ip -n $vrf link set lo up
        done
        ip -n vrf_ev address add "10.1.$0.1/24" dev br2
        [ ! -x /usr/lib/frr/mgmtd ] || /usr/lib/frr/mgmtd -d -n
        /usr/lib/frr/zebra -d -n; /usr/lib/frr/bgpd -d -F datacenter; vtysh -f "/run/frr$0.conf"' "$n" > "/run/frr$n.log" 2>&1
    lab_result $? "FRR $(at "$n" /usr/lib/frr/bgpd --version | sed -n '1s/.* //p') runs on n$n" || sed 's/^/# /' "/run/frr$n.log"
done
has_both() { [ "$(at 3 vtysh -c 'show bgp vrf vrf_ev ipv4 0.0.0.0/0' | grep -o '^ *192.0.2.[12]' | sort -u | wc -l)" = 2 ]; }
within 60 has_both;                             ok "both exit nodes announce a default route"
soon 30 192.0.2.2 "the primary one is used" next_hops 3 ev
soon 30 192.0.2.2 "also by the other exit node" next_hops 1 ev
soon 30 192.0.2.3 "an exit node uses the exit node of another zone" next_hops 1 two
soon 30 "192.0.2.[13]*" "a zone without a primary has a default route" next_hops 2 equal
during 3 eval '[ -z "$(next_hops 2 ev)$(next_hops 1 equal)$(next_hops 3 equal)" ]'; ok "no other exit node uses another of its own zone"
main_table=$(at 1 vtysh -c 'show bgp ipv4 unicast')
is "$main_table" "*10.1.1.0/24*" "an exit node imports its zone's routes"
isnt "$main_table" "*0.0.0.0/0*" "but not the default route"
ip link set port2 down
soon 60 192.0.2.1 "the other one takes over when the primary fails" next_hops 3 ev
soon 30 "" "and has no default route in the zone" next_hops 1 ev
ip link set port2 up
soon 90 192.0.2.2 "the primary is used again when it returns" next_hops 3 ev
[ "$lab_failed" = 0 ] || for n in 1 3; do at "$n" vtysh -c 'show bgp l2vpn evpn' -c 'show bgp vrf all ipv4' | sed 's/^/# /'; done
echo "1..$lab_tests"
[ "$lab_failed" = 0 ]
