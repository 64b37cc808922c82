#!/bin/bash
# A running VM keeps its network: quorate-netd restores its ports, an option replugs no other device, and connections on a
# vnet survive a migration back.
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/lab/firewall-lib.sh
. "$(dirname "$0")/firewall-lib.sh"
firewall_lab_up 2 --profile steady

add_bridge() { on node1 sh -ec "ip link add $1 type bridge; ip link set $1 mtu $2 up"; } # NAME MTU
port_faults() { findings "$1" port reason; }
has_rate() { on node1 sh -c 'tc qdisc show dev tap101i1 | grep -q tbf && nft list table netdev quorate_tap101i1 | grep -q limit' 2> /dev/null; }
filter_forwards() {
    [ "$(on node1 bridge link show | grep -cE '(tap101i0.* fwbr101i0|fwln101i0.* fwbr101i0|fwpr101p0.* vmbr0) state forwarding')" = 3 ]
}
is_filtered() { within 30 filter_forwards; same "$(reaches node1 outside vm101 tcp 22 80)" 80 "$1"; }

add_bridge vmbr7 1500 && firewall_vm node1 101 &&
    on node1 qm set 101 --net1 virtio,bridge=vmbr7,rate=5 --net2 virtio,bridge=vmbr7,link_down=1 --boot 'order=net0;net1' > /dev/null
write node1 firewall/101.fw '[OPTIONS]' 'enable: 1' '[RULES]' 'IN ACCEPT -p tcp -dport 80'
change node1 set /cluster/firewall/options --enable 1 && on node1 qm start 101; ok "a VM with three NICs runs" || exit

# --- ports
on node1 ip link delete vmbr7
soon 30 "*VM 101 net1 has no network: bridge 'vmbr7' does not exist*" "another node's doctor reports a lost bridge" port_faults node2
add_bridge vmbr7 9000
soon 30 vmbr7 "the port joins the new bridge" master_of node1 tap101i1
soon 30 "*tap101i1*state forwarding*" "and forwards" on node1 bridge link show dev tap101i1
same "$(on node1 cat /sys/class/net/tap101i1/mtu)" 9000 "with its MTU"

on node1 sh -ec 'ip link set tap101i1 down; tc qdisc del dev tap101i1 root; ip link set fwpr101p0 nomaster'
within 30 has_rate;                             ok "a rate limit is restored"
soon 30 "*,UP*" "a port that was taken down comes up" on node1 ip link show tap101i1
is_filtered "a filtered NIC is attached again, with its filter"
on node1 ip link set tap101i0 master vmbr0
is_filtered "a tap that bypasses its filter is put back"
within 30 packets node1 download vm101 0;       ok "the VM opens a connection on which it only receives"
on node1 sh -ec 'ip link delete fwbr101i0; nft flush ruleset'
is_filtered "a deleted firewall bridge is recreated"
within 30 packets node1 download vm101 1000000; ok "and the connection continues"
within 30 has_rate;                             ok "the rate limit survives a flush of nftables"

is "$(on node1 pve-firewall stop 2>&1)" "*opened without the firewall can hang*" "stop names the connections that a start can break"
on node1 pve-firewall start && within 30 packets node1 download vm101 2000000; ok "one from before the stop is not among them"
on node1 qm set 101 --net0 "$(firewall_nic 101)"
is "$(on node1 qm set 101 --net0 "$(firewall_nic 101 firewall=1)" 2>&1)" "*net0: connections*can hang*" "a new filter warns too"
is_filtered "and filters"

on node1 sh -ec 'ip link set tap101i2 dynamic on down; ip link set tap101i1 nomaster' # the first as HA does for a suspended VM
within 30 lab_says vmbr7 master_of node1 tap101i1
isnt "$(on node1 ip link show tap101i2)" "*,UP*" "a port that HA holds down stays down"
on node1 ip link set tap101i2 dynamic off up

