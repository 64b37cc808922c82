#!/bin/bash
# replication-resync-faults.sh BUILD [CASE…]: what else can happen while a synchronous job gets in sync. Each case has its own VM.
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
command -v zfs-fuse > /dev/null || lab_skip "there is no zfs-fuse"
lab_up 3 --profile steady --storage zfs

write() { on "$1" pvesh create "/nodes/$1/qemu/$vmid/monitor" --command "qemu-io -d virtio0/virtio-backend \"write -q -f $2\"" > /dev/null; }
disk_sum() { on "$1" md5sum "${2:-$disk}"; }
is_synced() { job_has "$1" "$job" '."in-sync" == 1'; }
is_behind() { job_has "$1" "$job" '."in-sync" == 0'; }
has_no_session() { ! on node1 pgrep -f "pvesr run $job"; }
replica_is() { on node2 grep -q "\"$1\"" "/var/lib/quorate/replica/$vmid/$job.json"; }
path_of() { on node1 pvesm path "$(on node1 qm config "$vmid" | sed -n "s/^$1: \([^,]*\).*/\1/p")"; }
disable() { on node1 pvesr disable "$job" && within 20 has_no_session; }
gets_in_sync() { within 120 is_synced "$1"; ok "$2" || { on "$1" pvesr log "$job" | sed 's/^/# /'; false; }; }

start_vm() { # STORAGE [options of qm create]: with 32 MiB of data
    guest_create_idle node1 "$vmid" --virtio0 "$1:0.03125,format=raw,discard=on" "${@:2}" > /dev/null && on node1 qm start "$vmid" > /dev/null
    disk=$(path_of virtio0)
    write node1 '-P 1 0 32M'
    on node1 pvesr create-local-job "$job" node2 --sync 1 --sync-timeout 30 > /dev/null 2>&1
    gets_in_sync node1 "VM $vmid is in sync"
}

fails_repair() { on node2 pkill -f "stream /replication/$job"; job_has node1 "$job" '.fail_count >= 3'; }

case_repair() {
    start_vm local || return
    good=$(disk_sum node1)
    image_decays node2 "$disk" $((12 << 20)) 4096
    on node1 pvesr update "$job" --rate 2
    on node1 pvesr verify "$job" > /dev/null 2>&1 &
    within 90 is_behind node1 && within 90 fails_repair && on node1 sh -c "qm stop $vmid && qm start $vmid" > /dev/null 2>&1
    gets_in_sync node1 "the VM restarts between two attempts at a repair"
    same "$(disk_sum node2)" "$good" "the replica is repaired before it is in sync"
    ! wait $!; ok "the verification has not passed"
}

case_zeroes() {
    on node2 sh -c "mkdir -p /var/lib/vz/images/$vmid && mount -t tmpfs -o size=50m tmpfs /var/lib/vz/images/$vmid"
    start_vm local && disable || return
    good=$(disk_sum node2)
    for ((at = 0; at < 24; at += 4)); do write node1 "-z -u ${at}M 3584k" && write node1 "-P 2 $((at * 1024 + 3584))k 512k"; done
    write node1 '-P 2 24M 8M' && on node1 pvesr update "$job" --rate 1 --disable 0
    soon 60 "*.undo" "the blocks that are zeroed fill the target's storage" on node2 find "${disk%/*}" -name '*.undo' -size +23M
    disable && within 30 replica_is idle
    same "$(disk_sum node2)" "$good" "after an interruption, the replica is its previous state"
}

case_held() {
    start_vm zfs && disable || return
    good=$(disk_sum node2)
    write node1 '-P 2 0 32M' && on node1 pvesr update "$job" --rate 1 --disable 0
    within 60 replica_is resync && within 30 lab_says "!($good)" disk_sum node2
    on node2 sh -c 'zfs snapshot "$0" && zfs hold tool "$0"' "tank/vm-$vmid-disk-0@tool"
    disable && within 60 replica_is idle; ok "disabling the job ends its copy"
    same "$(disk_sum node2)" "$good" "which is undone although a later snapshot is held"
    on node1 pvesr update "$job" --delete rate --disable 0
    gets_in_sync node1 "the job continues"
    same "$(disk_sum node2)" "$(disk_sum node1)" "with equal disks"
}

