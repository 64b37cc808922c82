#!/bin/bash
# replication-resync.sh BUILD [local|qcow2|zfs|btrfs]: how a synchronous job gets in sync and stays there. What is sent is
# counted on the link, and the disks are compared byte by byte.
# shellcheck source=tests/lab/replication-sync-lib.sh
. "$(dirname "$0")/replication-sync-lib.sh"
kind=${2:-local} storage=local format=raw options=()
case $kind in
    qcow2) format=qcow2 ;;
    zfs | btrfs) storage=$kind options=(--storage "$kind") ;;
esac
[ "$storage" != zfs ] || command -v zfs-fuse > /dev/null || lab_skip "there is no zfs-fuse"
lab_up 3 --profile steady "${options[@]}"

io() { on "$1" pvesh create "/nodes/$1/qemu/100/monitor" --command "qemu-io -d virtio0/virtio-backend \"$2\"" > /dev/null; }
path() { on "$1" pvesm path "$volid"; }
sum() { on "$1" sh -c 'qemu-img dd -U -f "$1" -O raw bs=1M "if=$0" of=/run/disk && md5sum < /run/disk; rm -f /run/disk' "$(path "$1")" "$format"; }
equal() { io "$(guest_node 100)" flush; same "$(sum node2)" "$(sum node1)" "$1"; }
sent_mib() { echo $((($(on node1 cat /sys/class/net/eth1/statistics/tx_bytes) + $(on node2 cat /sys/class/net/eth1/statistics/tx_bytes)) >> 20)); }
state() { on "$1" cat /var/lib/quorate/replica/100/100-0.json | jq -r .state; }
job_log() { on "$1" pvesr log 100-0; }
snapshots() { # NODE: all of the disk
    if [ "$storage" = zfs ]; then on "$1" zfs list -H -t snapshot -o name; else on "$1" ls -A /mnt/btrfs/images/100; fi |
        sed -n 's/__replicate.*/point/; s/.*vm-100-disk-0@//p' | sort | xargs
}
snapshot_sum() { # NODE NAME
    [ "$storage" = zfs ] || { on "$1" sh -c 'md5sum < "$0"' "/mnt/btrfs/images/100/vm-100-disk-0@$2/disk.raw"; return; }
    on "$1" sh -c 'zfs clone "tank/vm-100-disk-0@$0" tank/look && md5sum < "$(zfs get -H -o value mountpoint tank/look)/disk.raw"
                   until zfs destroy tank/look 2> /dev/null; do sleep 0.2; done' "$2"
}
# cheap NAME NODE COMMAND: afterwards the job on NODE is in sync, and little of the 48 MiB on the disk was sent.
cheap() {
    local before output; before=$(sent_mib)
    output=$(on "$(guest_node 100 | grep . || echo "$2")" sh -c "$3" 2>&1) && within 90 in_sync "$2"
    ok "$1" || { echo "# ${output//$'\n'/$'\n# '}"; job_log "$2" | sed 's/^/# /'; exit; }
    before=$(($(sent_mib) - before))
    [ "$before" -le 8 ]; lab_result $? "and sends $before MiB"
    said=$output
}
was_protected() { isnt "$said$(job_log "$1")" "*first writes*" "the mirrors were attached before the guest ran"; }
fill() { io "$1" "write -q -P $((++byte)) 1M 48M" && sleep 7; } # past a checkpoint

on node1 pvesh set /cluster/options --replication secure,network=10.77.1.0/24 --migration secure,network=10.77.1.0/24
guest_create_idle node1 100 --virtio0 "$storage:0.0625,format=$format" && on node1 qm start 100
volid=$(on node1 qm config 100 | sed -n 's/^virtio0: \([^,]*\).*/\1/p') byte=0
io node1 'write -q -P 99 0 8M'
on node1 pvesr create-local-job 100-0 node2 --sync 1 --sync-timeout 30 > /dev/null 2>&1 && within 90 in_sync node1
ok "a running VM gets in sync" || { job_log node1 | sed 's/^/# /'; exit; }
equal "the disks are equal"

# --- an interrupted resynchronization ------------------------------------------------------------
leave() { on node1 pvesr disable 100-0 && within 60 on node1 sh -c '! pgrep -f "[p]vesr run"' && within 30 on node2 sh -c '! pgrep -f "[s]tream /repl"'; }
leave && previous=$(sum node2) && io node1 'write -q -P 98 4M 32M' && io node1 'write -q -z 0 1M'
on node1 pvesr update 100-0 --rate 2 && on node1 pvesr enable 100-0
within 60 lab_says resync state node2 && sleep 2 && io node1 'write -q -P 97 60M 4k'
isnt "$(sum node2)" "$previous" "a resynchronization writes the replica in place"
same "$(on node2 find /var/lib/quorate -name '*.in' -o -name '*.undo')" "" "and keeps nothing on the root file system"
on node1 pvesr disable 100-0 && signal_receiver node2 TERM; within 30 on node1 sh -c '! pgrep -f "[p]vesr run"'
on node1 pvesr enable 100-0 && within 60 lab_says resync state node2 && sleep 2
on node1 pvesr disable 100-0 && on node1 pkill -KILL -f 'pvesr run 100-0'; within 60 lab_says idle state node2
same "$(sum node2)" "$previous" "after interruptions on either side, the replica is its previous state"

