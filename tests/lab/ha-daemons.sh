#!/bin/bash
# Each daemon killed, then stopped, alone: nothing of that ends a guest that need not end, and nothing
# runs twice.
. "$(dirname "$0")/lib.sh"

lab_up 3
guest_create_idle node1 100
on node1 ha-manager add vm:100
within 60 guest_runs_on 100 node1; ok "a guest under HA runs"
within 60 ha_has_started node1 100; ok "and its manager knows"

pid=$(guest_pid 100)
for name in lrmd watchdogd crmd cfsd apid; do
    lab daemon kill node1 $name
    sleep 4
    is "$(guest_pid 100)" "$pid" "$name killed: the guest's process is the same"
done
for name in lrmd crmd watchdogd; do
    lab daemon restart node1 $name
    sleep 6
    is "$(guest_pid 100)" "$pid" "$name restarted: the guest's process is the same"
done
within 60 lab_is_whole; ok "the cluster is whole"

# A stopped local manager cannot promise: the device resets the host after 6 s, and only then does the
# lease of a master there begin to run out (8 s). The start comes after that, as slow as the machine is.
lab daemon stop node1 lrmd
is_given_away() { on node2 test ! -e /etc/pve/nodes/node1/qemu-server/100.conf; }
within 17 is_given_away; ok "lrmd stopped: the guest is given to another node within 17 s ($took_ms ms)"
within 60 guest_runs_on 100 node2 node3; ok "and runs there"
is "$(lab history --overlaps 100)" "" "it never ran twice"

# systemd ends services when a host goes down; what it has queued tells the local manager why.
node=$(guest_node 100)
node_says() { on "$node" grep -q "$1" /var/log/quorate/quorate-lrmd.log; }
guest_is_new() { local now; now=$(guest_pid 100); [ -n "$now" ] && [ "$now" != "$pid" ]; }
within 60 ha_has_started "$node" 100; ok "its manager knows it there"
pid=$(guest_pid 100)
on "$node" sh -ec 'mkdir -p /run/systemd/system; mount -t tmpfs none /usr/local/bin
    printf "#!/bin/sh\\necho 71 poweroff.target start waiting\\n" > /usr/local/bin/systemctl
    chmod 755 /usr/local/bin/systemctl'
lab daemon restart "$node" lrmd
within 30 node_says 'the node shuts down, policy conditional'; ok "$node is shut down by systemd: its local manager knows"
within 90 guest_is_new; ok "its guest was ended, and runs again where it may"
is "$(lab history --overlaps 100)" "" "it never ran twice"
