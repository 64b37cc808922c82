#!/bin/bash
# Closing a watchdog feeds it. The death of quorate-watchdogd must not delay the reset of a node whose LRM hangs.
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"

lab_up 3 --profile steady
has_holder() { on "$1" pgrep -f '^quorate-wd-holder' > /dev/null; }
was_reset_first() { lab history --json "$1" | holds '.[0].end_ms != null and .[0].end_ms < .[1].start_ms'; }

guest_create_idle node1 100 && guest_create_idle node2 101 && on node1 ha-manager add vm:100 && on node1 ha-manager add vm:101
within 90 ha_has_started node1 100 && within 90 ha_has_started node2 101; ok "two HA VMs run"
has_holder node1; ok "a second process holds the watchdog open"
on node1 pkill -KILL -f '^quorate-wd-holder'
within 30 has_holder node1; ok "it is replaced when it is killed"
pid=$(guest_pid 100)
lab daemon kill node1 watchdogd
during 8 guest_runs_on 100 node1 && has_holder node1 && [ "$(guest_pid 100)" = "$pid" ]
ok "a new watchdogd takes the device over"

# kill_before_deadline NODE PATTERN: kills the matching processes 1.5 s before the deadline. Prints "late" if the node
# still runs 2 s after the deadline, which a feed at the kill would allow.
kill_before_deadline() {
    on "$1" python3 -c '
import os, subprocess, sys, time
deadline = int(open("/run/quorate/deadlines").read().split()[2]) / 1000
def sleep_until(t): time.sleep(max(0, t - time.clock_gettime(time.CLOCK_BOOTTIME)))
pids = subprocess.check_output(["pgrep", "-f", sys.argv[1]], text=True).split()
sleep_until(deadline - 1.5)
for pid in pids: os.kill(int(pid), 9)
print("killed", len(pids), flush=True)
sleep_until(deadline + 2)
print("late")' "$2" 2> /dev/null
}
check_case() { # NODE VMID PATTERN COUNT NAME
    lab daemon stop "$1" lrmd
    same "$(kill_before_deadline "$1" "$3")" "killed $4" "$5 killed: $1 does not outlive its deadline"
    within 90 was_reset_first "$2"; ok "VM $2 runs again, after the reset"
    within 90 lab_is_whole; ok "the cluster is whole"
}
check_case node1 100 '^[^ ]*quorate-watchdogd' 1 watchdogd
check_case node2 101 '^[^ ]*quorate-(watchdogd|wd-holder)' 2 "watchdogd and its holder"
same "$(lab history --overlaps 100; lab history --overlaps 101)" "" "no VM ran twice"
