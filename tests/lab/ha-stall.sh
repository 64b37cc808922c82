#!/bin/bash
# ha-stall.sh BUILD [bound]: no input, and no blocked main loop of quorate-lrmd, stalls a lease. With `bound` the main
# loop stays blocked until the lease is given up, which takes a minute.
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"

# The main loop opens the pid file of each running VM in every step, and opening a FIFO blocks.
block_main_loop() { # NODE VMID
    on "$1" sh -ec "cd /run/qemu-server; ln $2.pid $2.real; mkfifo $2.fifo; ln $2.fifo $2.new; mv $2.new $2.pid"
    within 20 main_loop_is_blocked "$1"
}
unblock_main_loop() { on "$1" sh -ec "cd /run/qemu-server; mv $2.real $2.pid; : <> $2.fifo; rm $2.fifo"; }
main_loop_is_blocked() { # in openat(), and in the same call a moment later
    local file before
    file=/proc/$(daemon_pid "$1" quorate-lrmd)/wchan
    before=$(on "$1" cat "$file")
    [[ $before == *partner* || $before == *fifo* ]] && sleep 0.3 && [ "$(on "$1" cat "$file")" = "$before" ]
}
lrmd_log() { on "$1" cat /var/log/quorate/quorate-lrmd.log; }
resets() { grep -c 'its watchdog expired' "${QUORATE_LAB_DIR:-/var/lib/quorate-lab}/$LAB_NAME/hardware.log"; }

lab_up 3 --profile steady
guest_create_idle node1 100
with_master node2 on node1 ha-manager add vm:100
within 60 ha_has_started node1 100 && within 60 guest_runs_on 100 node1; ok "an HA VM runs on node1"
within 30 on node1 sh -c 'grep -q "^0::.*/g-" "/proc/$(cat /run/qemu-server/100.pid)/cgroup"'; ok "in the gate of its lease"
pid=$(guest_pid 100)

if [ "${2:-}" = bound ]; then
    block_main_loop node1 100; ok "the main loop of lrmd is blocked"
    sleep 50
    same "$(guest_pid 100)" "$pid" "after 50 s the VM still runs"
    soon 20 "*blocked for 60 s*its VMs are dead*" "after 60 s lrmd kills it, and logs why" lrmd_log node1
    within 90 guest_runs_on 100 node2 node3; ok "the VM is recovered on another node ($took_ms ms later)"
    main_loop_is_blocked node1; ok "while the main loop is still blocked"
    same "$(resets)" 0 "no host was reset"
    same "$(lab history --overlaps 100)" "" "the VM never ran twice"
    unblock_main_loop node1 100
    within 90 on node1 test ! -e /run/qemu-server/100.qmp; ok "unblocked, lrmd cleans up after the VM"
    exit
fi

# ptrace stops only the main thread. The lease thread renews for a master that computes, but not for this one.
on node2 python3 -c 'import ctypes, os, sys, time
for request in (0x4206, 0x4207):  # PTRACE_SEIZE, PTRACE_INTERRUPT
    assert ctypes.CDLL(None).ptrace(request, int(sys.argv[1]), 0, 0) == 0
while not os.path.exists("/run/release-crmd"):
    time.sleep(0.2)' "$(daemon_pid node2 quorate-crmd)" &
tracer=$!
has_other_master() { on node1 cat /etc/pve/ha/manager_status | holds '.master_node != "node2"'; }
within 60 has_other_master; ok "a master whose main loop is blocked is replaced ($took_ms ms)"
on node2 touch /run/release-crmd && wait "$tracer"

on node1 qm create 300 --memory 32 && on node1 qm snapshot 300 s1; ok "another VM has a snapshot"
is "$(on node1 sh -c 'pvesh set /nodes/node1/qemu/300/snapshot/s1/config --description "$(yes ab | head -n 3000)"' 2>&1)" \
    "*description: value may only be 8192 characters long*" "an overlong description is refused"
on node1 sh -c '{ cat /etc/pve/qemu-server/300.conf; yes "#ab" | head -n 250000; } > /tmp/300.conf &&
    cp /tmp/300.conf /etc/pve/qemu-server/300.conf'
ok "one of 250,000 lines is written into the file"
same "$(on node1 pvesh get /nodes/node1/qemu/300/snapshot/s1/config --output-format json | jq '.description | length')" 749999 \
    "and is read whole"
on node1 qm destroy 300; ok "its VM can be destroyed"

# Like that of a QEMU that holds the lock on its memory map, this command line can never be read.
cmdline=/proc/$(on node1 cat /run/qemu-server/100.pid)/cmdline
on node1 sh -ec "mkfifo /run/stuck; mount --bind /run/stuck $cmdline"; ok "the command line of the HA VM blocks its readers"
is "$(on node1 timeout 20 qm status 100)" "*running*" "its status is known without it"
sleep 1 # two steps of lrmd
[[ $(on node1 timeout 20 sh -c 'cat "/proc/$(pgrep -o -x quorate-lrmd)/wchan"') != *partner* ]]; ok "and lrmd does not wait for it"
on node1 sh -c ": <> /run/stuck; umount -l $cmdline"

block_main_loop node1 100; ok "the main loop of lrmd is blocked"
sleep 11 # the lease lapses after 9 s
main_loop_is_blocked node1; ok "for longer than a lease lasts"
unblock_main_loop node1 100
same "$(guest_pid 100) $(resets)" "$pid 0" "the VM's process is the same, and no host was reset"

block_main_loop node1 100; ok "it is blocked again"
lab partition node1 node2,node3 > /dev/null
soon 30 "*VMs suspended: 1,*" "cut off, node1 suspends its VM without the main loop" lrmd_log node1
within 60 guest_runs_on 100 node2 node3; ok "the VM is recovered on another node"
main_loop_is_blocked node1; ok "the main loop was blocked throughout"
same "$(resets)" 0 "no host was reset"
same "$(lab history --overlaps 100)" "" "the VM never ran twice"

unblock_main_loop node1 100
lab heal > /dev/null
# The CRM drops a command for a node that it does not count as online yet.
crm_has_node1() { on node2 cat /etc/pve/ha/manager_status | holds '.node_status.node1 == "online"'; }
within 60 lab_is_whole && within 60 ha_says node2 'vm:100 (node[23], started)' && within 60 crm_has_node1; ok "node1 is back"
on node2 ha-manager relocate vm:100 node1
within 90 guest_runs_on 100 node1; ok "and its lrmd takes the VM again"