case_tpm() {
    start_vm zfs --tpmstate0 zfs:1,version=v2.0 || return
    state=$(path_of tpmstate0)
    sleep 6 # past the first twins
    on node1 pkill -STOP -f "pvesr run $job"
    on node1 dd if=/dev/urandom "of=$state" bs=1k seek=400 count=1 conv=notrunc,fsync status=none
    on node1 qm snapshot "$vmid" one > /dev/null 2>&1 &
    within 30 on node1 zfs list "tank/vm-$vmid-disk-1@one"
    on node1 pkill -CONT -f "pvesr run $job"
    wait $!
    soon 90 "$(disk_sum node1 "$state")" "a change of the TPM state just before a snapshot reaches the target" disk_sum node2 "$state"
}

case_tpm_stop() {
    start_vm local --tpmstate0 local:1,version=v2.0,format=raw || return
    state=$(path_of tpmstate0)
    for round in 1 2 3; do # the session's own check may come first
        [ $round = 1 ] || { on node1 qm start "$vmid" > /dev/null && sleep 3 && within 60 is_synced node1; } || return
        on node1 sh -c 'dd if=/dev/urandom "of=$0" bs=1k seek=400 count=1 conv=notrunc,fsync status=none && pkill -F "$1"' \
            "$state" "/run/qemu-server/$vmid.pid" && within 30 guest_is_nowhere "$vmid" || return
        soon 30 "$(disk_sum node1 "$state")" "a change of the TPM state just before QEMU exits reaches the target" disk_sum node2 "$state"
        gets_in_sync node1 "and the stopped VM is in sync"
    done
}

tpm_sum() { on "$1" sh -c 'cat "$0" /dev/zero | head -c 4M | md5sum' "$state"; } # a replica is padded with zeroes

case_tpm_memory() {
    start_vm zfs --tpmstate0 zfs:1,version=v2.0 && on node1 qm snapshot "$vmid" one --vmstate 1 > /dev/null || return
    state=$(path_of tpmstate0)
    gets_in_sync node1 "after a snapshot with memory and a TPM, the job is in sync"
    same "$(memory_sum node2 one) $(tpm_sum node2)" "$(memory_sum node1 one) $(tpm_sum node1)" "with both"
}

damage_replica() {
    image_decays node2 "$disk" 4 1
    lab_says '*differs from its source*' on node1 pvesr verify "$job"
}

