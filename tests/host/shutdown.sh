#!/bin/bash
# pvecm shutdown under systemd: all hosts power off, also one with a service that never stops. They return at different
# times, the VMs start in order, and HA is armed. VMs that another case has left on the test bed take part.
# shellcheck source=tests/host/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/lab/cluster-shutdown-lib.sh
. "$(dirname "$0")/../lab/cluster-shutdown-lib.sh"
bed_up 3 --storage nfs4

writes_in_boot() { counter_advances storage "/srv/nfs4/images/$1/vm-$1-disk-0.raw" "$2"; } # VMID BOOT
resets=$(events 'node.' watchdog)

counter_create node1 140 nfs4 --startup order=1,down=1 && on node1 qm start 140 &&
    counter_create node3 141 nfs4 --startup order=2,down=1 && on node3 ha-manager add vm:141 &&
    within 600 ha_has_started node3 141 && writes_in_boot 140 1 && writes_in_boot 141 1
ok "a VM runs on node1, and an HA VM on node3" || exit
on node3 systemd-run --quiet --unit never-stops -p TimeoutStopSec=infinity -p 'ExecStop=/bin/sleep infinity' /bin/sleep infinity
ok "node3 has a service that never stops"

# The host may power off before the command's output has arrived.
on node2 pvecm shutdown --timeout 45 2>&1 | sed 's/^/# /'
within 900 all_off node1 node2; ok "node1 and node2 power off" || exit
within 900 all_off node3; ok "node3 does so at the deadline" || lab power off node3
in_order end 141 140; ok "the VMs have stopped in reverse order"

lab power on node2 node1 && lab wait node2 node1 && writes_in_boot 140 2
ok "with two hosts, the first VM starts, though it has neither HA nor onboot"
guest_is_nowhere 141 && ! is_armed node1; ok "the HA VM waits for its host"
rejoin node3 && writes_in_boot 141 2; ok "and starts when that is back"
within 600 is_up node1 && within 600 is_armed node1 && within 600 ha_has_started node3 141; ok "HA is armed"
on node1 pvecm shutdown-status | sed 's/^/# /'
isnt "$(nodes_of 141)" "*node[12]*" "nothing has failed over"
same "$(events 'node.' watchdog)" "$resets" "no host was reset"
