#!/bin/bash
# migrate-pause.sh BUILD [CASE…|short]: a VM writes to its local disks during a live migration. The writes wait for the target, so
# that none are left for the pause. After a failure they complete on the source. No completed write is lost.
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
[ -d "${1:-}" ] && shift
cases=${*:-backlog busy slow_switch killed hung limited replica third}
profile=(--profile steady)
[ "$cases" != short ] || cases='backlog busy' profile=()
lab_up 3 "${profile[@]}"

writer=$(cd "$(dirname "$0")" && pwd)/migrate-writer.py
here=node1 there=node2
guest() { on "$here" python3 -BS "$writer" "$@"; }
log() { on "$here" cat /run/migrate.log; }
says() { on "$here" grep -q "$1" /run/migrate.log; }
volume() { on "$here" qm config 100 | sed -n "s/^$1: \([^,]*\).*/\1/p"; }
sent_kib() { echo $(($(on "$here" cat /sys/class/net/eth1/statistics/tx_bytes) >> 10)); }
count_writes() { on "$here" grep -vc '?' /mnt/shared/writes; }
has_written() { [ "$(count_writes)" -ge "$1" ]; }
keeps_writing() { within 60 has_written $(($(count_writes) + 20)); }
has_no_mirror() { [ "$(guest qmp query-block-jobs)" = '[]' ] && [[ $(guest qmp query-named-block-nodes) != *'"nbd"'* ]]; }
is_unlocked() { [[ $(on "$here" qm config 100) != *lock:* ]]; }
checksum() { on "$1" sh -c 'qemu-img dd -U -O raw bs=1M "if=$(pvesm path "$0")" of=/run/disk && cksum < /run/disk; rm /run/disk' "$2"; }

start_writing() {
    on "$here" sh -c 'rm -f /mnt/shared/stop-writing; touch /mnt/shared/writes'
    guest write virtio0 virtio1 2> /dev/null &
    writing=$!
}
stop_writing() { on "$here" touch /mnt/shared/stop-writing; wait "$writing"; }
has_all_writes() { guest verify virtio0 "$(volume virtio0)" && guest verify virtio1 "$(volume virtio1)"; }

# At 1 MiB/s, the memory is sent until hurry().
begin() { # [OPTION…]
    on "$here" sh -c ': > /run/migrate.log'
    on "$here" sh -c 'qm migrate 100 "$@" > /run/migrate.log 2>&1' sh "$there" --online --migration_network 10.77.1.0/24 "$@" &
    migration=$!
    within 120 says 'migration active' || { log | sed 's/^/# /'; return 1; }
}
hurry() { guest qmp migrate-set-parameters '{"max-bandwidth": 1000000000}' > /dev/null; }
arrives() {
    hurry
    { wait "$migration" && guest_runs_on 100 "$there"; } || { log | sed 's/^/# /'; return 1; }
    said=$(log)
    echo "# $(grep -o 'disks: .*\|- downtime.*' <<< "$said" | xargs -d '\n')"
    read -r here there <<< "$there $here"
}
stays() { ! wait "$migration" && within 60 is_unlocked && guest_runs_on 100 "$here" && within 60 has_no_mirror; }
slow_link() { on "$here" tc qdisc add dev eth1 root tbf rate "$1" burst 256k latency 50ms; }
fast_link() { on "$1" tc qdisc del dev eth1 root; }

# QEMU waits for all writes in flight once it has paused the VM. These need 18 s, and the memory 3 s.
case_backlog() {
    local writes=()
    for n in {0..179}; do writes+=("aio_write -q -P 9 $((64 + n % 60))M 1M"); done
    slow_link 80mbit && begin && guest io virtio0 "${writes[@]}" && hurry && stays
    ok "with more writes in flight than the pause allows, the VM stays" || log | sed 's/^/# /'
    fast_link "$here"
    is "$(log)" "*did not confirm the VM's writes within * ms of downtime*" "the log names the limit"
    isnt "$(log)" "*WARN*" "and has no warning"
    same "$(on "$there" find /var/lib/vz/images -name 'vm-100-*')" "" "the target keeps no disk"
    on "$here" qemu-io -r -U -f raw -c 'read -q -P 9 64M 60M' "$(on "$here" pvesm path "$(volume virtio0)")"
    ok "the writes have completed on the source"
    guest io virtio0 'discard -q 64M 60M'
}

case_busy() {
    local from=$here before
    guest io virtio0 'write -q -P 5 8M 2M' && slow_link 80mbit && start_writing && begin && keeps_writing
    ok "the VM writes to two disks while its memory is sent"
    guest io virtio0 'discard -q 8M 1M' 'write -q -z 9M 64k' 'write -q -P 6 9500k 512'
    before=$(head_of_disk)
    arrives; ok "it migrates"
    stop_writing; fast_link "$from"
    is "$said" "*all 'mirror' jobs are ready*starting online*writes mirrored*" "its disks were mirrored before the memory was sent"
    has_all_writes; ok "the target has each completed write"
    same "$(head_of_disk)" "$before" "and the same data after a discard, zeroes and a small write"
    [ "$(on "$here" du -k "$(on "$here" pvesm path "$(volume virtio0)")" | cut -f1)" -lt 32768 ]; ok "the disk is still sparse"
}
head_of_disk() { on "$here" sh -c 'head -c 16M "$(pvesm path "$0")" | cksum' "$(volume virtio0)"; }

