#!/bin/bash
# Applying a network change with ifupdown and bridge-utils leaves running VMs connected, and tagged VLANs reach the wire.
# With ifupdown on node1 and ifupdown2 on node2, bonds and VLANs work, and a bad change is rolled back, also by a reset.
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/../lab/network-lib.sh"
network_unpack
bed_up 2 --storage ""

port_of() { on node1 ip -br link show master "$1" up | grep -q "^$2[ @]"; } # BRIDGE INTERFACE
change() { on node1 pvesh set /nodes/node1/network/vmbr0 --type bridge "$@" && on node1 pvesh set /nodes/node1/network; }

on node1 qm create 120 --memory 16 --vga none --startup down=1 --net0 virtio,bridge=vmbr0 --net1 virtio,bridge=vmbr0,tag=5 \
    "${guest_idle[@]}"
on node1 qm start 120;                          ok "a VM starts with an untagged and a tagged NIC" || exit

is "$(change --mtu 1500 2>&1)" "*reconnected VM 120 net0 to vmbr0*" "a change that recreates the bridge is applied"
port_of vmbr0 tap120i0 && port_of vmbr0v5 tap120i1 && port_of vmbr0v5 eth0.5; ok "both NICs are connected"

change --bridge_vlan_aware 1 --bridge_vids 2-10 > /dev/null; ok "the bridge becomes VLAN-aware"
port_of vmbr0 tap120i0 && port_of vmbr0 tap120i1; ok "both NICs are on it"
is "$(on node1 bridge vlan show dev tap120i1)" "*5 PVID*" "the tagged one in its VLAN"
! on node1 test -e /sys/class/net/eth0.5;       ok "the VLAN's own uplink is removed"

# A port in VLAN 5 stands for the VM, whose firmware sends nothing.
on node1 sh -ec 'ip link add probe type veth peer name probe-port; ip link set probe-port master vmbr0 up
    bridge vlan add dev probe-port vid 5 pvid untagged; ip address add 10.5.0.1/24 dev probe; ip link set probe up'
on node2 sh -ec 'ip link add link eth0 name eth0.5 type vlan id 5; ip address add 10.5.0.2/24 dev eth0.5; ip link set eth0.5 up'
within 120 on node1 ping -c 1 -W 5 10.5.0.2;    ok "a tagged packet reaches the other host"
on node1 qm stop 120
on node1 ip link delete probe
on node2 ip link delete eth0.5

cat "$network_packages"/ifupdown2_*.deb | lab exec node2 -- sh -c 'cat > /run/ifupdown2.deb && dpkg -i /run/ifupdown2.deb && ifreload -a' >&2
ok "node2 has ifupdown2" || exit

apply() { on "node$n" pvesh set "/nodes/node$n/network" "$@" 2>&1; }
all_respond() { on node1 sh -ec 'for net in 77.0 77.1 6.0 7.0; do ping -c 1 -W 2 10.$net.2; done'; }
is_idle() { on "node$n" test ! -e /run/quorate/network-change.json; }
is_cut_off() { has_address "node$n" eth1 "10.77.1.$n/32"; }
plan_cut() { on "node$n" sh -c 'sed "/10.77.1/s,/24,/32," /etc/network/interfaces > /etc/network/interfaces.new'; }
begin_cut() { plan_cut; apply --timeout 600 > /dev/null & within 300 is_cut_off; }

for n in 1 2; do
    # shellcheck disable=SC2016 # for the host
    on node$n sh -ec 'sed -i "s/^auto eth1/allow-hotplug eth1/" /etc/network/interfaces; path=/nodes/node$0/network
        pvesh set $path/eth1 --type eth --mtu 1400
        pvesh create $path --iface bond0 --type bond --slaves eth0 --bond_mode active-backup --autostart 1
        pvesh set $path/vmbr0 --type bridge --bridge_ports bond0
        pvesh create $path --iface vmbr0.6 --type vlan --cidr 10.6.0.$0/24 --autostart 1
        pvesh create $path --iface backup --type vlan --vlan-id 7 --vlan-raw-device eth1 --cidr 10.7.0.$0/24 --autostart 1' $n
    is "$(apply)" "*is in force*" "node$n: a bond below the bridge, two VLANs and the MTU of an allow-hotplug NIC are applied"
done
within 120 all_respond;                         ok "all of them carry packets" || exit

for n in 1 2; do
    plan_cut
    is "$(apply --timeout 1)" "*was rolled back: the node lost*Corosync link 1*" "node$n: a change that loses a link is rolled back"
done
n=1
begin_cut && on node1 kill -KILL "$(on node1 pgrep -of 'UPID.*srvreload')" && within 300 is_idle && within 120 all_respond
ok "so is one whose task is killed"

# Both hang in a hook, because the second node would find the link already down.
for n in 1 2; do
    plan_cut && on node$n sed -i '/10.77.1/a \ post-up sleep 100' /etc/network/interfaces.new && on node$n sync
    apply > /dev/null &
done
for n in 1 2; do within 300 is_cut_off;         ok "node$n is in the middle of a bad change"; done
for n in 1 2; do lab power reset node$n; done
rejoin node1 node2 && within 120 all_respond;   ok "after a reset both have the old configuration, with the bond and the VLANs"
unit_time() { on node2 systemctl show --value -p "$2TimestampMonotonic" "$1"; } # UNIT EVENT
[ "$(unit_time networking ExecMainExit)" -le "$(unit_time quorate-cfsd ExecMainStart)" ]; ok "the cluster starts after ifupdown2"
