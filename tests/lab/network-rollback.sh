#!/bin/bash
# A network change that fails, loses a connection or is interrupted is rolled back: node1 has ifupdown, node2 ifupdown2.
# node3 is their gateway. PARTS selects from: ifupdown ifupdown2 ha mtu streams flows slow.
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/network-lib.sh"
. "$(dirname "$0")/link-lib.sh"
network_unpack
lab_up 3 --profile steady --storage nfs
network_install node1 ifupdown && network_install node2 ifupdown2 && network_install node3 ifupdown
ok "the tools are installed" || exit

plan() { on "$node" pvesh set "/nodes/$node/network/$1" --type "${@:2}"; } # INTERFACE TYPE OPTION…
edit() { on "$node" sh -c 'sed "$0" /etc/network/interfaces > /etc/network/interfaces.new' "$1"; }
apply() { on "$node" pvesh set "/nodes/$node/network" "$@" 2>&1; }
file() { on "$node" cat /etc/network/interfaces; }
state() {
    file
    on "$node" ip -4 route | sed 's/ proto kernel//'
    on "$node" ip -j address | jq -c 'sort_by(.ifname)[] | [.ifname, .mtu, .master, any(.flags[]; . == "UP"),
        (.addr_info[] | select(.scope == "global") | .local)]'
}
is_idle() { ! on "$node" test -e /run/quorate/network-change.json; }
is_restored() { # NAME
    same "$(diff <(echo "$before") <(state))" "" "$node: $1"
    on "$node" rm /etc/network/interfaces.new; ok "$node: the plan was still pending"
}
rolls_back() { # CAUSE NAME
    is "$(apply --timeout 4)" "*was rolled back: $1" "$node: $2"
    is_restored "the network is as before"
}
applies() { is "$(apply "${@:2}")" "*is in force*" "$node: $1"; }

# An apply that cuts link 1, creates a bridge, and hangs in a hook.
begin_hanging() {
    edit '/^iface eth1/,$s,/24,/32,; $a auto vmbr9\niface vmbr9 inet manual\n bridge-ports none\n post-up sleep 77'
    apply --timeout 100 > /dev/null &
    within 60 on "$node" pgrep -fx 'sleep 77'
}

check_tool() { # NUMBER
    node=node$1
    on "$node" sed -i 's/^auto eth1/allow-hotplug eth1/' /etc/network/interfaces
    guest_create_idle "$node" "10$1" > /dev/null && on "$node" qm start "10$1"
    before=$(state)
    plan eth1 eth --mtu 1400
    is "$(apply --dry-run 1)" "*must keep: Corosync link 1 to node3*must keep: storage 'nfs'*would run: ifup -- eth1*" "$node: a dry run"
    is_restored "it changes nothing"
    plan eth1 eth --mtu 1400 --gateway 10.77.1.3
    applies "an allow-hotplug NIC is changed"
    is "$(state)" "*default via 10.77.1.3*\"eth1\",1400,null,true,\"10.77.1.$1\"*" "$node: it is up, with its MTU and gateway"
    plan eth1 eth --delete mtu
    applies "the MTU is unset"
    same "$(on "$node" cat /sys/class/net/eth1/mtu)" 1500 "$node: it is the default again"

    on "$node" ip route add 10.99.0.0/24 via 10.77.1.3
    before=$(state)
    plan eth1 eth --cidr 10.77.1.99/24
    is "$(apply)" "*removes 10.77.1.$1, this node's address on Corosync link 1*" "$node: the removal of Corosync's address is refused"
    is_restored "nothing has changed"
    edit '/^iface eth1/a \ mtu 1300'$'\n''$a auto vmbr9\niface vmbr9 inet manual\n bridge-ports eth9\n post-up false'
    rolls_back "'if*' failed*vmbr9*" "a command that fails"
    edit '/^iface eth1/a \ mtu 1300\n post-up ip link set eth1 mtu 1350'
    rolls_back "'eth1' has the MTU 1350 instead of 1300*" "a wrong result with exit status 0"
    plan vmbr0 bridge --bridge_ports none
    rolls_back "the node lost Corosync link 0*" "a lost Corosync link"
    plan vmbr0 bridge --cidr "10.77.0.$1/25"
    rolls_back "the node lost storage 'nfs' at 10.77.0.254;*" "a lost storage"
    plan eth1 eth --gateway 10.77.1.77
    rolls_back "the node lost gateway 10.77.1.3;*" "a lost gateway"
    on node3 sysctl -qw net.ipv4.icmp_echo_ignore_all=1
    plan eth1 eth --gateway 10.77.1.77
    rolls_back "the node lost gateway 10.77.1.3;*" "also one that ignores pings"
    on node3 sysctl -qw net.ipv4.icmp_echo_ignore_all=0

    begin_hanging
    on "$node" kill -KILL "$(on "$node" pgrep -of 'UPID.*srvreload')"
    wait $!
    within 60 is_idle
    is_restored "a killed task is rolled back"
    ! on "$node" pgrep -fx 'sleep 77'; ok "$node: its hook has stopped"

    plan eth1 eth --delete gateway
    applies "--force keeps an intended loss" --force 1
    isnt "$(state)" "*default via*" "$node: the gateway is removed"

    before=$(file)
    begin_hanging
    lab power off "$node"; wait $!
    lab power on "$node" && within 120 node_has_booted "$node"
    same "$(file)" "$before" "$node: a node that loses power during a change boots with the old file"
    within 120 lab_is_whole && caught_up "$node"
}

