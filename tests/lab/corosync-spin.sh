#!/bin/bash
# Corosync busy-waits while a ring synchronizes and a client's request is pending. With a request pending on every
# node, rings must still form, and each Corosync must get its real-time priority back.
. "$(dirname "$0")/lib.sh"
lab_up 5

# The client's priority is above Corosync's, so its next request is there before Corosync goes on.
client='
import ctypes, time
cmap, handle, value = ctypes.CDLL("libcmap.so.4"), ctypes.c_uint64(), ctypes.c_uint32()
while cmap.cmap_initialize(ctypes.byref(handle)) != 1:
    time.sleep(0.1)
end = time.monotonic() + 1.5
while time.monotonic() < end:
    if cmap.cmap_get_uint32(handle, b"runtime.config.totem.token", ctypes.byref(value)) != 1:
        time.sleep(0.01)
'
logs() { cat "${QUORATE_LAB_DIR:-/var/lib/quorate-lab}/$LAB_NAME"/nodes/*/disk/var-log/quorate/"$1".log; }
is_realtime() { on "$1" chrt -p "$(daemon_pid "$1" corosync)" | grep -q SCHED_RR; }

is_realtime node1 || lab_skip "Corosync has no real-time priority here"
for round in 1 2 3 4 5; do
    clients=()
    for node in node1 node2 node3 node4; do
        on "$node" timeout 30 chrt -r 61 python3 -c "$client" & clients+=($!)
    done
    sleep 0.5
    daemons stop corosync node5
    daemons start corosync node5
    within 60 lab_is_whole; ok "round $round: the ring forms"
    wait "${clients[@]}"
done
echo "# busy-waits: $(logs quorate-cfsd | grep -c busy-waiting)"
is "$(logs quorate-cfsd)" "*Corosync is busy-waiting*" "a Corosync has lost its priority"
isnt "$(logs corosync)" "*Process pause detected*" "no Corosync was starved"
for node in $(lab_nodes); do
    within 30 is_realtime "$node"; ok "$node: Corosync has real-time priority again"
done
