#!/bin/bash
# With lrmd stopped, the watchdog device resets the host before its VM runs elsewhere. WATCHDOG=itco uses Intel's.
. "$(dirname "$0")/lib.sh"
bed_up 3 --storage nfs4 --watchdog "${WATCHDOG:-i6300esb}"
disk=/srv/nfs4/images/120/vm-120-disk-0.raw
resets=$(events node3 watchdog)
was_reset() { [ "$(events node3 watchdog)" -gt "$resets" ]; }

counter_create node3 120 nfs4 && with_master node1 on node1 ha-manager add vm:120 &&
    within 600 ha_has_started node3 120 && counter_advances storage $disk 1
ok "an HA VM runs on node3" || exit
same "$(on node3 cat /sys/class/watchdog/watchdog0/state)" active "the watchdog device of node3 runs"

lab daemon stop node3 lrmd
within 300 was_reset;                           ok "with lrmd stopped, the device resets node3"
echo "# after $took_ms ms"
# Or node3 could be back in time to restart the VM itself.
lab power off node3
within 600 guest_runs_on 120 node1 node2 && counter_advances storage $disk 2; ok "the VM runs on another node"
lab history --json 120 | holds '.[0].end == "watchdog" and .[0].end_ms < .[1].start_ms'
ok "it had run until the reset, and started only after it"
rejoin node3;                                   ok "node3 is back"
same "$(lab history --overlaps 120)" ""         "the VM never ran twice"
on node1 ha-manager remove vm:120
