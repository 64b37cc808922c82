#!/bin/bash
# What an idle node costs: requests to quorate-cfsd, and bytes that its daemons write to disk.
# shellcheck disable=SC2016 # commands for the hosts
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
command -v strace > /dev/null || lab_skip "strace is missing"
lab_up 3 --profile steady
seconds=120 requests_max=10 kib_max=64

# The counters include the children that have exited.
written_bytes() { on "$1" sh -c 'for pid in $(pgrep "^quorate-.*d") $(pgrep -f "^/proc/self/exe probe"); do cat "/proc/$pid/io"; done' | awk '/^write_bytes/ { sum += $2 } END { print sum }'; }
count_requests() {
    on "$1" sh -c 'timeout "$0" strace -qq -z -s 1 -e trace=recvmsg -p "$(pgrep -o -x quorate-cfsd)" 2>&1 | grep -c "iov_base=\"{"' "$seconds"
}
measure() { # NODE
    local before requests
    before=$(written_bytes "$1")
    requests=$(count_requests "$1")
    echo "$requests $((($(written_bytes "$1") - before) / 1024))"
}

guest_create_idle node1 100
guest_create_idle node2 101
with_master node1 on node1 ha-manager add vm:100
on node1 ha-manager add vm:101
within 60 ha_has_started node1 100 && within 60 ha_has_started node2 101
ok "node1 is the master, and node3 has no VM"
sleep 20 # the records of the start are written

exec {first}< <(measure node1) {second}< <(measure node2) {third}< <(measure node3)
node=0
for result in "$first" "$second" "$third"; do
    read -r requests kib <&"$result"
    echo "# node$((++node)): $requests requests and $kib KiB in $seconds s"
    [ "$requests" -gt 0 ] && [ "$requests" -le $((requests_max * seconds)) ]
    ok "node$node sends at most $requests_max requests a second"
    [ "$kib" -le "$kib_max" ]
    ok "its daemons write at most $kib_max KiB in two minutes"
done
