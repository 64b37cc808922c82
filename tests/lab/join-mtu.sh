#!/bin/bash
# A node joins over links of any MTU that its interfaces have, but not over one that drops packets which they may send.
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/lab/link-lib.sh
. "$(dirname "$0")/link-lib.sh"
lab_up 3 --no-cluster --profile steady

dir=${QUORATE_LAB_DIR:-/var/lib/quorate-lab}/$LAB_NAME
join() { on "node$1" pvecm add 10.77.0.1 --token "$(on node1 pvecm token)" --link0 "10.77.0.$1" --link1 "fd77::$1" --link2 "10.77.2.$1" --link3 "10.77.1.$1" 2>&1; }

# Link 0 has WireGuard's MTU, link 1 the least of IPv6, link 2 a route with a small one, and link 3 jumbo frames.
for n in 1 2 3; do
    nsenter -t "$(cut -d ' ' -f 1 "$dir/switch.pid")" -n ip link set "node$n.1" mtu 9000
    on "node$n" sh -ec "ip link set vmbr0 mtu 1420; ip link set eth1 mtu 9000
        echo 0 > /proc/sys/net/ipv6/conf/vmbr0/disable_ipv6
        ip address add fd77::$n/64 dev vmbr0 nodad noprefixroute; ip route add fd77::/64 dev vmbr0 mtu 1280
        ip address add 10.77.2.$n/24 dev eth1 noprefixroute; ip route add 10.77.2.0/24 dev eth1 mtu 1000"
    ok "node$n has its networks"
done
on node1 pvecm create lab --link0 10.77.0.1 --link1 fd77::1 --link2 10.77.2.1 --link3 10.77.1.1 > /dev/null
is "$(join 2)" "*successfully added*" "a node joins with MTUs of 1420, 1280, 1000 and 9000"

lab mtu node3 900 1
is "$(join 3)" "*link 2: UDP packets of 972 bytes do not pass*check the MTU*" "a port that drops packets below the MTU is refused"
lab heal && lab mtu node3 1300 1
is "$(join 3)" "*link 3: UDP packets of 1400 bytes do not pass*check the MTU*" "on whichever link"
lab heal
is "$(join 3)" "*successfully added*" "the node joins after the repair"
on node3 timeout 60 sh -c 'seq 50000 > /etc/pve/large' && caught_up node1 node2
ok "a large update passes"
for link in 0 1 2 3; do
    within 30 link_carries "$link"
    ok "link $link carries messages"
done
sleep 8 # longer than it takes to report a fault
same "$(link_remarks node1)" "" "no link is reported as faulty"
