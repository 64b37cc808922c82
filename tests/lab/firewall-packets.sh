#!/bin/bash
# The firewall's promises, on real packets: no unfiltered instant, connections that survive a migration, a broken file that
# opens nothing, no lock-out, and simulate against the kernel. Also without quorum, and on a node that was off.
# firewall-packets.sh BUILD [ROUNDS [CONNECTIONS]]: a round is a start and a migration.
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/lab/firewall-lib.sh
. "$(dirname "$0")/firewall-lib.sh"
rounds=${2:-1} connections=${3:-200}
firewall_lab_up 3
# Idle UDP flows would expire after 30 s, which a migration can take on a busy machine.
for node in node1 node2; do on $node sh -c 'echo 900 > /proc/sys/net/netfilter/nf_conntrack_udp_timeout'; done

rules=('[OPTIONS]' 'enable: 1' '[IPSET ipfilter-net0]' 198.51.100.200 fd00:77::100
    '[RULES]' 'OUT DROP -p udp -dport 9' 'IN DROP -p udp -dport 9' 'IN ACCEPT -p udp -dport 7')
seen() { on node1 cat /mnt/shared/seen; }
allowed_count() { seen | grep -c "^$1 tap100i0 7\$"; }
has_more() { [ "$(allowed_count "$1")" -gt "$2" ]; }
stream_arrives() { within 30 has_more "$1" "$(allowed_count "$1")"; } # NODE: at VM 100 there
watch_stream() { packets_in_background "$1" watch /mnt/shared/seen; }
has_watchers() { [ "$(seen | grep -c watches)" = "$1" ]; }

firewall_vm node1 100 && firewall_vm node1 101 && on node1 qm start 101 > /dev/null
write node1 firewall/100.fw "${rules[@]}"
write node1 firewall/101.fw '[OPTIONS]' 'enable: 1' '[RULES]' 'IN ACCEPT -p tcp -dport 80 -log info'
same "$(reaches node1 outside vm101 tcp 22 80)" "22 80" "nothing is filtered while the firewall is off"
! has_rules node1;                              ok "and the kernel has no rules"
change node1 set /cluster/firewall/options --enable 1
same "$(reaches node1 outside vm101 tcp 22 80)" 80 "a running VM is filtered when the firewall is switched on"
soon 30 "*101 6 tap101i0-IN * ACCEPT: IN=fwbr101i0 * SRC=198.51.100.9 * DPT=80 SYN RULE=firewall/101.fw:4*" \
    "a rule logs its packets" on node1 cat /var/log/pve-firewall.log

# --- no unfiltered instant, and connections survive
for node in node1 node2 node3; do watch_stream $node; done
within 30 has_watchers 3
packets_in_background node3 stream vm100
here=node1 there=node2 flowing=0
for round in $(seq "$rounds"); do
    on "$here" qm stop 100 > /dev/null && on "$here" qm start 100 > /dev/null && stream_arrives "$here" || flowing=1
    opened=$(packets "$here" connect vm100 "$connections")
    said=$(on "$here" qm migrate 100 "$there" --online 2>&1) && stream_arrives "$there" || flowing=1
    same "$opened $(packets "$there" poke vm100 "$connections")" "$connections $connections" \
        "round $round: $connections idle connections survive a live migration" || echo "$said"
    read -r here there <<< "$there $here"
done
lab_result $flowing "allowed packets reach the VM after each start and migration"
is "$said" "*on tcp:*:600[0-5][0-9] *" "the migration uses a port from 60000 to 60050"
soon 30 "" "the source's conntrack entries are removed" on "$there" sh -c 'conntrack -L 2> /dev/null | grep -w dport=443'
[ "$here" = node2 ] || on node1 qm migrate 100 node2 --online > /dev/null
same "$(packets node2 spoof vm100)" "arp-probe arp tagged plain" "forged addresses and VLAN tags do not get past the rules"
on node2 nft flush ruleset && enforced node2 && stream_arrives node2; ok "packets pass again after a flush"

on node2 qm set 100 --net1 "$(firewall_nic 100 firewall=1)" > /dev/null
same "$(master_of node2 tap100i1) $(master_of node2 fwpr100p1)" "fwbr100i1 vmbr0" "a hot-plugged NIC is filtered"
on node1 qm set 101 --net0 "$(firewall_nic 101)" > /dev/null
same "$(reaches node1 outside vm101 tcp 22 80)" "22 80" "firewall=0 takes effect on a running VM"
netd_service node1 stop
is "$(on node1 qm set 101 --net0 "$(firewall_nic 101 firewall=1)" 2>&1)" "*quorate-netd did not respond in time*" \
    "without quorate-netd a NIC cannot get its filter"
