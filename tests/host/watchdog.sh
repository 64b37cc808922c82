#!/bin/bash
# The watchdog test measures the device, and the node's lease follows. With lrmd stopped, the device then resets the
# host before its VM runs elsewhere. The device is Intel's iTCO, which fires late; WATCHDOG=i6300esb uses a punctual one,
# and WATCHDOG=ipmi that of a BMC beside an iTCO. The death of watchdogd just before the deadline does not delay the reset.
. "$(dirname "$0")/lib.sh"
bed_up 3 --storage nfs4 --watchdog "${WATCHDOG:=itco}"
disk=/srv/nfs4/images/120/vm-120-disk-0.raw
node3_times() { on node1 pvesh get /cluster/ha/times --output-format json | jq '.nodes[2]'; }
node3_has() { node3_times | holds "$1"; }
was_reset() { [ "$(events node3 $fired)" -gt "$resets" ]; }
fired=watchdog

if [ "$WATCHDOG" = ipmi ]; then
    fired=reset # QEMU reports a BMC's reset as any other
    on node3 sh -ec 'cd /usr/share/quorate/ipmi; cp modprobe.conf /etc/modprobe.d/ipmi-watchdog.conf
        cp modules-load.conf /etc/modules-load.d/ipmi-watchdog.conf; sync'
    lab power reset node3
    comes_back node3 && within 120 node3_has '.watchdog.driver == "IPMI"'; ok "the guide's files select the BMC's watchdog"
fi

if [ "$WATCHDOG" = itco ]; then
    within 120 node3_has '.watchdog.driver == "iTCO_wdt" and .watchdog.late_ms > 4000 and .reset > 10'
    ok "an untested iTCO counts as firing at twice its timeout"
fi
said=$(on node1 ha-manager watchdog-test node3 2>&1); ok "the watchdog test passes"
echo "# ${said//$'\n'/$'\n'# }"
[ $fired = reset ] || same "$(events node3 watchdog)" 1 "it was the device that reset node3"
comes_back node3 && node3_has '.watchdog | .source == "measured" and .shortest_ms + .late_ms > .test.fired_ms'
ok "the times of node3 cover what was measured"
resets=$(events node3 $fired)

counter_create node3 120 nfs4 && with_master node1 on node1 ha-manager add vm:120 &&
    within 600 ha_has_started node3 120 && counter_advances storage $disk 1
ok "an HA VM runs on node3" || exit
# ipmi_watchdog has no directory in sysfs.
[ "$WATCHDOG" = ipmi ] || same "$(on node3 cat /sys/class/watchdog/watchdog0/state)" active "the watchdog device of node3 runs"
on node1 ha-manager status | sed -n 's/^times\|^watchdog/# &/p'

# Closing a watchdog feeds it. A feed at this kill would let the host run past the deadline and its margin (S27).
output=$(on node3 python3 -c '
import os, signal, sys, time
def sleep_until(seconds): time.sleep(max(0, seconds - time.clock_gettime(time.CLOCK_BOOTTIME)))
os.kill(int(sys.argv[1]), signal.SIGSTOP)
time.sleep(0.3)
deadline = int(open("/run/quorate/deadlines").read().split()[2]) / 1000
sleep_until(deadline - 1.5)
os.kill(int(sys.argv[2]), signal.SIGKILL)
print("killed", flush=True)
sleep_until(deadline + 1.5)
print("late")' "$(daemon_pid node3 quorate-lrmd)" "$(daemon_pid node3 quorate-watchdogd)" 2> /dev/null)
same "$output" killed                           "with watchdogd killed, node3 does not outlive its deadline"
within 300 was_reset;                           ok "with lrmd stopped, the device resets node3"
echo "# after $took_ms ms"
# Or node3 could be back in time to restart the VM itself.
lab power off node3
within 600 guest_runs_on 120 node1 node2 && counter_advances storage $disk 2; ok "the VM runs on another node"
lab history --json 120 | holds ".[0].end == \"$fired\" and .[0].end_ms < .[1].start_ms"
ok "it had run until the reset, and started only after it"
rejoin node3;                                   ok "node3 is back"
same "$(lab history --overlaps 120)" ""         "the VM never ran twice"
on node1 ha-manager remove vm:120
