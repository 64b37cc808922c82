#!/bin/bash
# HA VMs survive a network change that cuts off their node for longer than its lease, also with fence devices.
# node2 has ifupdown2, and the others ifupdown.
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/network-lib.sh"
network_unpack
lab_up 3 --power-fencing
network_install node2 ifupdown2 && network_install node3 ifupdown
ok "the tools are installed" || exit

edit() { on "$node" sh -c 'sed "$0" /etc/network/interfaces > /etc/network/interfaces.new' "$1"; }
apply() { on "$node" pvesh set "/nodes/$node/network" "$@" 2>&1; }
tolerance() { on node1 pvesh get /cluster/ha/times --output-format json | jq ".nodes[] | select(.node == \"$node\") | .tolerance"; }
has_tolerance() { on "$node" grep 'new HA times' /var/log/quorate/quorate-lrmd.log | tail -n 1 | grep -q "tolerance $1 s"; } # in use
suspensions() { lab history --json | jq '[.[].suspended[]] | length'; }
survives() {
    within 60 lab_is_whole && caught_up "$node"
    same "$(guest_processes "$vmid") $(suspensions)" "$node $pid 0" "$node: $1"
}
start_vm() { # NUMBER MASTER
    node=node$1 vmid=10$1
    guest_create_idle "$node" "$vmid" > /dev/null && with_master "$2" on "$node" ha-manager add "vm:$vmid"
    within 120 ha_has_started "$node" "$vmid"; ok "$node: an HA VM runs"
    pid=$(guest_pid "$vmid")
}
cut_links() { on "$node" sh -c 'ip link set eth0 down; ip link set eth1 down; sleep 10; ip link set eth0 up; ip link set eth1 up'; }
# The restart of both interfaces, which takes 10 s.
slow_restart='/^iface vmbr0/a \ pre-up ip link set eth0 down; ip link set eth1 down; sleep 10; ip link set eth0 up; ip link set eth1 up'

start_vm 3 node3
edit '/^iface eth1/a \ mtu 1500'
apply --force 1 > /dev/null && sleep 2 && cut_links
survives "the master's VM survives a switch that reacts after a forced change"
soon 60 4 "$node: the configured tolerance returns" tolerance

on node1 pvesh set /cluster/options --ha tolerance=10 && within 30 has_tolerance 10
ok "$node: the tolerance is shorter than the next change"
edit "$slow_restart"
said=$(apply --timeout 40 | while read -r line; do
    [[ $line == *"raising the HA tolerance"* ]] || { echo "$line"; continue; }
    unit "$node" stop quorate-cfsd && sleep 4 && echo "quorate-cfsd starts"
    on "$node" pgrep -fx 'sleep 10' > /dev/null && echo "the change has begun"
    unit "$node" start quorate-cfsd
done)
is "$said" "*quorate-cfsd starts*is in force*" "$node: a change is applied although quorate-cfsd stops before the tolerance is raised"
isnt "$said" "*the change has begun*" "$node: it has waited for that daemon"
survives "the VM survives that change"
within 90 has_tolerance 10 && edit '/^iface vmbr0/a \ post-up true' && unit "$node" stop quorate-cfsd
{ sleep 4 && unit "$node" start quorate-cfsd; } &
is "$(apply --timeout 40)" "*raising the HA tolerance*" "$node: a change that begins without quorate-cfsd waits for it"
wait $!
survives "the VM survives that change too"
on node1 pvesh set /cluster/options --ha tolerance=4 && on "$node" sed -i '/pre-up/d' /etc/network/interfaces
soon 60 4 "$node: the configured tolerance returns" tolerance

edit '/^iface eth1/a \ pre-up [ -e /run/waited ] || { touch /run/waited; sleep 22; }'$'\n'"$slow_restart"
{ within 60 on "$node" pgrep -fx 'sleep 22' > /dev/null && unit "$node" restart quorate-lrmd; } &
is "$(apply --timeout 40)" "*is in force*" "$node: a slow change is applied with --timeout"
wait $!; ok "$node: quorate-lrmd has restarted meanwhile"
survives "the VM keeps running"
edit 's,/24,/32,'
is "$(apply)" "*rolled back: the node runs HA VMs and lost all Corosync links for 2.0 s*" "$node: a bad change is rolled back"
survives "the VM survives the slow rollback"
apply --timeout 40 > /dev/null &
within 60 on "$node" pgrep -fx 'sleep 10' > /dev/null && on "$node" kill -KILL "$(on "$node" pgrep -of 'UPID.*srvreload')"
wait $!
within 60 on "$node" test ! -e /run/quorate/network-change.json
survives "and the rollback of a killed task"

network_install node1 ifupdown
for node in node1 node2; do
    edit "$slow_restart"
    apply > /dev/null &
    sleep 2
done
wait
node=node3
survives "the VM survives slow changes on both other nodes at once"
on node2 sed -i '/pre-up/d' /etc/network/interfaces

start_vm 2 node1
edit 's,/24,/32,'
on node1 pvesh set /cluster/options --ha tolerance=60 && soon 30 60 "$node: the tolerance is long" tolerance
is "$(apply --timeout 8)" "*was rolled back: the node lost Corosync link 0*" "$node: a bad change is rolled back"
survives "its fence device has waited"
on node1 pvesh set /cluster/options --ha tolerance=4

lab power off node1 && sleep 5 && caught_up node2 node3
is "$(apply --timeout 12)" "*raising the HA tolerance*was rolled back*" "$node: a change is rolled back while node3 needs its vote"
lab power on node1
survives "no VM of either node was suspended"

soon 60 4 "$node: the configured tolerance returns" tolerance
apply > /dev/null &
within 30 has_address "$node" eth1 10.77.1.2/32 && lab power off "$node"
wait $!
within 240 guest_runs_on "$vmid" node1 node3; ok "the VM of a node that fails during a change is recovered ($took_ms ms)"
is "$(lab history --overlaps "$vmid")" "" "it never ran twice"