# A real NIC needs seconds to get its carrier back. The link's packet loss meanwhile is no reason for a rollback.
check_slow() {
    local seconds
    link_mode_write passive && corosync_restart_all; ok "Corosync is in passive mode, in which lossy links are blocked"
    for seconds in 2 5; do
        edit "/pre-up/d; /^iface eth1/a \\ pre-up sleep $seconds"
        applies "a link that is down for $seconds s is waited for"
    done
    edit '/pre-up/d'
    applies "the delay is removed"
    edit '/^iface eth1/a \ mtu 1400'
    on node1 ip link set eth1 down && within 60 link_is "$node" 1 1 0
    is "$(apply --dry-run 1)" "*already unreachable: Corosync link 1 to node1*" "a link that stays down is named"
    on node1 ip link set eth1 up
    is "$(apply --dry-run 1)" "*must keep: Corosync link 1 to node1*" "one that returns after another node's change must be kept"
}

check_mtu() {
    before=$(state)
    edit '/^iface vmbr0/a \ post-up ip link set eth0 mtu 1300 && ip link set vmbr0 mtu 1500'
    rolls_back "*storage 'nfs' at 10.77.0.254 (large packets only*" "an MTU that the path to a storage does not carry"
}

check_streams() {
    on node1 ip address add 10.88.0.1/24 dev eth1
    edit '$a auto eth1:1\niface eth1:1 inet static\n address 10.88.0.3/24'
    on "$node" pvesh set /cluster/options --migration secure,network=10.88.0.0/24
    applies "a migration network is added"
    before=$(state)
    edit 's,10.88.0.3/24,10.88.0.3/32,'
    rolls_back "the node lost the migration network to node1 at 10.88.0.1;*" "a lost migration network"
    on "$node" pvesh set /cluster/options --delete migration --replication secure,network=10.88.0.0/24
    edit 's,10.88.0.3/,10.89.0.3/,'
    rolls_back "*replication network to node1*its address in 10.88.0.0/24*" "a lost replication network"
    edit 's,10.88.0.3/,10.88.0.13/,'
    applies "the address may change within that network"
    on "$node" pvesh set /cluster/options --delete replication
}

check_flows() {
    on node1 ip address add 10.66.0.1/24 dev eth1
    edit '$a auto eth1:2\niface eth1:2 inet static\n address 10.66.0.3/24'
    applies "a network is added"
    before=$(state)
    printf 'device bmc fence_ipmilan ip=10.66.0.1\nconnect bmc node=node2\n' | lab exec node3 -- tee /etc/pve/ha/fence.cfg > /dev/null
    edit 's,10.66.0.3/24,10.66.0.3/32,'
    rolls_back "the node lost fence device 'bmc*' at 10.66.0.1;*" "a lost fence device"
    on node3 rm /etc/pve/ha/fence.cfg

    on node3 sh -ec 'pvesh create /cluster/sdn/zones --zone east --type vxlan --peers 10.66.0.1,10.66.0.3 --nodes node1,node3
        pvesh create /cluster/sdn/vnets --vnet web --zone east --tag 100; pvesh set /cluster/sdn' > /dev/null
    before=$(state)
    edit 's,10.66.0.3/24,10.66.0.3/32,'
    rolls_back "the node lost VXLAN of zone 'east' at 10.66.0.1;*" "a lost peer of a zone"
    edit '/^iface eth1 /a \ mtu 1400'
    rolls_back "the node lost zone 'east' (an MTU of 1450 does not fit*" "an MTU that is too small for a zone"
    edit 's,10.66.0.3/,10.66.0.4/,'
    is "$(apply)" "*removes 10.66.0.3, which VXLAN of zone 'east' needs*" "the removal of the node's address in a zone is refused"
    is_restored "nothing has changed"
    on node3 sh -ec 'pvesh delete /cluster/sdn/vnets/web; pvesh delete /cluster/sdn/zones/east; pvesh set /cluster/sdn' > /dev/null
}

check_ha() {
    local pid
    guest_create_idle node3 103 > /dev/null && with_master node1 on node3 ha-manager add vm:103
    within 120 ha_has_started node3 103; ok "an HA VM runs"
    pid=$(guest_pid 103) before=$(state)
    edit 's,/24,/32,'
    is "$(apply)" "*rolled back: the node runs HA VMs and lost all Corosync links for 2.5 s*" "a change that isolates its node is undone early"
    sleep 10 # longer than the lease
    soon 30 "node3 $pid" "the VM keeps its process" guest_processes 103
    is_restored "the network is as before"
}

for part in ${PARTS:-ifupdown ifupdown2 ha mtu streams flows slow}; do
    case $part in
    ifupdown) check_tool 1 ;;
    ifupdown2) check_tool 2 ;;
    ha | mtu | streams | flows | slow) node=node3; "check_$part" ;;
    esac
done
