#!/usr/bin/env bash
# A node with 50 idle VMs loses power. The time from its fence until the last VM runs elsewhere, against starting the
# same QEMU command lines directly, two at a time, until the last VM runs. Limit: 1.5 times.
# Quorate's command lines hold -S and are continued over QMP; the direct start leaves -S out. The ratio to a start with
# -S, in which no VM runs and no firmware takes CPU time, is printed too.
# Repeat: bench/mass-failover.sh BUILD [VMS]
# shellcheck disable=SC2016 # scripts for the hosts
. "$(dirname "$0")/../tests/lab/lib.sh"
count=${2:-50}
mapfile -t vmids < <(seq 100 $((99 + count)))
lab_up 3

all_started_on() { [ "$(on node1 ha-manager status | grep -cE "^service .*\(($1), started\)")" = "$count" ]; }
all_run_elsewhere() { lab history --json | holds "map(select(.node != \"node3\" and .cont_ms != null)) | length == $count"; }
none_runs() { lab history --json | holds 'all(.end_ms != null)'; }
# Prints the milliseconds, and kills the VMs again.
start_directly() {
    on node1 bash -ec 'mkdir -p /run/direct; start=${EPOCHREALTIME/./}; ls /mnt/shared/*.sh | xargs -P 2 -n 1 sh >&2
        echo $(((${EPOCHREALTIME/./} - start) / 1000)); kill $(cat /run/direct/*.pid)'
}

for vmid in "${vmids[@]}"; do guest_create_idle node3 "$vmid" > /dev/null; done
with_master node1 on node1 ha-manager add vm:100 &&
    on node1 sh -ec 'for vmid; do ha-manager add vm:$vmid; done' sh "${vmids[@]:1}" && within 300 all_started_on node3
ok "$count VMs run on node3" || exit

lab power off node3
sleep 12 # asking would take CPU time from the starts
within 300 all_run_elsewhere; ok "they run on the other nodes" || exit
fenced=$(on node1 sed -n 's/^\([0-9-]* [0-9:.]*\) .*node node3 is fenced.*/\1/p' /var/log/quorate/quorate-crmd.log)
# The lab's history is in the monotonic clock.
fenced_ms=$(($(date -d "$fenced" +%s%3N) - $(python3 -c 'import time; print(round((time.time() - time.monotonic()) * 1000))')))
ours=$(($(lab history --json | jq 'map(.cont_ms) | max') - fenced_ms))

on node1 sh -ec 'for vmid; do ha-manager set vm:$vmid --state ignored; done' sh "${vmids[@]}"
# The LRM would kill a QEMU without a run record if it found its pid file.
for node in node1 node2; do
    on "$node" sh -ec 'for vmid in $(qm list | awk "NR > 1 { print \$1 }"); do
        echo "$(qm showcmd $vmid) -daemonize" | sed "s|/var/run/qemu-server/|/run/direct/|g" > /mnt/shared/$vmid.sh
        qm stop $vmid; done' > /dev/null
done
within 60 none_runs; ok "they are stopped" || exit
paused=$(start_directly) && within 60 none_runs; ok "QEMU starts directly with -S" || exit
on node1 sh -c 'sed -i "s/ -S / /" /mnt/shared/*.sh'
direct=$(start_directly); ok "QEMU starts directly" || exit
on node1 sh -c 'rm /mnt/shared/*.sh'
lab power off node1 # it has VMs' files that belong to node2
echo "# against $paused ms with -S: $((100 * ours / paused)) %"
[ $((ours * 2)) -le $((direct * 3)) ]; ok "$ours ms after the fence against $direct ms directly: $((100 * ours / direct)) %"
