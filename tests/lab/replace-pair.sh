#!/bin/bash
# Two nodes and a witness on node3: node2 is replaced, at its old address and at a new one, while node1 runs an HA VM.
# The firewall is on. No network change on node1 meanwhile may cost it the witness or its own address.
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/network-lib.sh"
network_unpack
lab_up 3 --no-cluster --profile steady

witnessd='quorate-witnessd --state /var/lib/quorate/witness'
run() { on "$@" 2>&1; echo "exit $?"; }
join() { run node2 pvecm add 10.77.0.1 --token "$(on node1 pvecm token)" --link0 "$@"; }
conf() { on node1 sed /config_version/d /etc/pve/corosync.conf; }
reinstall() { lab reinstall node2 && lab power on node2 && within 120 on node2 test -e /etc/pve/nodes/node2/pve-ssl.pem; }
fail_node2() { lab power off node2 && within 90 lab_says '*granted quorum to this half*' on node1 pvecm status; }

on node1 pvecm create pair --link0 10.77.0.1 > /dev/null && join 10.77.0.2 > /dev/null && lab_set_tolerance node1 &&
    caught_up node1 node2
token=$(on node3 sh -c "$witnessd setup 10.77.1.3")
on node3 sh -c "setsid $witnessd > /var/log/quorate/witness.log 2>&1 &"
within 30 lab_says '*LISTEN*' on node3 ss -Hltn 'sport = 5407' && on node1 pvecm qdevice setup "$token" > /dev/null &&
    on node2 pvesm add dir shared --path /mnt/shared --shared 1 --content images &&
    guest_create_idle node2 100 > /dev/null && on node2 ha-manager add vm:100 && within 90 ha_has_started node2 100 &&
    fail_node2 && within 90 guest_runs_on 100 node1
ok "node1 has recovered an HA VM, with quorum from the witness" || exit
process=$(guest_processes 100)

apply() { run node1 sh -c "sed '$1' /etc/network/interfaces > /etc/network/interfaces.new; pvesh set /nodes/node1/network --timeout 3"; }
network_install node1 ifupdown
is "$(apply s,10.77.0.1/,10.77.0.11/,)" "*address on Corosync link 0*exit [!0]*" "node1 keeps its address while node2 is offline"
is "$(apply s,10.77.1.1/24,10.77.1.1/32,)" "*rolled back: the node lost the witness at 10.77.1.3*" "and its route to the witness"
is "$(apply '/ lo\b/d'; on node1 ip link show lo)" "*rolled back: the loopback*LOOPBACK,UP*" "and its loopback interface"
on node1 pvesh set /cluster/firewall/options --enable 1; ok "the firewall is on"

reinstall
is "$(join 10.77.0.2 --replace 1)" "*successfully added*step 5 of 5*exit 0" \
    "node2 is replaced at its old address"
soon 30 "*in force, reachable*" "it reaches the witness" on node2 pvecm status

fail_node2; ok "it fails again"
secret=$(printf %064d 7)
soon 60 "*exit 0" "a replacement at another address is admitted" run node1 pvecm addnode node2 --link0 10.77.0.12 --join-secret "$secret" --replace 1
on node1 pvesh create /cluster/config/join-undo --node node2 --join-secret "$secret" > /dev/null
is "$(conf)" "*quorum_votes: 0*10.77.0.2*" "its undo restores the entry, without the vote"
caught_up node1; ok "and node1 keeps quorum"

reinstall && on node2 sh -ec 'ip address del 10.77.0.2/24 dev vmbr0; ip address add 10.77.0.12/24 dev vmbr0'
for node in node1 node2; do on $node sh -c 'echo 10.77.0.12 node2-link0 >> /etc/hosts'; done
is "$(join node2-link0 --replace 1) $(conf)" "*successfully added*step 5 of 5*exit 0 *ring0_addr: node2-link0*" \
    "node2 is replaced at a new address, which is given as a host name"
has_no_link_fault() { ! ha_says node1 '^condition.*(link)'; }
during 25 has_no_link_fault; ok "node1 probes the new address"
soon 30 "$process" "the VM has kept its process" guest_processes 100
lab power off node1
within 120 guest_runs_on 100 node2; ok "the new node2 recovers it when node1 fails"
is "$(run node2 pvecm delnode node1)" "*exit 0" "and deletes node1"
lab power off node3 && caught_up node2; ok "after which it needs no witness"
same "$(lab history --overlaps)" "" "the VM never ran twice"
