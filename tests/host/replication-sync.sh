#!/bin/bash
# Synchronous replication of a zvol. Power cuts lose the hosts' page caches and ZFS's open transactions: first of the
# target, then of the source, then of both with only the target returning. Before that, operations on a sparse zvol of
# 4 TiB, which could not be read in time, send and compare only changes. PARTS selects: zvol creates that VM, for operations,
# crash, memory and failover; cuts; and lvm for the previous state of a replica on LVM and LVM-thin.
# shellcheck source=tests/host/lib.sh
. "$(dirname "$0")/lib.sh"
bed_up 3 --storage zfs

in_sync() { job_has "$1" "${2:-100}-0" '."in-sync" == 1'; }
ha_sees_sync() { on node3 ha-manager explain "vm:${1:-100}" | grep -q 'that replica is in sync'; }
snapshots_on() { on "$1" zfs list -H -t snapshot -o name | grep "vm-$2-" | grep -v __replicate; }
reads() { linux_is_up 100 && [ "$(guest_read 100)" = "$1" ]; }
io() { on "$1" pvesh create "/nodes/$1/qemu/101/monitor" --command "qemu-io -d virtio0/virtio-backend \"$2\"" > /dev/null; }
sum() { on "$1" sh -c 'for at in $1; do dd "if=/dev/zvol/tank/$0" bs=1M skip=$at count=16 iflag=direct status=none; done | md5sum' "${2:-vm-101-disk-0}" "${3:-0 3145728}"; }
snapshot_sum() { # NODE NAME
    on "$1" sh -c "zfs clone tank/vm-101-disk-0@$2 tank/look; until [ -e /dev/zvol/tank/look ]; do sleep 0.1; done" && sum "$1" look
    within 120 on "$1" zfs destroy tank/look
}
equal() { same "$(sum node2)" "$(sum node1)" "$1"; }
job_log() { on "$1" pvesr log 101-0; }
# cheap NAME NODE: the job is in sync, without the 24 MiB that the target has had
cheap() {
    within 900 in_sync "$2" 101 && within 300 lab_says '*the replica is in sync' job_log "$2"
    ok "$1" || { job_log "$2" | sed 's/^/# /'; exit; }
    is "$(job_log "$2")" "*sent +([0-9.])+([!0-9a-zA-Z])@(bytes|KiB) beside*" "and sends only changes"
    isnt "$(job_log "$2")" "*@(comparing|full sync|first writes)*" "without reading the disk, or an unprotected write"
    equal "the zvols are equal"
}

part_zvol() {
    # A volume may not be larger than its pool.
    for node in node1 node2; do on $node sh -c 'truncate -s 5T /large.vdev && sync && zpool add -f tank /large.vdev'; done
    guest_create_idle node1 101 --virtio0 zfs:4096,cache=unsafe > /dev/null && on node1 qm start 101
    on node1 pvesr create-local-job 101-0 node2 --sync 1 --sync-timeout 60 > /dev/null 2>&1 && within 900 in_sync node1 101
    ok "a running VM with a zvol of 4 TiB gets in sync" || { job_log node1 | sed 's/^/# /'; exit; }
    is "$(on node2 mount /dev/zvol/tank/vm-101-disk-0 -t ext4 /mnt 2>&1)" "*busy*" "its replica cannot be mounted"
    io node1 'write -q -P 1 1M 12M' && io node1 'write -q -P 2 3T 12M'
}

part_operations() {
    session=$(on node1 jq -r .session /etc/pve/ha/sync/101)
    on node1 qm snapshot 101 one > /dev/null
    same "$(on node1 jq -r .session /etc/pve/ha/sync/101) $(snapshots_on node2 101)" "$session tank/vm-101-disk-0@one" "a snapshot stays in sync"
    same "$(snapshot_sum node1 one)" "$(snapshot_sum node2 one)" "both nodes have the same data in it"
    io node1 'write -q -P 3 2M 1M' && on node1 qm stop 101 && on node1 qm start 101
    cheap "a restart" node1
    on node1 qm migrate 101 node2 --online | grep -q 'nothing needs to be sent'; ok "a migration to the target stays in sync"
    cheap "the job reverses" node2

    previous=$(sum node1)
    on node2 pvesr update 101-0 --rate 1 --disable 1 && within 300 on node2 sh -c '! pgrep -f "[p]vesr run"'
    io node2 'write -q -P 4 3T 16M' && on node2 pvesr enable 101-0
    within 600 on node1 grep -q '"resync"' /var/lib/quorate/replica/101/101-0.json && within 300 lab_says "!($previous)" sum node1
    on node2 sh -c 'pvesr update 101-0 --delete rate --disable 1 && pkill -KILL -f "[p]vesr run 101"'
    within 600 on node1 grep -q '"idle"' /var/lib/quorate/replica/101/101-0.json
    same "$(sum node1)" "$previous" "an interrupted resynchronization is rolled back"
    on node2 qm snapshot 101 two > /dev/null && on node2 pvesr enable 101-0 && within 900 in_sync node2 101
    same "$(snapshots_on node1 101 | xargs)" "tank/vm-101-disk-0@one tank/vm-101-disk-0@two" "a snapshot from a time out of sync follows"
    on node2 qm migrate 101 node1 --online > /dev/null
    cheap "a migration back" node1
}

