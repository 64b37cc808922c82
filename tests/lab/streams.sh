#!/bin/bash
# Disks and memory have connections of their own: they survive restarts of the daemons, and a stream that breaks costs no VM.
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/lab/streams-lib.sh
. "$(dirname "$0")/streams-lib.sh"
MIB=48

lab_up 2 --profile steady
on node1 pvesh set /cluster/options --migration secure,network=10.77.1.0/24

slow() { on node1 tc qdisc replace dev eth1 root tbf rate "${1:-20}mbit" burst 64k latency 100ms; }
fast() { on node1 tc qdisc del dev eth1 root; }
filter() { on node2 nft "add table ip streams; add chain ip streams in { type filter hook input priority 0; }; add rule ip streams in $1"; }
unfilter() { on node2 nft delete table ip streams; }
connections() { on node2 ss -Htn state established '( sport >= :60000 and sport <= :60050 )'; }
is_connected() { [ "$(connections | wc -l)" -ge "$1" ]; }
restart_daemons() { daemons restart proxyd node1 node2; daemons restart apid node1 node2; }
# Reports whether the first bytes of the file memory-101 pass the migration network.
watch_wire() {
    on node2 sh -c ': > /run/wire; setsid python3 -c "$0" > /run/wire 2>&1 < /dev/null &' '
import socket
wanted = open("/mnt/shared/memory-101", "rb").read(2048)
wire = socket.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.htons(0x0800))
wire.setsockopt(socket.SOL_SOCKET, 33, 256 << 20)  # SO_RCVBUFFORCE
wire.bind(("eth1", 0))
print("watching", flush=True)
while b"end of the test" not in (packet := wire.recv(1 << 17)):
    if wanted[:64] in packet or wanted[-64:] in packet:
        print("clear text", flush=True)
print("done")'
    within 30 on node2 grep -q watching /run/wire
}
wire() {
    on node1 bash -c 'echo "end of the test" > /dev/udp/10.77.1.2/9'
    within 30 on node2 grep -q 'done' /run/wire && { on node2 grep -m 1 'clear text' /run/wire || echo encrypted; }
}
vm_create_filled node1 101 $MIB

# --- replication ---------------------------------------------------------------------------------
on node1 qm create 100 --memory 32 --scsi0 local:0.0625,format=raw "${guest_idle[@]}" > /dev/null
on node1 pvesr create-local-job 100-0 node2 --schedule yearly
run_job node1 100-0; ok "a job runs"
replica_is_equal() { [ "$(disk_sum node1 100)" = "$(disk_sum node2 100)" ]; }

disk_fill node1 100 32
slow 10
on node1 pvesr run 100-0 > /dev/null 2>&1 &
run=$!
within 60 is_connected 1;  ok "a run connects to a transfer port"
within 60 on node2 pgrep -x qemu-nbd > /dev/null
restart_daemons
is_connected 1;            ok "it is still connected after restarts of proxyd and apid"
fast
wait $run && replica_is_equal; ok "and completes"

disk_fill node1 100 1
filter "tcp dport 60000-60050 drop"
run_job node1 100-0 && replica_is_equal; ok "a run completes although the transfer ports are blocked"
is "$job_log" "*sending through the API port*port 600*" "and reports why it is slower"
unfilter

send_marked_block() {
    disk_fill node1 100 1
    on node1 dd if=/mnt/shared/memory-101 of="$(raw_path node1 100)" bs=4k count=1 conv=notrunc status=none
    watch_wire && run_job node1 100-0 && replica_is_equal
}
send_marked_block
same "$(wire)" encrypted "disks are encrypted"
on node1 pvesh set /cluster/options --replication insecure
send_marked_block
same "$(wire)" "clear text" "unless replication has type=insecure"
is "$job_log" "*using insecure transmission*" "which the log reports"

# --- migration -----------------------------------------------------------------------------------
on node1 qm start 101 > /dev/null
sum=$(memory_sum node1 101 $MIB)
same "$sum" "$(on node1 sh -c 'cksum < /mnt/shared/memory-101')" "a VM has random data in its memory"
on node1 sh -c "truncate -s 4k /mnt/shared/memory-101" # the target must not get it from there
runs_intact_on() {
    guest_runs_on 101 "$1" && [ "$(on "$1" qm status 101)" = "status: running" ] && [ "$(memory_sum "$1" 101 $MIB)" = "$sum" ]
}
there_and_back() { # options; the first log is in $log
    watch_wire && log=$(on node1 qm migrate 101 node2 --online "$@" 2>&1) && on node2 qm migrate 101 node1 --online > /dev/null &&
        runs_intact_on node1
}
begin() {
    slow
    on node1 sh -c ': > /run/migrate.log; setsid qm migrate 101 node2 --online > /run/migrate.log 2>&1 < /dev/null &'
    within 60 on node1 grep -q 'migration active' /run/migrate.log
}
has_ended() { ! on node1 pgrep -f '[t]ask run UPID.*qmigrate|[q]uorate migration-' && ! on node2 pgrep -f '[t]ask run UPID.*qmincoming'; } > /dev/null
is_unlocked() { ! on node1 qm config 101 | grep -q '^lock'; }
signal() { on "$1" pkill "-$2" -f "$3"; } # NODE SIGNAL PATTERN