# --- the copy never overwrites a newer write -----------------------------------------------------
within 30 on node1 sh -c '! pgrep -f "[p]vesr run"' && on node1 pvesr update 100-0 --rate 4 && on node1 pvesr enable 100-0
within 60 lab_says resync state node2
for ((n = 0; n < 2000; n++)); do
    io node1 "write -q -P $((n % 90 + 1)) $((RANDOM * 1024 + RANDOM % 2 * 512)) $((RANDOM % 300 + 1))k"
    ((n % 8)) || ! in_sync node1 || break
done
in_sync node1; lab_result $? "it gets in sync while the VM writes ($n writes)"
equal "the disks are equal"
on node1 pvesr update 100-0 --delete rate

# --- nothing is sent again -----------------------------------------------------------------------
fill node1
cheap "a restart" node1 'qm stop 100 && qm start 100'
was_protected node1
if [ "$storage" != local ]; then
    fill node1; session=$(sync_session node1)
    cheap "a snapshot" node1 'qm snapshot 100 one'
    io node1 'write -q -P 96 2M 1M'
    same "$(snapshot_sum node2 one)" "$(snapshot_sum node1 one)" "the target has it"
    on node1 sh -c 'qm snapshot 100 two && qm delsnapshot 100 two' > /dev/null
    soon 30 "one point" "a deleted snapshot and old points go on the target" snapshots node2
    soon 30 "one point" "and on the source" snapshots node1
    same "$(sync_session node1)" "$session" "the job has stayed in sync"

    leave && io node1 'write -q -P 95 3M 1M' && on node1 qm snapshot 100 three > /dev/null && io node1 'write -q -P 94 3584k 1M'
    cheap "a snapshot from a time out of sync" node1 'pvesr enable 100-0'
    same "$(snapshot_sum node2 three)" "$(snapshot_sum node1 three)" "reaches the target"
    io node1 'write -q -P 93 0 2M'
    cheap "a rollback" node1 'qm stop 100 && qm rollback 100 three && qm start 100'
    equal "the disks are equal"
    cheap "a snapshot of the stopped VM" node1 'qm stop 100 && qm snapshot 100 four && qm start 100'
    was_protected node1
    same "$(snapshot_sum node2 four)" "$(snapshot_sum node1 four)" "reaches the target"
    on node1 qm resize 100 virtio0 +8M && within 90 lab_says $((72 << 20)) on node2 stat -c %s "$(path node2)" && within 90 in_sync node1
    on node1 sh -c 'qm stop 100 && qm rollback 100 four && qm start 100' > /dev/null && within 90 in_sync node1
    equal "a rollback makes the replica smaller again"

    on node1 pvesr delete 100-0 > /dev/null && within 90 on node1 sh -c '! grep -q 100-0 /etc/pve/replication.cfg'
    on node1 pvesr create-local-job 100-0 node2 --sync 1 --sync-timeout 30 --rate 8 > /dev/null 2>&1
    within 60 lab_says '*full sync*' job_log node1 && on node1 qm snapshot 100 five > /dev/null && within 120 in_sync node1
    is "$(snapshots node2)" "five *" "a snapshot from the time of the first transfer is on the target"
    on node1 pvesr update 100-0 --delete rate
fi
on node1 kill -KILL "$(on node1 cat /run/qemu-server/100.pid)" && within 30 guest_is_nowhere 100
[ "$format" != raw ] || on node1 dd if=/dev/urandom "of=$(path node1)" bs=4k seek=13000 count=1 conv=notrunc,fsync status=none
cheap "a crash of QEMU, with a write in flight" node1 'qm start 100'
[ "$storage" = local ] || isnt "$(job_log node1)" "*comparing all*" "the storages have named the changes"
equal "the disks are equal"

fill node1
on node1 pvesr create-local-job 100-1 node3 --schedule '2100-01-01' > /dev/null 2>&1 &&
    within 120 on node1 pvesr run --id 100-1 # refused during the first run, which starts by itself
ok "a scheduled job to a third node"
cheap "a live migration to the target" node2 'qm migrate 100 node2 --online'
is "$said" "*the replica is in sync, so nothing needs to be sent*" "stays in sync until the switchover"
echo "# $(grep downtime <<< "$said")"
guest_runs_on 100 node2; ok "the VM runs there" || {
    on node2 sh -c 'tail -n 20 /var/log/pve/tasks/*/*:qmincoming:100:* /run/qemu-server/100.log' | sed 's/^/# /'; exit; }
