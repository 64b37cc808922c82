#!/bin/bash
# After an update of libc, needrestart restarts Corosync and all daemons with one command, and no VM is paused.
# An LRM that is stopped for good without quorum suspends its VM first, so that the host is not reset.
# shellcheck source=tests/host/lib.sh
. "$(dirname "$0")/lib.sh"
bed_up 3 --storage zfs

units=(corosync quorate-{apid,cfsd,crmd,lrmd,netd,proxyd,schedd,watchdogd})
main_pids() { on "$1" systemctl show --value -p MainPID "${units[@]}" | grep . | sort; }
# QEMU reports each pause on a monitor that only this test uses.
watch_vm() { on "$1" sh -c "(echo '{\"execute\":\"qmp_capabilities\"}'; sleep infinity) 2> /dev/null |
    socat - UNIX:/run/watch.sock > /run/events 2>&1 &" && within 60 on "$1" grep -q return /run/events; }
pauses() { on "$1" grep -c '"STOP"' /run/events; }
deadline() { on "$1" cat /run/quorate/deadlines | awk 'NR == 2 { print $2 }'; }
renews_since() { [ "$(deadline "$1")" -gt "$2" ]; }
is_protected() { # NODE
    local vmid=10${1#node} before
    within 900 lab_is_whole && within 900 ha_has_started "$1" "$vmid" && before=$(deadline "$1") &&
        within 900 renews_since "$1" "${before:-0}" && counter_advances "$1" "/dev/zvol/tank/vm-$vmid-disk-0" 1
}

for node in node1 node2; do
    counter_create $node "10${node#node}" zfs --args '-qmp unix:/run/watch.sock,server=on,wait=off'
done
with_master node1 on node1 ha-manager add vm:101 && on node1 ha-manager add vm:102 &&
    is_protected node1 && is_protected node2 && watch_vm node1 && watch_vm node2
ok "HA VMs run on the master and on another node" || exit
processes=$(guest_processes 101; guest_processes 102)

for node in node2 node1; do
    before=$(main_pids $node)
    # The test bed's agent carries this command, so it must not be restarted.
    # shellcheck disable=SC2016 # Perl
    echo '$nrconf{override_rc}{qr(^testbed-)} = 0;' | lab exec $node -- tee /etc/needrestart/conf.d/testbed.conf > /dev/null
    output=$(on $node sh -c 'DEBIAN_FRONTEND=noninteractive NEEDRESTART_MODE=a apt-get install -q -y --reinstall /srv/libc6_*.deb' 2>&1)
    is "$output" "*systemctl restart*corosync.service*quorate-lrmd.service*" "$node: needrestart runs after libc is reinstalled"
    grep 'systemctl restart' <<< "$output" | sed 's/^/# /'
    same "$(comm -12 <(echo "$before") <(main_pids $node))" "" "$node: every daemon is a new process"
    is_protected $node;                              ok "$node: its VM writes, and is protected again"
    same "$(pauses node1) $(pauses node2)" "0 0"     "$node: no VM was paused"
    record_usage $node
done

on node2 sh -c 'systemctl stop corosync; systemctl stop quorate-lrmd'
same "$(pauses node2) $(deadline node2)" "1 "        "stopped without quorum, the LRM suspends its VM and disarms the watchdog"
on node2 systemctl start corosync quorate-lrmd && is_protected node2; ok "the next LRM resumes the VM"
same "$(guest_processes 101; guest_processes 102)" "$processes" "both VMs are still the same processes"
same "$(events 'node.' watchdog)" 0                  "no host was reset"
