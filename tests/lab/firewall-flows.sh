#!/bin/bash
# HA's probes pass the firewalls of host and VM, and open nothing else. A probe that a packet filter blocks kills no VM, and the
# doctor prints the command that ends it. firewall-flows.sh BUILD [short]
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/lab/firewall-lib.sh
. "$(dirname "$0")/firewall-lib.sh"
firewall_lab_up 2
address=$(guest_address 100)

set_probe() { on node1 ha-manager set vm:100 --probe "tcp,address=$1,port=$2,interval=1,timeout=3,failures=2,grace=0"; }
responses() { on "$1" cat /run/responses 2> /dev/null | grep -c "^$2\$"; } # NODE PORT
has_more() { [ "$(responses "$1" "$2")" -gt "$3" ]; }
probe_passes() { within 60 has_more "$1" "$2" $(($(responses "$1" "$2") + 1)); } # NODE PORT
host_connects() { on "$1" timeout 1 bash -c ": > /dev/tcp/$address/$2" 2> /dev/null; }
lrm_log() { on "$1" cat /var/log/quorate/quorate-lrmd.log; }
run_command() { on "$1" sh -ec "$(findings node1 "$2" "node=$1" command)"; } # NODE KIND
keeps_running() { [ "$(guest_processes 100)" = "$process" ]; }
# Two failed checks take 6 s.
is_excused() { # NODE CAUSE NAME
    soon 60 "*VM 100: the health probe does not count, because $2*" "$3" lrm_log "$1"
    during 8 keeps_running; ok "the VM keeps running"
}
is_spared() { is_excused "$1" "it is $2" "$3"; }

for node in node1 node2; do packets_in_background "$node" serve vm100 "$address"; done
firewall_vm node1 100
write node1 firewall/100.fw '[OPTIONS]' 'enable: 1' 'policy_out: DROP'
change node1 set /cluster/firewall/options --enable 1 --policy_out DROP --confirm 1
on node1 ha-manager add vm:100
within 120 ha_has_started node1 100; ok "an HA VM runs behind firewalls that drop everything" || exit

set_probe "$address" 80
probe_passes node1 80;                          ok "a new probe passes both"
! host_connects node1 80;                       ok "other programs of the host do not"
set_probe "$address" 81
probe_passes node1 81;                          ok "a changed probe passes"
# If an earlier test on this lab has cut node2's power, its old lease has to expire first.
migrate() { on node1 ha-manager migrate vm:100 node2 > /dev/null && within 40 ha_has_started node2 100; }
migrate || migrate
probe_passes node2 81;                          ok "it passes after a migration"
same "$(findings node1 firewall)" "" "the verdict finds nothing"
process=$(guest_processes 100)

block=(create /cluster/firewall/rules --type out --action REJECT --dest "$address" --enable 1)
is "$(change node1 "${block[@]}")" "*would cut off the health probe of VM 100*port 81*" "a rule that blocks the probe is refused"
change node1 "${block[@]}" --confirm 1
is_spared node2 "rejected by firewall/cluster.fw:" "once it is confirmed, the probe does not count"
is "$(findings node1 firewall cause=probe vmid node rule)" "100 node2 *firewall/cluster.fw:*" "the verdict reports it"
on node2 sh -ec "$(findings node1 firewall remedy | sed 's/^Run: //')" && probe_passes node2 81
ok "its command lets the probe pass"
same "$(findings node1 firewall)" "" "and ends the finding"

# check_foreign PATTERN NAME: node2 has got a foreign rule
check_foreign() {
    soon 60 "$1 drops the *packets of VMs with firewall=1*" "the verdict reports $2" findings node1 foreign-firewall node=node2 reason
    keeps_running;                              ok "the VM keeps running"
    run_command node2 foreign-firewall && probe_passes node2 81; ok "its command lets packets pass"
    soon 60 "" "and ends the finding" findings node1 foreign-firewall
}

