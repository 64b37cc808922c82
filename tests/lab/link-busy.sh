#!/bin/bash
# Other traffic overloads the switch port of a node's only link. As long as Corosync copes, the node stays.
# shellcheck disable=SC2317 # functions for `during`
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/lab/link-lib.sh
. "$(dirname "$0")/link-lib.sh"
lab_up 3 --profile steady

dir=${QUORATE_LAB_DIR:-/var/lib/quorate-lab}/$LAB_NAME
switch_tc() { nsenter -t "$(cut -d ' ' -f 1 "$dir/switch.pid")" -n tc "$@"; }
prefer() { switch_tc filter del dev node3.0 parent 1: && switch_tc filter add dev node3.0 parent 1: protocol ip u32 "$@" flowid 1:1; }
logged() { cat "$dir"/nodes/*/disk/var-log/quorate/quorate-cfsd.log | grep -E "$1"; }
marks() { on node1 ss -Huan --tos "src 10.77.0.1:$1 or src 0.0.0.0:$1" | grep -oE '(tos|class_id):[0-9a-fx]+' | xargs; }

# 16 Mbit/s for 15 s towards a port of 4 Mbit/s
overload() {
    on node1 python3 -c 'import socket, time
sender, began = socket.socket(type=socket.SOCK_DGRAM), time.monotonic()
for sent in range(15 * 1600):
    sender.sendto(bytes(1250), ("10.77.0.3", 9))
    time.sleep(max(0, began + sent / 1600 - time.monotonic()))'
}

is "$(marks 5405)" "tos:0x10*" "Corosync marks its packets"
same "$(marks 5404)" "$(marks 5405)" "the probes have the same marks"

for n in 1 2 3; do lab link down "node$n" 1; done
switch_tc qdisc add dev node3.0 root handle 1: htb default 2 || lab_skip "the kernel has no htb queueing discipline"
for class in 1 2; do switch_tc class add dev node3.0 parent 1: classid "1:$class" htb rate 4mbit; done
switch_tc qdisc add dev node3.0 parent 1:2 bfifo limit 24k
guest_create_idle node3 100 && on node3 ha-manager add vm:100 && within 90 ha_has_started node3 100 && within 60 guest_runs_on 100 node3
ok "node3 has an HA VM"
# ARP is never preferred. With these times, the overload outlasts every entry that nothing confirms.
for n in 1 2 3; do on "node$n" ip ntable change name arp_cache dev vmbr0 base_reachable 6000; done
before="$(membership_changes node1) $(lab history 100)"

prefer match ip tos 0x10 0xfc && overload
ok "a switch prefers marked packets, and drops others"
same "$(logged 'has an MTU|has packet loss')" "" "no fault is reported"

prefer match ip dport 5405 0xffff && overload
ok "a switch prefers Corosync's port alone"
is "$(logged 'has packet loss')" "*link 0 *has packet loss*" "the loss of probes is reported"
same "$(logged 'has an MTU')" "" "but not as an MTU"
same "$(membership_changes node1) $(lab history 100)" "$before" "node3 has stayed, and its VM was not interrupted"
