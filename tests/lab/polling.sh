#!/bin/bash
# Periodic checks reuse their process or connection, and still notice each change.
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
lab_up 2 --profile steady

probes() { on node1 pgrep -f '^/proc/self/exe probe' | xargs; }
has_probes() { [ "$(probes | wc -w)" = "$1" ]; }
logs() { on node1 grep -q "$1" /var/log/quorate/quorate-schedd.log; }
connections() { on node1 sh -c 'grep -o "/dev/shm/.*request-cmap-header" "/proc/$(pgrep -ox quorate-schedd)/maps"' | sort -u | xargs; }
is_connected_anew() { local now; now=$(connections); [ "$(wc -w <<< "$now")" = 2 ] && [ "$now" != "$1" ]; }

on node1 sh -c 'mkdir /run/extra && mount -t tmpfs tmpfs /run/extra && pvesm add dir extra --path /run/extra --content images --nodes node1'
within 60 has_probes 3 && within 60 is_connected_anew ""; ok "each directory has a probe, and schedd is connected to Corosync"
before="$(probes) $(connections)"
sleep 12
same "$(probes) $(connections)" "$before" "later checks use the same processes and connections"

read -ra killed < <(probes)
on node1 kill -KILL "${killed[@]}" && sleep 1 && within 60 has_probes 3 && ! logs 'is lost: '
ok "killed probes are replaced, and no storage counts as lost"

on node1 pvesm set extra --is_mountpoint 1 && sleep 5 && within 10 on node1 umount /run/extra
ok "a probe does not keep its file system busy"
within 60 logs "storage 'extra' is lost"; ok "it uses the changed configuration, and reports the missing mount"
on node1 mount -t tmpfs tmpfs /run/extra && on node1 pvesm adopt extra && within 60 logs "storage 'extra' is .* again"; ok "and its return"
on node1 pvesm remove extra && within 60 has_probes 2; ok "the probe of a removed storage exits"

before=$(connections)
lab daemon kill node1 corosync && lab daemon start node1 corosync
within 90 is_connected_anew "$before"; ok "schedd connects to a restarted Corosync"
unit node1 stop quorate-schedd && within 60 has_probes 0; ok "the probes exit with schedd"