if [ "${2:-}" != short ]; then
    for tool in iptables-nft iptables-legacy; do
        on node2 sh -ec "$tool -N DOCKER-USER; $tool -A FORWARD -j DOCKER-USER; $tool -A FORWARD -i docker0 -j ACCEPT; $tool -P FORWARD DROP"
        check_foreign "the chain FORWARD of $tool" "Docker's policy in $tool"
    done
    on node2 nft 'add table inet other; add chain inet other pass { type filter hook forward priority 0; }; add rule inet other pass reject'
    check_foreign "the chain pass of the nftables table 'inet other'" "a rule of nftables"

    on node2 nft 'add table inet egress; add chain inet egress out { type filter hook output priority 0; }
        add rule inet egress out ct state established,related accept; add rule inet egress out meta l4proto { tcp, udp } accept
        add rule inet egress out oifname "vmbr0" drop'
    soon 60 "the chain out of *'inet egress' drops the connections that the node opens on vmbr0, unless*" \
        "the verdict reports an output chain" findings node1 foreign-output node=node2 reason
    run_command node2 foreign-output
    soon 60 "" "its command ends the finding" findings node1 foreign-output
    on node2 nft delete table inet egress

    on node2 iptables-nft -A OUTPUT -p tcp -d "$address" --dport 81 -m conntrack --ctstate NEW -j DROP
    is_spared node2 "dropped by an output rule" "a probe that another program's output chain drops does not count"
    on node2 ip link add vmbr7 type bridge && on node2 ip link set vmbr7 up
    on node2 qm set 100 --net1 virtio,bridge=vmbr7,link_down=1 > /dev/null
    on node2 sh -c 'touch /run/hang; iptables-nft -F OUTPUT'
    is_excused node2 "net1 has link_down" "a failure after a NIC has got link_down does not count"
    on node2 rm /run/hang && probe_passes node2 81
    on node2 sh -c 'ip link delete vmbr7; touch /run/hang'
    is_excused node2 "VM 100 net1 has no network: bridge 'vmbr7' does not exist" "nor does one while a bridge is missing"
    on node2 rm /run/hang && probe_passes node2 81
    # net1 keeps link_down, and the probe passes without it.
    on node2 ip link add vmbr7 type bridge && on node2 ip link set vmbr7 up

    write node1 firewall/100.fw '[OPTIONS]' 'enable: 1' '[IPSET ipfilter-net0]' 10.77.0.99
    enforced node2 && on node2 ip neighbor flush to "$address"
    is_spared node2 "dropped by builtin:ipfilter" "a probe that the IP filter blocks does not count"
    is "$(findings node1 firewall remedy)" "Add $address to the IP set*" "the verdict names the remedy"
    write node1 firewall/100.fw '[OPTIONS]' 'enable: 1'
    probe_passes node2 81

    netd_service node2 stop && on node2 nft flush ruleset
    is_spared node2 "judged by unknown rules" "nor does one count while quorate-netd is down and the guard drops everything"
    netd_service node2 start

    # node1 routes between node2 and an address of the VM in another network.
    change node1 set /cluster/firewall/options --policy_out ACCEPT
    packets_in_background node2 serve vm100 203.0.113.5
    on node1 sh -ec 'ip address add 203.0.113.1/24 dev vmbr0; cd /proc/sys/net/ipv4
        echo 1 > ip_forward; echo 0 | tee conf/*/send_redirects > /dev/null'
    on node2 ip route add 203.0.113.0/24 via 10.77.0.1
    set_probe 203.0.113.5 82
    probe_passes node2 82;                      ok "a probe passes after a detour through a router"
    on node2 sh -ec 'ip address add 198.51.100.2/24 dev vmbr7; ip route replace 203.0.113.0/24 via 198.51.100.1'
    is_excused node2 "this node's route to 203.0.113.5 has changed" "a probe that takes a wrong route does not count"
    on node2 ip route replace 203.0.113.0/24 via 10.77.0.1 && probe_passes node2 82
    keeps_running;                              ok "the VM was never restarted"

    on node2 touch /run/hang
    soon 60 "*vm:100: *tcp probe*reset 1 within an hour*" "a guest that hangs behind the firewall is still reset" lrm_log node2
fi
on node1 ha-manager remove vm:100
for node in node1 node2; do on "$node" touch /run/serve.stop; done
change node1 set /cluster/firewall/options --enable 0

if [ "${2:-}" != short ]; then
    firewall_vm node1 101 firewall=0 && on node1 qm start 101 > /dev/null
    on node1 sh -ec 'echo 1 > /proc/sys/net/bridge/bridge-nf-call-iptables; iptables-nft -P FORWARD DROP'
    same "$(reaches node1 outside vm101 tcp 80)" "" "with br_netfilter, Docker's policy also cuts off a VM without a firewall"
    soon 60 "*IPv4 packets of VMs on vmbr0" "the verdict reports it" findings node1 foreign-firewall node=node1 reason
    run_command node1 foreign-firewall
    same "$(reaches node1 outside vm101 tcp 80)" 80 "its command ends it"
fi