case_damaged() {
    guest_create_idle node1 "$vmid" --virtio0 local:0.01,format=raw > /dev/null || return
    disk=$(path_of virtio0)
    on node1 sh -c 'echo good | dd "of=$0" conv=notrunc,fsync status=none' "$disk"
    on node1 pvesr create-local-job "$job" node2 --schedule yearly && within 60 job_copied_since node1 "$job" 0 && damage_replica || return
    on node1 pvesr disable "$job" && on node2 mv "/etc/pve/nodes/node1/qemu-server/$vmid.conf" /etc/pve/nodes/node2/qemu-server/ &&
        within 30 on node2 qm start "$vmid" && within 30 job_has node2 "$job" '.target == "node1"' || return
    lab daemon stop node2 schedd && on node2 pvesr enable "$job"
    is "$(on node2 pvesr verify "$job" 2>&1)" "*failed its verification*" "no verification replaces that result before the job has run"
    lab daemon start node2 schedd && within 60 on node2 pvesr run "$job" || return
    is "$(on node2 pvesr verify "$job" 2>&1)" "*matches its source*" "but afterwards"
    same "$(on node1 sh -c "head -c 4 ${disk%/*}/*diverged*")" good "after a start from a damaged replica, the intact disk is set aside"
}

case_source() {
    start_vm local || return
    good=$(on node2 sh -c 'head -c 64k "$0" | md5sum' "$disk")
    on node1 dd if=/dev/urandom "of=$disk" bs=1M count=17 conv=notrunc,fsync status=none
    ! on node1 pvesr verify "$job" > /dev/null 2>&1 && gets_in_sync node1 "a damaged source is copied to its replica" || return
    same "$(on node2 sh -c "cat /var/lib/quorate/repaired/$job-*/*@0 | md5sum")" "$good" "whose intact blocks are saved"
    same "$(on node2 sh -c "ls /var/lib/quorate/repaired/$job-* | wc -l")" 256 "up to a limit"
}

stop_guests() { on node1 sh -c 'for file in /run/qemu-server/*.pid; do qm stop "$(basename "$file" .pid)"; done; quorate guests stop' 2>&1; }

# Without the scheduler, only the shutdown runs the jobs.
case_shutdown() {
    start_vm local --tpmstate0 local:1,version=v2.0,format=raw || return
    local tpm_vmid=$vmid
    state=$(path_of tpmstate0)
    job=$((++vmid))-0
    guest_create_idle node1 "$vmid" --virtio0 local:0.01,format=raw > /dev/null && disk=$(path_of virtio0) &&
        on node1 pvesr create-local-job "$job" node2 --schedule yearly && within 60 job_copied_since node1 "$job" 0 &&
        damage_replica && lab daemon stop node1 schedd
    ok "a replica awaits its repair"
    on node1 sh -c 'dd if=/dev/urandom "of=$0" bs=1k seek=400 count=1 conv=notrunc,fsync status=none && pkill -F "$1"' \
        "$state" "/run/qemu-server/$tpm_vmid.pid"
    is "$(stop_guests)" "*job $job: replicating*job $job: the replica on node 'node2' has all writes*" "a shutdown runs its job"
    same "$(disk_sum node2)" "$(disk_sum node1)" "which repairs it"
    same "$(disk_sum node2 "$state")" "$(disk_sum node1 "$state")" "the shutdown also copies the last change of a TPM state"
    lab daemon start node1 schedd
}

queue_is() { lab_says "$1" on node1 sh -c 'find /run/quorate -path "*/queue/*_*_*_*" | wc -l'; }
add_stopped_vm() { # [options of the job]
    job=$((++vmid))-0
    guest_create_idle node1 "$vmid" --virtio0 local:0.01,format=raw > /dev/null && disk=$(path_of virtio0) &&
        on node1 dd if=/dev/urandom "of=$disk" bs=1M count=10 conv=notrunc,fsync status=none &&
        on node1 pvesr create-local-job "$job" node2 --sync 1 "$@" > /dev/null 2>&1
}

case_queue() {
    add_stopped_vm && within 60 is_synced node1 && add_stopped_vm --disable 1 || return
    local early=$((vmid - 1)) slow=$job
    on node1 sh -c "pvesh set /cluster/options --max_workers 1 && sed -i '/^local: $slow/a\\\\trate 0.05' /etc/pve/replication.cfg && pvesr enable $slow"
    within 30 queue_is 1 && add_stopped_vm && within 30 queue_is 2 && during 3 is_behind node1; ok "the copy of a stopped VM waits for its turn"
    on node1 qm destroy "$vmid" --purge 1 > /dev/null && within 20 queue_is 1; ok "a VM that waits can be destroyed"
    add_stopped_vm && within 30 queue_is 2 && on node1 qm migrate "$vmid" node2 > /dev/null && within 20 queue_is 1; ok "or migrated"
    on node1 qm disk resize $early virtio0 +1M > /dev/null && within 30 queue_is 2 && on node1 qm start $early > /dev/null &&
        within 30 job_has node1 $early-0 '."in-sync" == 1'; ok "or started, and then gets in sync without a turn"
    add_stopped_vm && within 30 queue_is 2
    on node1 pvesr update "$slow" --delete rate
    gets_in_sync node1 "the next copy follows the slow one"
    on node1 pvesh set /cluster/options --delete max_workers
}

case_rate() {
    start_vm local && disable || return
    write node1 '-P 2 0 32M' && on node1 pvesr update "$job" --rate 1 --disable 0 && within 60 replica_is resync || return
    on node1 pvesr update "$job" --delete rate
    gets_in_sync node1 "the rate limit is removed during the copy"
    within 10 job_has node1 "$job" '.duration > 0 and .duration < 30'; ok "which ends before the 33 s that the limit allows"
}

case_firmware() {
    guest_create_idle node1 "$vmid" --virtio0 local:0.03125,format=raw --tpmstate0 local:1,version=v2.0,format=raw > /dev/null &&
        on node1 qm start "$vmid" > /dev/null && write node1 '-P 1 0 8M' || return
    state=$(path_of tpmstate0) disk=$(path_of virtio0)
    on node1 pvesr create-local-job "$job" node2 --schedule yearly --rate 1 && on node1 pvesr schedule-now "$job"
    within 60 lab_says '*full sync*' on node1 pvesr log "$job" || return
    on node1 sh -c 'echo later | dd "of=$0" bs=1k seek=400 conv=notrunc,sync,fsync status=none' "$state"
    soon 60 '*end replication job' "a scheduled run survives a write to the TPM state" on node1 pvesr log "$job"
    same "$(on node2 grep -c later "$state")" 0 "the replica has the state of the sync point"
    within 30 on node1 pvesr run "$job"
    same "$(disk_sum node2 "$state")" "$(disk_sum node1 "$state")" "and the next run sends the write"
}

case_third() {
    start_vm zfs || return
    on node1 sh -c "qm snapshot $vmid one && zfs snapshot tank/vm-$vmid-disk-0@tool && qm migrate $vmid node2 --online" > /dev/null
    gets_in_sync node2 "it migrates to its target"
    write node2 '-P 2 1M 1M' && on node2 qm migrate "$vmid" node3 --online --force > /dev/null && write node3 '-P 3 4M 1M' || return
    gets_in_sync node3 "and to a third node"
    isnt "$(on node3 pvesr log "$job")" "*@(full sync|comparing)*" "which sends only changes"
    same "$(disk_sum node1)" "$(disk_sum node3)" "the disks are equal"
    on node1 zfs list "tank/vm-$vmid-disk-0@tool" > /dev/null; ok "another tool's snapshot is kept"
}

session_of() { on "$1" jq -r .session "/etc/pve/ha/sync/$vmid"; }
memory_sum() { on "$1" sh -c 'head -c 8M "$(pvesm path "$0")" | md5sum' "zfs:vm-$vmid-state-$2"; }
has_memory() { on "$1" zfs list "tank/vm-$vmid-state-$2" > /dev/null 2>&1; }
lacks_memory() { ! has_memory "$@"; }
snapshot_in_sync() { # NAME TEXT
    local session
    session=$(session_of node1)
    on node1 qm snapshot "$vmid" "$1" --vmstate 1 > /dev/null && write node1 "-P $((RANDOM % 256)) 1M 64k" && sleep 2
    same "$(session_of node1) $(memory_sum node2 "$1") $(disk_sum node2)" "$session $(memory_sum node1 "$1") $(disk_sum node1)" "$2"
}

case_memory() {
    start_vm zfs || return
    snapshot_in_sync one "a snapshot with memory reaches the target in the same session"
    on node1 qm delsnapshot "$vmid" one > /dev/null && within 60 lacks_memory node2 one; ok "its removal deletes the memory there"
    gets_in_sync node1 "the job continues" || return
    good=$(disk_sum node1)
    snapshot_in_sync one "so does another one of that name"
    on node1 ha-manager add "vm:$vmid" --max-loss 0 && within 60 ha_has_started node1 "$vmid" &&
        within 60 lab_says '*is in sync*' on node3 ha-manager explain "vm:$vmid" || return
    on node1 tc qdisc replace dev eth1 root tbf rate 1mbit burst 16k latency 50ms
    on node1 qm snapshot "$vmid" two --vmstate 1 > /dev/null 2>&1 &
    within 60 has_memory node2 two && sleep 1 && lab power off node1
    within 90 guest_runs_on "$vmid" node2 && within 60 ha_has_started node2 "$vmid"; ok "a power cut during the transfer: a failover without loss"
    lab power on node1
    gets_in_sync node2 "the job reverses" || return
    isnt "$(on node2 pvesr log "$job")" "*@(full sync|set aside)*" "in place"
    on node1 sh -c 'awk "/^wchar/ { exit \$2 > 2e8 }" "/proc/$(pgrep -x zfs-fuse)/io"'; ok "without reading the 564 MiB for the memory"
    soon 60 '!(*two*)' "the unfinished snapshot is removed" on node2 qm listsnapshot "$vmid"
    within 40 lacks_memory node2 two; ok "with its memory on the new source"
    within 10 lacks_memory node1 two; ok "and on the old one"
    on node2 sh -c "ha-manager remove vm:$vmid && qm rollback $vmid one" > /dev/null && guest_runs_on "$vmid" node2; ok "the VM resumes from the other one"
    same "$(disk_sum node2)" "$good" "with its disk"
}

case_diverged() {
    start_vm local || return
    on node1 ha-manager add "vm:$vmid" --max-loss 3600 && within 60 ha_has_started node1 "$vmid"
    on node1 pvesr update "$job" --sync-timeout 2 && on node1 ip link set eth1 down && within 60 is_behind node1
    write node1 '-P 2 31M 64k' && lab power off node1
    within 120 guest_runs_on "$vmid" node2 && within 60 ha_has_started node2 "$vmid"; ok "a failover loses a write" || return
    lab power on node1
    for ((n = 0; n < 3000; n++)); do
        write node2 '-P 3 31M 64k'
        ((n % 20)) || ! is_synced node2 || break
    done
    is_synced node2 && during 3 lab_says "*$vmid*" on node1 pvesr diverged list; ok "it is kept, although the VM rewrites that block"
}

on node1 pvesh set /cluster/options --replication secure,network=10.77.1.0/24
vmid=100 cases=${*:2}
for name in ${cases:-repair zeroes held tpm tpm_stop tpm_memory rate firmware third memory diverged damaged source queue shutdown}; do
    job=$((++vmid))-0
    "case_$name" || lab_result 1 "the case '$name'"
done
