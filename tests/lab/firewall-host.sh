#!/bin/bash
# The firewall on one node, on real packets: simulate against the kernel on many generated rules, counters, limits, host options,
# edits by hand, restarts of quorate-netd, and the 120 s of an edit that locks the clients out.
# firewall-host.sh BUILD [RULESETS]: each is tried with 100 packets.
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/lab/firewall-lib.sh
. "$(dirname "$0")/firewall-lib.sh"
rulesets=${2:-10}
firewall_lab_up 1 --profile steady

on_rules=('[OPTIONS]' 'enable: 1' '[RULES]')
host_fw=nodes/node1/host.fw
status() { on node1 pve-firewall status 2>&1; }
counted() { on node1 pvesh get /nodes/node1/qemu/100/firewall/rules --counters 1 --output-format json | jq -c 'map(.packets)'; }

firewall_vm node1 100 && firewall_vm node1 101 ""
on node1 qm start 100 > /dev/null && on node1 qm start 101 > /dev/null
write node1 firewall/cluster.fw "${on_rules[@]}"
write node1 firewall/101.fw "${on_rules[@]}" 'IN ACCEPT -p tcp -dport 80'
# As for a VM that an older version has started.
on node1 sed -i 's/bridge=vmbr0/&,firewall=1/' /etc/pve/qemu-server/101.conf
soon 30 80 "a running VM whose tap is on the bridge gets its filter" reaches node1 outside vm101 tcp 22 80

on node1 sh -ec 'pvesh create /cluster/sdn/zones --zone lab --type simple; pvesh create /cluster/sdn/vnets --vnet inner --zone lab
    pvesh create /cluster/sdn/vnets/inner/subnets --type subnet --subnet 10.20.0.0/24 --gateway 10.20.0.1 \
        --dhcp-range start-address=10.20.0.10,end-address=10.20.0.99
    pvesh create /cluster/sdn/vnets/inner/subnets --type subnet --subnet fd20::/64 --gateway fd20::1
    pvesh set /cluster/sdn' > /dev/null
for seed in $(seq 101 $((100 + rulesets))); do
    said=$(packets node1 compare "$seed" 100 2>&1)
    is "$said" "100 packets: *" "simulate agrees with the kernel, seed $seed (${said##*: })"
done
on node1 rm -f /etc/pve/$host_fw /etc/pve/sdn/firewall/inner.fw
write node1 firewall/100.fw "${on_rules[@]}" 'IN ACCEPT -p tcp -dport 81' 'IN ACCEPT -p tcp -dport 82'
write node1 firewall/101.fw "${on_rules[@]}"
within 30 on node1 test ! -e /etc/pve/firewall/.good/host.node1.fw; ok "a removed file loses its good version"
write node1 firewall/cluster.fw "${on_rules[@]}"
enforced node1

# --- counters and restarts
reaches node1 outside vm100 tcp 81 82 82 > /dev/null
on node1 pvesh create /nodes/node1/qemu/100/firewall/rules --type in --action ACCEPT --proto tcp --dport 83 --enable 1
same "$(counted)" "[0,1,2]" "counters move with their rules"
packets node1 connect vm100 20 > /dev/null
on node1 pve-firewall restart
same "$(counted) $(packets node1 poke vm100 20)" "[0,1,2] 20" "pve-firewall restart keeps counters and connections"
netd_service node1 stop
same "$(reaches node1 outside vm100 tcp 80 83)" 83 "the rules stay when quorate-netd exits"
netd_service node1 start
enforced node1
same "$(counted) $(packets node1 poke vm100 20)" "[1,1,2] 20" "and its restart keeps counters and connections"
on node1 nft insert rule inet quorate vm100i0.in accept
soon 30 83 "a rule that another program inserts is removed" reaches node1 outside vm100 tcp 80 83
on node1 nft add table inet other && on node1 pve-firewall stop && on node1 pve-firewall start
on node1 nft list table inet other > /dev/null; ok "other tables are left alone"

write node1 firewall/101.fw '[OPTIONS]' 'enable: 1' 'policy_in: REJECT'
enforced node1
same "$(packets node1 reset outside vm150 vm101)" vm101 "REJECT resets the VM's own connections, not those that are flooded to it"