soon 30 "stopped current current" "the other nodes see that the daemon has exited" statuses node2
is "$(on node2 qm migrate 100 node1 --online 2>&1)" "*node 'node1' cannot apply the firewall: quorate-netd is not running*" \
    "and no filtered VM migrates there"
netd_service node1 start && enforced node1
on node1 qm set 101 --net0 "$(firewall_nic 101 firewall=1)" > /dev/null
same "$(reaches node1 outside vm101 tcp 22 80)" 80 "firewall=1 takes effect on a running VM"

daemons stop netd node3
write node1 firewall/101.fw '[OPTIONS]' 'enable: 1' '[RULES]' 'IN ACCEPT -p tcp -dport 80'
soon 30 "current current behind" "a node whose daemon hangs is reported as behind" statuses node1
daemons start netd node3

# --- a broken file opens and locks nothing, also after a failover
write node1 firewall/100.fw '[OPTIONS]' 'enable: 1' '[RULES]' 'IN DORP -p udp -dport 9' 'IN ACCEPT'
soon 30 "*firewall/100.fw:4: *" "a broken file is reported" on node2 pve-firewall status
same "$(reaches node2 outside vm100 udp 8 7)" 7 "and its last good version stays in force"

on node1 pve-firewall stop
same "$(reaches node1 outside vm101 tcp 22 80)" "22 80" "stop removes the rules of the node's VMs"
soon 30 "*cannot apply the firewall: it is stopped*" "a migration to a stopped firewall is refused" \
    on node2 qm migrate 100 node1 --online
with_master node3 on node1 ha-manager add vm:100
within 60 ha_has_started node2 100
on node1 ha-manager rules add node-affinity prefer --resources vm:100 --nodes node2:2,node1:1
soon 30 "*node1*cannot apply the firewall*" "HA knows that the node cannot filter" on node3 ha-manager explain vm:100
lab power off node2
within 60 guest_runs_on 100 node3 && stream_arrives node3; ok "the VM fails over to the node that can filter"
on node1 ha-manager rules remove prefer && on node1 ha-manager set vm:100 --state stopped
on node1 pve-firewall start

# --- a node that was off
write node1 firewall/100.fw "${rules[@]}"
write node1 firewall/102.fw '[OPTIONS]' 'enable: 1' '[RULES]' 'IN ACCEPT -p tcp -dport 443'
firewall_vm node1 102 && on node1 qm set 102 --onboot 1 > /dev/null
on node1 mv /etc/pve/nodes/node1/qemu-server/102.conf /etc/pve/nodes/node2/qemu-server/
lab power on node2
within 60 guest_runs_on 102 node2
soon 30 443 "a node that was off starts its first VM under the current rules" reaches node2 outside vm102 tcp 80 443
within 60 guest_is_nowhere 100 && on node1 ha-manager remove vm:100
same "$(seen | grep 'tap100i. 9$' | sort | uniq -c)" "" "no forbidden packet has reached the VM at any time"

# --- no lock-out by accident
change node1 create /cluster/firewall/rules --type in --action ACCEPT --proto tcp --dport 23 --enable 1
change node1 create /cluster/firewall/rules --type in --action DROP --enable 1 --revert-after 900
soon 30 "current current current" "a rule that drops everything leaves the nodes connected" statuses node2
same "$(reaches node1 outside vm101 tcp 80)|$(reaches node1 outside host tcp 23)" "80|" "and applies to the hosts, not to VMs"
on node1 pvesh set /cluster/firewall/rules/0 --comment "a later change restarts the timer" --revert-after 1 2> /dev/null
can_ssh() { on node2 timeout 1 bash -c ': < /dev/tcp/10.77.0.1/22' 2>&1 | grep -q refused; }
within 30 can_ssh;                              ok "it is undone unless it is confirmed"
same "$(on node1 pvesh get /cluster/firewall/rules --output-format json | jq -c 'map(.action)')" '["ACCEPT"]' "also in the file"

on node1 nft flush ruleset
soon 30 80 "the rules are restored after a flush" reaches node1 outside vm101 tcp 22 80

lab partition node1 node2,node3
within 60 eval '! node_is_quorate node1'
! on node1 pvesh set /nodes/node1/qemu/101/firewall/options --enable 0 2> /dev/null; ok "without quorum a change is refused"
on node1 nft delete table inet quorate
soon 30 80 "and the rules stay in force" reaches node1 outside vm101 tcp 22 80
lab heal
within 60 lab_is_whole && caught_up node1

# --- simulate agrees with the kernel
on node3 qm migrate 100 node1 > /dev/null && on node1 qm set 100 --delete net1 > /dev/null && on node1 qm start 100 > /dev/null
on node3 touch /run/stream.stop && within 30 on node3 test ! -e /run/stream.stop
is "$(packets node1 compare 1 50 2>&1)" "50 packets: *" "simulate agrees with the kernel on generated rules and packets"