# QEMU is made to switch over while the rest of the memory needs 20 s, as after a sudden fault of the link.
case_slow_switch() {
    slow_link 8mbit && begin --max-downtime 1 && guest qmp migrate-set-parameters '{"downtime-limit": 2000000}' > /dev/null && stays
    ok "a switchover that exceeds the limit is given up" || log | sed 's/^/# /'
    fast_link "$here"
    is "$(log)" "*the VM paused for * ms while its disks got a mirror*" "the log has the pause before the memory"
    is "$(log)" "*the rest of the memory did not reach node '$there' within 3000 ms*" "and names the limit"
    is "$(guest qmp query-status)" '*"status": "running"*' "the VM runs again"
}

case_killed() {
    start_writing && begin && keeps_writing && on "$here" pkill -KILL -f '[t]ask run UPID.*qmigrate' && keeps_writing
    ok "the migration's task is killed: the VM keeps writing"
    stays; ok "and its mirrors are removed"
    stop_writing; has_all_writes; ok "no write is lost"
}

case_hung() {
    start_writing && begin && keeps_writing && on "$there" pkill -STOP -f '[s]tream /replication' && stays
    ok "the target stops responding to writes: the migration fails" || log | sed 's/^/# /'
    keeps_writing; ok "and the VM keeps writing"
    on "$there" pkill -CONT -f '[s]tream /replication'
    stop_writing; has_all_writes; ok "no write is lost"

    begin && on "$there" pkill -STOP -f '[s]tream /replication' && hurry && stays
    ok "it does so just before the switchover: the VM resumes on the source" || log | sed 's/^/# /'
    is "$(log)" "*did not confirm the VM's writes within 3000 ms*" "at the limit of the pause"
    on "$there" pkill -CONT -f '[s]tream /replication'
}

case_limited() {
    local writes=() before began
    for n in {0..199}; do writes+=("aio_write -q -P 4 $((65536 + n * 64))k 64k"); done
    begin --bwlimit 1500 && guest io virtio0 "${writes[@]}" && sleep 2
    before=$(sent_kib) began=${EPOCHREALTIME/./}
    sleep 4
    rate=$((($(sent_kib) - before) * 1000000 / (${EPOCHREALTIME/./} - began)))
    [ $rate -lt 1800 ]; ok "writes and memory share the bandwidth limit of 1500 KiB/s ($rate KiB/s)"
    on "$here" pkill -TERM -f '[t]ask run UPID.*qmigrate' && stays; ok "the migration is cancelled while writes wait"
    on "$here" qemu-io -r -U -f raw -c 'read -q -P 4 64M 12800k' "$(on "$here" pvesm path "$(volume virtio0)")"
    ok "they have completed on the source"
}

case_replica() {
    local before
    guest io virtio0 'write -q -P 3 64M 60M' && on "$here" pvesr create-local-job 100-0 "$there" --schedule 2100-01-01 &&
        within 120 on "$here" pvesr run --id 100-0
    ok "the target has a replica"
    start_writing && begin && keeps_writing && on "$here" pkill -TERM -f '[t]ask run UPID.*qmigrate' && stays && keeps_writing
    ok "a migration to it is cancelled"
    stop_writing; guest io virtio1 flush
    within 60 on "$here" pvesr run --id 100-0
    isnt "$(on "$here" pvesr log 100-0)" "*@(comparing|full sync|set aside)*" "the job continues with the changes"
    for disk in virtio0 virtio1; do
        same "$(checksum "$there" "$(volume $disk)")" "$(checksum "$here" "$(volume $disk)")" "the replica of $disk is equal"
    done
    for way in "to the replica" back; do
        start_writing && begin && keeps_writing && arrives; ok "the VM migrates $way while it writes"
        stop_writing; has_all_writes; ok "with each completed write"
        isnt "$said" "*@(comparing|full sync|set aside)*" "only changes were sent"
    done
    on "$here" pvesr delete 100-0 > /dev/null && within 120 on "$here" sh -c '! grep -q 100-0 /etc/pve/replication.cfg'
}

case_third() {
    on "$here" pvesr create-local-job 100-1 node3 --sync 1 --sync-timeout 30 > /dev/null && within 120 job_has "$here" 100-1 '."in-sync" == 1'
    ok "a third node has a synchronous replica"
    start_writing && begin --force && keeps_writing && arrives; ok "the VM migrates while it writes"
    stop_writing; has_all_writes; ok "with each completed write"
    within 120 job_has "$here" 100-1 '."in-sync" == 1'; ok "and the replica gets in sync again"
}

on node1 sh -c 'head -c 24M /dev/urandom > /mnt/shared/memory'
on node1 qm create 100 --memory 64 --migrate_speed 1 --startup down=1 --vga none --virtio0 local:0.125,format=raw,discard=on \
    --virtio1 local:0.0625,format=qcow2,iothread=1,cache=writeback --args "${guest_idle[1]} \
-device loader,file=/mnt/shared/memory,addr=0x1000000,force-raw=on \
-qmp unix:/run/writer.sock,server=on,wait=off -qmp unix:/run/tester.sock,server=on,wait=off" > /dev/null && on node1 qm start 100
ok "a VM with two local disks runs" || exit
for name in $cases; do "case_$name"; done
same "$(lab history --overlaps 100)" "" "it never ran twice"