part_crash() {
    on node1 pkill -KILL -f 'qemu-system.*guest=guest10[1]' && within 300 guest_is_nowhere 101
    ok "QEMU is killed" || exit
    on node1 dd if=/dev/urandom of=/dev/zvol/tank/vm-101-disk-0 bs=1k seek=3221239000 count=4 conv=fsync status=none
    on node1 blkdiscard -f -o 3T -l 6M /dev/zvol/tank/vm-101-disk-0 2> /dev/null; ok "data beside an old hole is freed"
    on node1 qm start 101
    cheap "a crash of QEMU, with a write in flight" node1
}

part_memory() {
    session=$(on node1 jq -r .session /etc/pve/ha/sync/101)
    on node1 qm snapshot 101 memory --vmstate 1 > /dev/null; ok "a snapshot with memory"
    same "$(on node1 jq -r .session /etc/pve/ha/sync/101) $(sum node2 vm-101-state-memory 0)" "$session $(sum node1 vm-101-state-memory 0)" "stays in sync"
    within 600 lab_says '*state-memory@*' on node2 zfs list -t snapshot; ok "the memory gets twin snapshots"
}

part_failover() {
    on node1 ha-manager add vm:101 --max-loss 0 && within 600 ha_has_started node1 101 && within 600 ha_sees_sync 101
    io node1 'write -q -P 5 4M 64k' && lab power off node1
    within 900 guest_runs_on 101 node2 && within 600 ha_has_started node2 101 && comes_back node1
    cheap "after a failover, the old source is repaired in place" node2
    on node2 ha-manager set vm:101 --state stopped
}

lvm_sums() { on "$1" sh -c 'for disk in /dev/vg/vm-102-disk-?; do dd "if=$disk" bs=1M iflag=direct status=none | md5sum; done'; }
lvm_extras() { on node2 lvs --noheadings --units m -o lv_name,lv_size vg | grep snap_ | xargs; }
lvm_write() { on node1 pvesh create /nodes/node1/qemu/102/monitor --command "qemu-io -d $1/virtio-backend \"write -q -P 7 0 $2\"" > /dev/null; }

part_lvm() {
    for node in node1 node2; do on $node sh -c 'vgcreate vg /dev/vdc && lvcreate -L 128M -T vg/data' > /dev/null; done
    on node1 sh -c 'pvesm add lvm thick --vgname vg --nodes node1,node2 && pvesm add lvmthin thin --vgname vg --thinpool data --nodes node1,node2'
    guest_create_idle node1 102 --virtio0 thin:0.00390625 --virtio1 thick:0.03125 > /dev/null && on node1 qm start 102
    on node1 pvesr create-local-job 102-0 node2 --sync 1 --sync-timeout 60 > /dev/null 2>&1 && within 900 in_sync node1 102
    ok "a VM on LVM and LVM-thin gets in sync" || exit
    previous=$(lvm_sums node2)
    on node1 pvesr update 102-0 --rate 2 --disable 1 && within 300 on node1 sh -c '! pgrep -f "[p]vesr run 102"'
    lvm_write virtio0 1M && lvm_write virtio1 32M && on node1 pvesr enable 102-0
    soon 600 "*_undo [1-9]?.00m*" "the overwritten blocks are in a logical volume that grows" lvm_extras
    on node1 sh -c 'pkill -STOP -f "[p]vesr run 102"; pvesr update 102-0 --delete rate --disable 1; pkill -KILL -f "[p]vesr run 102"'
    soon 600 "" "an interrupted resynchronization leaves no volume behind" lvm_extras
    same "$(lvm_sums node2)" "$previous" "and is rolled back"
    on node1 pvesr enable 102-0 && within 900 in_sync node1 102
    same "$(lvm_sums node2)" "$(lvm_sums node1)" "the next one makes the disks equal"
    soon 300 "" "and leaves no volume behind" lvm_extras
    on node1 qm stop 102
}

part_cuts() {
    linux_create node1 100 zfs hb=/dev/vda --net0 virtio,bridge=vmbr0
    on node1 pvesr create-local-job 100-0 node2 --sync 1 && on node1 ha-manager add vm:100 --max-loss 0
    linux_is_up 100 && within 900 in_sync node1;     ok "the VM runs, and is in sync" || exit
    on node1 qm snapshot 100 first > /dev/null
    same "$(snapshots_on node2 100)" tank/vm-100-disk-0@first "the target has a snapshot at once"

    boot=$(guest_boot_id 100)
    lab power off node2
    linux_continues 100 "$boot" && guest_write 100 alone && within 600 job_has node1 100-0 '."in-sync" == 0'
    ok "the target loses power: the VM continues alone"
    comes_back node2 && within 1200 in_sync node1;   ok "it is in sync when the target returns" || exit

    within 600 ha_sees_sync && guest_write 100 first && lab power off node1
    within 900 guest_runs_on 100 node2 && reads first
    ok "the source loses power right after a write: the recovered VM has it" || exit
    same "$(snapshots_on node2 100)" tank/vm-100-disk-0@first "and its snapshot"
    comes_back node1 && within 1200 in_sync node2;   ok "the job reverses" || exit
    same "$(on node1 pvesr diverged list --output-format json)" "[]" "without diverged data"

    within 600 ha_sees_sync && guest_write 100 second && lab power off node1 node2
    lab power on node1
    within 1800 guest_runs_on 100 node1 && reads second
    ok "both lose power right after a write, and only the target returns: the recovered VM has it"
}

on node1 pvesh set /cluster/options --ha profile=steady,grace=0
for part in ${PARTS:-zvol operations crash memory failover lvm cuts}; do "part_$part"; done
same "$(lab history --overlaps)" ""              "the VM never ran twice"