begin && is_connected 3; ok "its memory is sent over parallel connections"
is "$(on node1 cat /run/migrate.log)" "*MiB/s, remaining *, time left [0-9][0-9]:[0-9][0-9]:[0-9][0-9]*" "the log has the rate and the time left"
same "$(on node2 ss -Hltn '( sport >= :60000 and sport <= :60050 )')" "" "the port is free again"
restart_daemons
fast
within 60 has_ended && runs_intact_on node2; ok "the migration survives restarts of proxyd and apid"
on node2 qm migrate 101 node1 --online > /dev/null

reset_connection() { filter "tcp sport $(connections | sed -n "$1s/.*:\([0-9]*\) *\$/\1/p") reject with tcp reset"; } # LINE
stays() { # WHAT COMMAND…
    begin && "${@:2}" && within 90 has_ended && within 60 is_unlocked && within 30 runs_intact_on node1
    ok "$1: the VM stays, and nothing is left" || on node1 sed 's/^/# /' /run/migrate.log
    unfilter 2> /dev/null
}
stays "the task is stopped" signal node1 TERM '[t]ask run UPID.*qmigrate'
stays "the task is killed" signal node1 KILL '[t]ask run UPID.*qmigrate'
stays "the relay is killed" signal node1 KILL '[q]uorate migration-relay'
is "$(on node1 cat /run/migrate.log)" "*the relay process has died*" "the log has the reason"
for delay in 0 0.02 0.05; do
    # shellcheck disable=SC2016 # the host's shell expands these
    on node1 timeout 60 bash -c 'qm migrate 101 node2 --online > /dev/null 2>&1 &
        until relay=$(pgrep -f "[q]uorate migration-relay"); do sleep 0.005; done; sleep "$0"; kill -9 "$relay"; ! wait $!' $delay &&
        within 90 has_ended && within 60 is_unlocked
    ok "the relay is killed $delay s after its start, while QEMU connects"
done
stays "the target's task is killed" signal node2 KILL '[t]ask run UPID.*qmincoming'
stays "the target's QEMU is killed" signal node2 KILL '[g]uest=guest101'
is "$(on node1 cat /run/migrate.log)" "*the stream to node 'node2' has failed*" "the log has the reason"
stays "the target's QEMU hangs" signal node2 STOP '[g]uest=guest101'
stays "the network is cut" filter "tcp dport 60000-60050 drop"
is "$(on node1 cat /run/migrate.log)" "*no progress for 10 s*" "the log has the reason"
# The main connection is idle between two rounds, so a reset of it may show late.
for line in 1 2 3; do stays "connection $line of 3 is reset" reset_connection $line; done
fast
filter "tcp dport 60000-60050 reject with tcp reset"
is "$(on node1 qm migrate 101 node2 --online 2>&1)" "*cannot reach node 'node2'*port 600*" "blocked transfer ports are reported"
unfilter

there_and_back;                            ok "after all that it migrates"
same "$(wire)" encrypted "encrypted"
there_and_back --migration_type insecure;  ok "it migrates with type insecure"
same "$(wire)" "clear text" "unencrypted"
is "$log" "*(unencrypted)*parallel connections*" "which the log reports"
on node1 pvesh set /cluster/options --migration insecure,network=10.77.1.0/24
there_and_back --bwlimit 50000;            ok "it migrates with a limit, and the datacenter's type insecure"
same "$(wire)" "clear text" "unencrypted"
isnt "$log" "*parallel connections*" "over one connection"
there_and_back --migration_type secure --postcopy 1; ok "post-copy is allowed after a migration with multifd"
same "$(wire)" encrypted "and the option overrides the datacenter's type"
on node1 pvesh set /cluster/options --migration secure,network=10.77.1.0/24

on node1 pveum user add ada@pve
on node1 pveum acl modify / --users ada@pve --roles PVEVMAdmin
token=$(on node1 pveum user token add ada@pve ci --privsep 0 --output-format json | jq -r .value)
watch_wire
on node1 curl -skf --noproxy '*' -H "Authorization: PVEAPIToken=ada@pve!ci=$token" -d 'target=node2&online=1&migration_type=insecure' \
    https://127.0.0.1:8006/api2/json/nodes/node1/qemu/101/migrate > /dev/null
within 60 runs_intact_on node2 && within 60 has_ended; ok "another user than root asks for type insecure"
same "$(wire)" encrypted "and the memory is encrypted"
on node2 qm suspend 101 --todisk 1 > /dev/null 2>&1 && on node2 qm start 101 > /dev/null 2>&1 && runs_intact_on node2
ok "a VM that arrived by multifd can be suspended to disk"
same "$(lab history --overlaps 101)" "" "it never ran twice"