write node1 firewall/cluster.fw "${on_rules[@]}" '[group noisy]' 'IN DROP -p tcp -dport 84 -log notice'
write node1 firewall/101.fw "${on_rules[@]}" 'GROUP noisy'
enforced node1 && reaches node1 outside vm101 tcp 84 > /dev/null
soon 30 "*101 5 tap101i0-IN * DROP: * DPT=84 SYN RULE=firewall/cluster.fw:5*" "a rule of a group logs for the VM" \
    on node1 pvesh get /nodes/node1/qemu/101/firewall/log --limit 0 --output-format json
write node1 firewall/101.fw "${on_rules[@]}"

# --- the limit of a VM
on node1 sh -c '{ printf "[OPTIONS]\nenable: 1\n[RULES]\nIN ACCEPT -p tcp -dport "; seq -s , 50000; } > /etc/pve/firewall/102.fw'
mapfile -t nics < <(for n in {0..10}; do echo "net$n: virtio=02:00:00:00:02:$((10 + n)),bridge=vmbr0,firewall=1"; done)
write node1 qemu-server/102.conf "${nics[@]}"
soon 30 "*firewall/102.fw:1: the firewall of VM 102 expands to 550000 *" "too many rules of a VM are reported" status
on node1 nft delete table inet quorate
soon 30 83 "the other rules stay in force, and are repaired" reaches node1 outside vm100 tcp 80 83
on node1 rm /etc/pve/qemu-server/102.conf /etc/pve/firewall/102.fw
enforced node1;                                 ok "until the ruleset is small enough"

# --- files that are removed or broken
emptied_ms=$(now_ms)
on node1 sh -c ': > /etc/pve/firewall/100.fw'
soon 30 "80 83" "an emptied file counts as removed" reaches node1 outside vm100 tcp 80 83
[ $(($(now_ms) - emptied_ms)) -ge 2000 ];       ok "but only after 2 s"
write node1 firewall/100.fw "${on_rules[@]}" 'IN ACCEPT -p tcp -dport 81' 'IN DROP -dport' 'IN ACCEPT -p tcp -dport 82'
soon 30 81 "without a good version, a broken line drops what reaches it" reaches node1 outside vm100 tcp 80 81 82
on node1 qm stop 100 > /dev/null
is "$(on node1 qm start 100 2>&1)" "*WARN: firewall/100.fw:5: *" "the error is in the log of a start"
is "$(on node1 pvesh get /cluster/log --output-format json)" "*firewall/100.fw:5: *" "and in the cluster log"
write node1 firewall/100.fw '[OPTIONS]' 'enable: 1' 'layer2_protocols: 802_1Q'
enforced node1
same "$(packets node1 spoof vm100)" "foreign-ip foreign-arp-tagged forbidden-tagged tagged plain" \
    "layer2_protocols drops the Ethernet types that it does not list"

# --- host options
write node1 $host_fw '[OPTIONS]' 'protection_synflood: 1' 'protection_synflood_rate: 1' 'protection_synflood_burst: 3' \
    'nf_conntrack_tcp_timeout_established: 8000' 'nf_conntrack_helpers: tftp' 'log_nf_conntrack: 1' \
    '[RULES]' 'IN ACCEPT -p tcp -dport 1:20' 'IN ACCEPT -p udp -dport 69'
enforced node1
is "$(reaches node1 outside host tcp {1..20} | wc -w)" "[3-9]" "SYN flood protection lets the burst pass and drops the rest"
same "$(on node1 cat /proc/sys/net/netfilter/nf_conntrack_tcp_timeout_established)" 8000 "conntrack timeouts are set"
reaches node1 outside host udp 69 > /dev/null
is "$(on node1 conntrack -L -p udp --dport 69 2> /dev/null)" "*helper=tftp*" "a conntrack helper follows its port"
soon 30 "*NEW*udp*dport=69*" "log_nf_conntrack logs new connections" on node1 cat /var/log/pve-firewall.log
on node1 truncate -s 16M /var/log/pve-firewall.log && reaches node1 outside host udp 69 > /dev/null
within 30 on node1 test -s /var/log/pve-firewall.log.1; ok "a full log is rotated"
write node1 $host_fw '[RULES]' 'IN ACCEPT -source 203.0.113.0/24 -p tcp -dport 8006'