was_protected node2
is "$(job_log node2)" "*incremental sync*" "the way back needs no comparison"
io node2 'write -q -P 92 5M 1M'
equal "the disks are equal"
cheap "the scheduled job runs from there" node2 'until pvesr run --id 100-1; do [ $((n += 1)) -lt 9 ] && sleep 1 || exit; done'
same "$(sum node3)" "$(sum node2)" "its replica is equal too"
cheap "a migration back" node1 'qm migrate 100 node1 --online'
cheap "the scheduled job runs again" node1 'until pvesr run --id 100-1; do [ $((n += 1)) -lt 9 ] && sleep 1 || exit; done'
same "$(sum node3)" "$(sum node1)" "its replica is equal too"
on node1 pvesr delete 100-1 > /dev/null && within 60 on node1 sh -c '! grep -q 100-1 /etc/pve/replication.cfg'
fill node1
cheap "a migration of the stopped VM, and a start" node2 'qm stop 100 && qm migrate 100 node2 && pvesh create /nodes/node2/qemu/100/status/start'
isnt "$(job_log node2)" "*comparing*" "compares no whole disk"
cheap "a migration back" node1 'qm migrate 100 node1 --online'

# --- UEFI and a TPM: QEMU's main loop writes the one, and the other's file ends within a sector ----
other_in_sync() { job_has "$1" 101-0 '."in-sync" == 1'; }
guest_create_idle node1 101 --virtio0 "$storage:0.015625" --bios ovmf --efidisk0 "$storage:1,efitype=4m" --tpmstate0 "$storage:1,version=v2.0" > /dev/null
on node1 sh -c 'qm start 101 && pvesr create-local-job 101-0 node2 --sync 1 --sync-timeout 30' > /dev/null 2>&1 && within 90 other_in_sync node1
on node1 sh -c 'qm stop 101 && qm start 101' > /dev/null && sleep 3 && within 90 other_in_sync node1
ok "a VM with UEFI and a TPM gets in sync after a restart" || on node1 pvesr status | sed 's/^/# /'
said=$(on node1 qm migrate 101 node2 --online 2>&1) && guest_runs_on 101 node2 && within 90 other_in_sync node2
ok "it migrates to its target" || echo "# ${said//$'\n'/$'\n# '}"
isnt "$said$(on node2 pvesr log 101-0)" "*@(first writes|not confirmed)*" "and continues there at once"
is "$(on node2 pvesr log 101-0)" "*incremental sync '$(on node2 qm config 101 | sed -n 's/^virtio0: \([^,]*\).*/\1/p')'*" "its disk needs no comparison"
on node2 qm stop 101 > /dev/null

# --- another program has the replica open for writing, so the target's QEMU cannot lock it --------
if [ "$kind" = local ]; then
    guest_create_idle node1 102 --virtio0 local:0.015625 > /dev/null
    on node1 sh -c 'qm start 102 && pvesr create-local-job 102-0 node2 --schedule yearly' > /dev/null 2>&1
    within 60 job_copied_since node1 102-0 0
    # It passes for a process of a VM, so the migration's check misses it like a lock that comes just afterwards.
    hold() { on "$1" env QUORATE_START=other qemu-nbd --fork --persistent --pid-file /run/holder.pid -k /run/holder -f raw /var/lib/vz/images/102/vm-102-disk-0.raw; }
    release() { on "$1" sh -c 'kill "$(cat /run/holder.pid)"'; }
    hold node2
    { within 60 on node2 test -e /etc/pve/nodes/node2/qemu-server/102.conf; sleep 2; release node2; } &
    said=$(on node1 qm migrate 102 node2 --online 2>&1) && wait $! && guest_runs_on 102 node2
    ok "the VM continues on the target when the lock is released" || echo "# ${said//$'\n'/$'\n# '}"
    hold node1
    ! said=$(on node2 qm migrate 102 node1 --online 2>&1); ok "a migration fails if the lock stays"
    is "$said" "*could not continue there*lock*start it there*" "it says why, and what to do"
    release node1
    within 60 on node1 qm start 102; ok "the VM then starts there"
    on node1 qm stop 102 > /dev/null
fi

# --- the old source is repaired in place ---------------------------------------------------------
if [ "$storage" = zfs ]; then
    for node in node1 node2; do on $node sh -c 'zfs set quota=$(($(zfs get -Hp -o value used tank) + 40 * 1024 * 1024)) tank'; done
fi
on node1 ha-manager add vm:100 --max-loss 0 && within 60 ha_has_started node1 100 && within 60 ha_sees_sync node3
io node1 'write -q -P 91 6M 1M'
lab power off node1
within 120 guest_runs_on 100 node2 && within 60 ha_has_started node2 100 && io node2 'write -q -P 90 7M 1M'
ok "the source loses power, and the VM is recovered"
before=$(on node2 cat /sys/class/net/eth1/statistics/tx_bytes)
lab power on node1
within 120 in_sync node2; ok "the job is in sync when the old source returns" || job_log node2 | sed 's/^/# /'
[ $(($(on node2 cat /sys/class/net/eth1/statistics/tx_bytes) - before)) -lt $((8 << 20)) ]; ok "after little was sent"
[ "$storage" = local ] || isnt "$(job_log node2)" "*comparing*" "and without a comparison of the whole disk"
equal "the disks are equal"
same "$(on node1 pvesr diverged list --output-format json)" "[]" "nothing was set aside"