unit node1 stop quorate-netd
on node1 ip link set tap101i1 nomaster
is "$(port_faults node1)" "*VM 101 net1 has no network: its port is detached from 'vmbr7'*" "without quorate-netd the doctor reports a detached port"
lab partition node1 node2
within 60 eval '! node_is_quorate node1'
unit node1 start quorate-netd
soon 30 vmbr7 "quorate-netd attaches it when it starts, also without quorum" master_of node1 tap101i1
lab heal
within 60 lab_is_whole && caught_up node1
soon 30 "" "the doctor's findings end" port_faults node1

# --- hotplug. This guest releases no device, so a replug would fail.
pending() { on node1 qm pending 101 | awk '$1 != "cur" { print $2 }' | xargs; }
nic() { on node1 qm config 101 --current 1 | sed -n "s/^$1: \([^,]*\).*/\1/p"; }
on node1 qm set 101 --boot order=net2;          ok "a new boot order unplugs no NIC"
same "$(pending)" boot: "and stays pending"
add_bridge vmbr8 4000
on node1 qm set 101 --revert boot --net1 "$(nic net1),bridge=vmbr8,rate=5"; ok "a bridge with a larger MTU needs no replug"
same "$(master_of node1 tap101i1)|$(pending)" "vmbr8|" "and applies at once"
on node1 qm set 101 --net0 "$(nic net0),bridge=vmbr7,firewall=1" && on node1 qm set 101 --net0 "$(firewall_nic 101 firewall=1)"
is_filtered "a filtered NIC changes its bridge twice, and keeps its filter"
is "$(on node1 qm set 101 --net1 "$(nic net1),bridge=vmbr7,trunks=5" 2>&1)" "*trunks need a bridge that is VLAN aware*" "a change is refused"
same "$(master_of node1 tap101i1)" vmbr8 "and leaves the port where it was"
same "$(pending)" "" "and nothing pending"
on node1 qm set 101 --hotplug 0 && on node1 qm set 101 --delete net2 > /dev/null && on node1 qm set 101 --hotplug 1
ok "a later change does not unplug a NIC whose removal is pending"
same "$(pending)" net2: "that stays pending"
on node1 qm stop 101
same "$(on node1 sh -c 'ls /sys/class/net /run/quorate/ports | grep "101[ip][0-9]$"')" "" "a stop removes the ports and their records"

on node1 qm set 101 --delete boot,net0 "${guest_idle[@]}" && on node1 qm start 101 && on node1 qm set 101 --net0 virtio,bridge=vmbr7
ok "without a boot order, a new first NIC replugs no other"
is "$(on node1 qm monitor 101 'qom-get net1 bootindex')" "301*" "the second one moves down in the boot order"
on node1 qm stop 101

# --- connections
sdn=/cluster/sdn
on node1 sh -ec "pvesh create $sdn/zones --zone lab --type simple; pvesh create $sdn/vnets --vnet inner --zone lab
    pvesh create $sdn/vnets/inner/subnets --subnet 10.20.0.0/24 --type subnet --gateway 10.20.0.1; pvesh set $sdn
    echo 1 > /proc/sys/net/ipv4/ip_forward" > /dev/null
change node1 set $sdn/vnets/inner/firewall/options --enable 1
firewall_vm node1 100 && on node1 qm set 100 --net0 e1000=02:00:00:00:01:00,bridge=inner > /dev/null && on node1 qm start 100
soon 30 "left outside" "a VM on a vnet opens a bridged and a routed connection" packets node1 converse vm100 0
same "$(packets node1 converse vm100 1000000)" "" "the firewall drops packets outside their window"
on node1 qm migrate 100 node2 --online > /dev/null && on node2 qm migrate 100 node1 --online > /dev/null; ok "the VM migrates away and back"
soon 30 "left outside" "the connections continue where they have got to meanwhile" packets node1 converse vm100 1000000
