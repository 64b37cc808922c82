#!/bin/bash
# SDN with VMs that boot: they talk over a vxlan vnet and keep a connection during a migration; HA fails over only to a node of
# the zone, where the VM gets the same address by DHCP; 100 NICs that are created in parallel get 100 addresses.
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/lab/sdn-lib.sh
. "$(dirname "$0")/sdn-lib.sh"
lab_up 3 --profile steady

sdn create /zones --zone east --type vxlan --peers 10.77.0.1,10.77.0.2,10.77.0.3 &&
    sdn create /vnets --vnet web --zone east --tag 100 && sdn create /vnets --vnet db --zone east --tag 200 &&
    sdn create /zones --zone lab --type simple --ipam pve --dhcp dnsmasq --nodes node2,node3 && sdn create /vnets --vnet inner --zone lab &&
    sdn create /vnets/inner/subnets --subnet 10.20.0.0/24 --gateway 10.20.0.1 --snat 1 && sdn_apply > /dev/null
ok "the networks are applied" || exit

guest_create node1 100 --net1 virtio,bridge=web --args "$(guest_boot 100 sh=1)" > /dev/null
guest_create node2 101 --net1 virtio,bridge=web --net2 virtio,bridge=inner,firewall=1 --args "$(guest_boot 101 sh=1)" > /dev/null
on node1 qm start 100 > /dev/null 2>&1 && on node2 qm start 101 > /dev/null 2>&1 && within 120 guest_beats 100 && within 120 guest_beats 101
ok "two VMs boot on two nodes" || exit

# shellcheck disable=SC2016 # $b is the guest's busybox
{
    address() { guest_sh "$1" '$b ip address add '"$2"' dev eth1; $b ip link set eth1 up; $b cat /sys/class/net/eth1/mtu'; }
    pings() { guest_sh "$1" '$b ping -c 1 -W 3 '"$2"; }
    lease() { guest_sh 101 '$b ip link set eth2 up; $b udhcpc -i eth2 -n -q -s /bin/true'; }
    same "$(address 100 10.1.0.100/24)$(address 101 10.1.0.101/24)" "1450 1450 " "their NICs are told the MTU"
    is "$(pings 100 "-s 1422 10.1.0.101")" "*1 packets received*" "they talk over the vxlan vnet"
    probe_add node2 13 db 10.1.0.13/24
    is "$(pings 100 10.1.0.13)" "*0 packets received*" "and cannot reach another vnet"
    is "$(lease)" "*lease of 10.20.0.2 obtained*" "DHCP gives the NIC its address"
}

# The guest's port 7000 answers each byte with a line.
probe_add node1 14 web 10.1.0.14/24
log=$(mktemp)
# shellcheck disable=SC2016 # for the host
probe node1 14 timeout 200 bash -c 'exec 3<> /dev/tcp/10.1.0.101/7000 && read -r _ <&3 && echo before &&
    until [ -e /run/migrated ]; do sleep 0.2; done && printf x >&3 && read -r line <&3 && echo "after $line"' > "$log" &
within 30 grep -q before "$log"
is "$(on node2 qm migrate 101 node3 --online 2>&1)" "*warning: net2: vnet 'inner' of simple zone 'lab' is separate on each node*" "a migration warns of the simple zone"
on node1 touch /run/migrated; wait $!
guest_runs_on 101 node3 && grep -q "after BEAT" "$log"; ok "a TCP connection on the vxlan vnet survives it"
rm "$log"
on node1 qm stop 100
probes_remove node1 node2

on node1 ha-manager add vm:101 > /dev/null && within 60 ha_has_started node3 101
soon 30 "*node1*vnet 'inner' is not available on node 'node1'*" "HA explains which node lacks the vnet" on node1 ha-manager explain vm:101
lab power off node3
within 180 guest_runs_on 101 node2;             ok "the VM fails over to the other node of its zone"
within 120 guest_beats 101
is "$(lease)" "*lease of 10.20.0.2 obtained*" "and keeps its DHCP address"
on node1 ha-manager set vm:101 --state stopped > /dev/null

sdn create /vnets --vnet late --zone east --tag 300 && sdn_apply > /dev/null
guest_create_idle node1 102 --net0 virtio,bridge=late --onboot 1 > /dev/null
on node1 mv /etc/pve/nodes/node1/qemu-server/102.conf /etc/pve/nodes/node3/qemu-server/
lab power on node3
within 90 guest_runs_on 102 node3 && has_link node3 late/brif/tap102i0
ok "a node that was off during an apply starts its first VM on the new vnet"
within 90 lab_is_whole && caught_up node3

for node in 1 2 3; do
    on "node$node" sh -c "seq $((199 + node)) 3 299 | xargs -P 34 -I ID qm create ID --net0 virtio,bridge=inner" &
done
wait
same "$(sdn_get /cluster/sdn/ipams/pve/status '[.[] | select(.vmid >= 200)] | [(map(.ip) | unique | length), (map(.vmid) | unique | length)]')" \
    "[100,100]" "100 NICs that are created at once on three nodes get 100 addresses"
