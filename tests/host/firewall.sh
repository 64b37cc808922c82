#!/bin/bash
# The firewall on Debian's kernel: modules and sysctls, filtered NICs with a VLAN tag or trunks, and a reboot.
# shellcheck source=tests/host/lib.sh
. "$(dirname "$0")/lib.sh"
bed_up 1 --storage ''

write() { printf '%s\n' "${@:2}" | lab exec node1 -- tee "$1" > /dev/null; }
port_of() { on node1 ip -br link show master "$1" up | grep -q "^$2[ @]"; } # BRIDGE INTERFACE

# Bridge vmbr8 is plain and vmbr9 is VLAN-aware. Behind the uplink of each, VLANs 5 and 6 have a sender. Its MAC address
# is explicit: udev would otherwise change it, which flushes the neighbour entries.
make_bridges() {
    # shellcheck disable=SC2016 # for the host
    on node1 sh -ec 'for n in 8 9; do
        echo "link add vmbr$n type bridge vlan_filtering $((n - 8))"
        echo "link add up$n type veth peer name far$n address 02:00:00:00:00:0$n"
        echo "link set up$n master vmbr$n up"
        echo "link set vmbr$n up"
        echo "link set far$n up"
        for vlan in 5 6; do
            echo "link add link far$n name far$n.$vlan up type vlan id $vlan"
            echo "address add 10.$n.$vlan.1/24 dev far$n.$vlan"
            echo "neigh add 10.$n.$vlan.2 lladdr 02:00:00:00:01:30 dev far$n.$vlan"
        done
    done | ip -batch -
    bridge vlan add dev up9 vid 5-6'
}

# arriving: sends UDP to ports 7 and 9 in each VLAN of each bridge, and prints "TAP:ADDRESS:PORT" of what leaves through a tap
arriving() {
    # shellcheck disable=SC2016 # for the host
    on node1 bash -ec '{
        echo "table netdev probe { set seen { type ifname . ipv4_addr . inet_service; flags dynamic; }"
        for tap in tap130i{0,1,2}; do
            echo "chain $tap { type filter hook egress device $tap priority 0;
                meta protocol ip udp dport { 7, 9 } add @seen { oifname . ip daddr . udp dport }; }"
        done
        echo "}"
    } | nft -f -
    for target in 10.{8,9}.{5,6}.2/{9,7}; do echo x > "/dev/udp/$target"; done
    sleep 1
    nft -j list set netdev probe seen
    nft delete table netdev probe' | jq -r '[.. | .concat? // empty | map(tostring) | join(":")] | sort | join(" ")'
}
expected="tap130i0:10.8.5.2:7 tap130i1:10.9.5.2:7 tap130i2:10.9.6.2:7"

on node1 mkdir -p /etc/pve/firewall
write /etc/pve/firewall/130.fw '[OPTIONS]' 'enable: 1' '[RULES]' 'IN ACCEPT -p udp -dport 7'
write /etc/pve/nodes/node1/host.fw '[OPTIONS]' 'nf_conntrack_max: 300000' 'nf_conntrack_helpers: ftp' '[RULES]' 'IN ACCEPT -i control'
on node1 test ! -e /sys/module/br_netfilter;    ok "br_netfilter is not loaded while the firewall is off"
write /etc/pve/firewall/cluster.fw '[OPTIONS]' 'enable: 1'
soon 300 "*enabled/running*node1: current" "the firewall is switched on" on node1 pve-firewall status
same "$(on node1 sysctl -n net.bridge.bridge-nf-call-iptables net.netfilter.nf_conntrack_max | xargs)" "0 300000" \
    "its modules are loaded and its sysctls set"

nic=virtio=02:00:00:00:01:30,firewall=1
make_bridges
on node1 qm create 130 --memory 16 --vga none --startup down=1 "${guest_idle[@]}" \
    --net0 $nic,bridge=vmbr8,tag=5 --net1 $nic,bridge=vmbr9,tag=5 --net2 $nic,bridge=vmbr9,trunks=6
on node1 qm start 130;                          ok "a VM starts with tagged and filtered NICs" || exit
port_of vmbr8v5 fwpr130p0 && port_of vmbr9 fwpr130p1 && port_of fwbr130i1 tap130i1; ok "its veth ends are on the bridges"
same "$(arriving)" "$expected" "each NIC gets the allowed packets of its own VLAN, and no others"
on node1 qm stop 130

write /etc/network/if-pre-up.d/note-rules '#!/bin/sh' '[ -e /run/rules-at-ifup ] || nft list ruleset > /run/rules-at-ifup'
on node1 chmod +x /etc/network/if-pre-up.d/note-rules
on node1 sync
lab power off node1
rejoin node1;                                   ok "the node boots with the firewall on" || exit
is "$(on node1 cat /run/rules-at-ifup)" "*chain host.in*policy:policy_in*" "its rules are in force before its first interface is up"
make_bridges
on node1 qm start 130
same "$(arriving)" "$expected" "the VM is filtered as before"
on node1 qm stop 130
same "$(on node1 ip -br link | grep -c '^fw')" 0 "a stopped VM leaves no firewall device"