# --- a vnet with rules
on node1 mkdir -p /etc/pve/sdn/firewall
write node1 firewall/100.fw "${on_rules[@]}" 'OUT DROP -p udp -dport 8'
write node1 firewall/cluster.fw '[OPTIONS]' 'enable: 1' 'policy_forward: DROP'
write node1 sdn/firewall/inner.fw '[OPTIONS]' 'enable: 1' '[RULES]' 'FORWARD DROP -p udp -dport 9'
on node1 qm set 100 --net0 e1000=02:00:00:00:01:00,bridge=inner,firewall=1 > /dev/null
on node1 qm set 101 --net0 e1000=02:00:00:00:01:01,bridge=inner > /dev/null
soon 30 7 "a vnet's rules apply after the VM's, and the host's forward policy does not" reaches node1 vm100 vm101 udp 9 8 7
is "$(on node1 bash -c 'echo > /dev/udp/10.20.0.9/7 && echo sent; echo > /dev/udp/10.20.0.9/9' 2>&1)" "sent*not permitted" \
    "they also apply between the vnet and the host"
write node1 sdn/firewall/inner.fw '[OPTIONS]' 'enable: 0'
soon 30 "9 7" "without rules a vnet passes everything" reaches node1 vm100 vm101 udp 9 8 7
on node1 qm set 101 --net0 "$(firewall_nic 101 firewall=1)" > /dev/null

# --- an edit by hand that locks the clients out
on node1 sh -ec 'ip netns add client; ip link add client type veth peer name eth0 netns client
    ip address add 203.0.113.1/24 dev client; ip link set client up
    ip -n client address add 203.0.113.2/24 dev eth0; ip -n client link set eth0 up
    touch /run/client; mount --bind /run/netns/client /run/client'
as_client() { on node1 nsenter --net=/run/client "$@"; }
can_connect() { as_client timeout 1 bash -c ': < /dev/tcp/203.0.113.1/8006'; }
revert_at() { firewall_status node1 | jq '.[0].revert_at'; }
on node1 sh -c 'setsid python3 -c "import socket, time; s = socket.create_server((\"\", 22)); time.sleep(999)" > /dev/null 2>&1 &'
lock_out() { write node1 $host_fw '[RULES]' "IN DROP -source 203.0.113.0/24 # $1"; }
let_in() { write node1 $host_fw '[RULES]' 'IN ACCEPT -source 203.0.113.0/24'; }
let_in
within 30 as_client timeout 1 bash -c ': < /dev/tcp/203.0.113.1/22'
as_client sh -c 'setsid bash -c "exec 3< /dev/tcp/203.0.113.1/22 sleep 999" > /dev/null 2>&1 &'
within 30 on node1 sh -c 'ss -Htn state established sport = :22 | grep .'

lock_out first
soon 30 "[0-9]*" "an edit that refuses every client starts a timer" revert_at
let_in
soon 30 null "an edit that lets them in again ends it" revert_at
lock_out second
within 30 lab_says "[0-9]*" revert_at && on node1 pve-firewall confirm
soon 30 null "so does pve-firewall confirm" revert_at
! can_connect;                                  ok "which keeps the edit"
let_in
within 30 can_connect && lock_out third && within 30 lab_says "[0-9]*" revert_at
daemons restart netd node1
during 100 eval '! can_connect';                ok "an unconfirmed edit is in force at first"
within 60 can_connect;                          ok "and after 120 s the good version is back"
is "$(on node1 cat /etc/pve/$host_fw)" "*third" "the file is left alone"
is "$(status)" "*$host_fw:1: this edit refuses every client*" "and reported"
let_in
enforced node1;                                 ok "until it is corrected"

# --- switching off
write node1 firewall/cluster.fw '[OPTIONS]' 'enable: 0'
within 30 eval '! has_rules node1';             ok "switching the firewall off removes its tables"
same "$(reaches node1 outside vm101 tcp 22)" 22 "and its VMs stay connected"
on node1 test ! -e /var/lib/quorate/firewall.nft; ok "no rules are left for the next boot"
