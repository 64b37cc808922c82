#!/bin/bash
# replica-repair.sh BUILD [CASE…]: no repair destroys the only intact copy of a disk. Each case has its own VM.
# shellcheck disable=SC2016 # the hosts expand these
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
lab_up 3 --profile steady --storage btrfs,zfs

run() { on "$@" 2>&1; echo "exit $?"; }
write() { on node1 pvesh create "/nodes/node1/qemu/$vmid/monitor" --command "qemu-io -d virtio0/virtio-backend \"write -q -f $1\"" > /dev/null; }
reads() { on "$1" qemu-io -r -U -f raw -c "read -q -P $2" "${3:-$disk}" > /dev/null; }
is_intact() { reads "$1" "$vmid 0 8M" "${2:-$disk}"; }
state_is() { job_has "$1" "$job" ".\"verify-state\" == \"$2\""; }
sets() { on "$1" pvesr diverged list --output-format json | jq -r ".[] | select(.vmid == $vmid) | $2"; }
has_intact_set() { is_intact "$1" "$(on "$1" pvesm path "$(sets "$1" '.volumes[-1].kept' | head -1)")"; }
is_finding() { lab_says "$1" findings node3 replication "job=$job" reason; }

start_vm() { # STORAGE [options of the job]: the first 8 MiB have the byte VMID
    guest_create_idle node1 "$vmid" --virtio0 "$1:0.015625,format=raw" > /dev/null &&
        disk=$(on node1 pvesm path "$(on node1 qm config "$vmid" | sed -n 's/^virtio0: \([^,]*\).*/\1/p')") &&
        on node1 qemu-io -f raw -c "write -q -P $vmid 0 8M" "$disk" && on node1 qm start "$vmid" &&
        on node1 pvesr create-local-job "$job" node2 --schedule yearly "${@:2}" && within 120 job_copied_since node1 "$job" 0
}

# A failing device returns other data, and changes no timestamp.
damage() { # NODE
    on "$1" sh -ec 'touch -r "$0" /run/mtime; dd if=/dev/zero "of=$0" bs=1M seek=1 count=6 conv=notrunc,fsync status=none
        touch -r /run/mtime "$0"' "$disk" && lab_says "*differs from its source*" on node1 pvesr verify "$job"
}

# Changes a byte below btrfs, which then finds a wrong checksum. An unreadable first block would count as a lost disk.
corrupt() { # NODE
    on "$1" sync -f /mnt/btrfs && python3 - "$vmid" "${QUORATE_LAB_DIR:-/var/lib/quorate-lab}/$LAB_NAME/nodes/$1/disk/btrfs.img" << 'END'
import sys
mark = bytes([int(sys.argv[1])]) * (256 << 10)  # longer than the data in a record of the saved, deleted first stream
with open(sys.argv[2], "r+b", 0) as file:
    chunk = next(chunk for chunk in iter(lambda: file.read(1 << 20), b"") if mark in chunk)
    file.seek(chunk.index(mark) - len(chunk) + 65636, 1)
    file.write(b"!")
END
}

repairs_and_keeps() { # STORAGE [options of the job]
    start_vm "$@" && damage node1 || return
    on node1 pvesr schedule-now "$job" && within 90 state_is node1 repaired; ok "$*: a damaged source is copied to its replica"
    has_intact_set node2 && [ "$(sets node2 .name | wc -l)" = 1 ]; ok "which is kept first, once"
}

case_kept() {
    repairs_and_keeps local || return
    on node1 qm stop "$vmid" && on node2 pvesr diverged restore "$(sets node2 .name)" > /dev/null && is_intact node2
    ok "and can be restored"
}
case_kept_sync() { repairs_and_keeps local --sync 1; }
case_kept_btrfs() { repairs_and_keeps btrfs; }
case_kept_zfs() { repairs_and_keeps zfs; }

# Leaves 9 MiB: enough for the changes, and too little for a copy.
fill_small() {
    on node2 sh -c 'mountpoint -q "$0" && fallocate -l $(($(df -B1 --output=avail "$0" | tail -1) - (9 << 20))) "$0/other"' "$small"
}

waits() { # [options of the job]
    local remedy="*repair waits*pvesr repair $job --force 1*"
    start_vm small "$@" && fill_small &&
        damage node1 && on node1 pvesr schedule-now "$job" || return
    soon 60 "$remedy" "without space, the repair waits $*" on node1 pvesr status
    within 30 is_finding "$remedy"; ok "the verdict prints the command too"
    write '-P 1 9M 64k' && on node1 pvesr schedule-now "$job" && within 60 reads node2 "1 9M 64k"; ok "changes still arrive" || return
    is "$(run node1 qm migrate "$vmid" node2 --online)" "${remedy}exit [!0]*" "the VM does not migrate to that replica"
    is_intact node2; ok "which is intact"
}

case_consent() {
    waits --sync 1 || return
    on node1 pvesr repair "$job" --force 1 && within 90 state_is node1 repaired && within 60 job_has node1 "$job" '."in-sync" == 1' &&
        reads node2 "0 1M 6M"; ok "with consent it is overwritten"
    is "$(run node1 pvesr repair "$job" --force 1)" "*no verification has found*exit [!0]*" "no consent is stored in advance"
    on node2 rm "$small/other"
}

case_space() {
    waits || return
    on node2 rm "$small/other" && within 60 on node1 pvesr run "$job" && state_is node1 repaired && has_intact_set node2
    ok "with space it is kept and repaired"
}

case_removed() {
    start_vm local && damage node1 && on node1 pvesr delete "$job" 2> /dev/null && within 60 has_intact_set node2 2> /dev/null
    ok "the replica of a removed job is kept if it differs"
}

move_disk() { on node1 qm disk move "$vmid" virtio0 btrfs --format raw --delete 1 > /dev/null; }

case_disk_moved() {
    start_vm local && damage node1 && move_disk || return
    within 60 on node1 pvesr run "$job" && has_intact_set node2; ok "the replica of a disk that was moved after the verification is kept"
}

case_disk_moved_waits() {
    start_vm small && fill_small && damage node1 && move_disk || return
    within 60 on node1 pvesr run "$job" && is_intact node2; ok "it stays while there is no space for a copy"
    on node2 rm "$small/other" && within 60 on node1 pvesr run "$job" && has_intact_set node2 && on node2 test ! -e "$disk"
    ok "and is deleted when it has been kept"
}

case_moved_on() {
    start_vm local && on node1 qm stop "$vmid" && within 60 on node1 pvesr run "$job" && damage node2 && on node1 pvesr disable "$job" &&
        on node2 mv "/etc/pve/nodes/node1/qemu-server/$vmid.conf" /etc/pve/nodes/node2/qemu-server/ &&
        within 30 on node2 qm start "$vmid" && within 30 job_has node2 "$job" '.target == "node1"' &&
        on node2 qm migrate "$vmid" node3 --online --with-local-disks 1 --force 1 > /dev/null && on node3 pvesr enable "$job" || return
    within 60 on node3 pvesr run "$job" && has_intact_set node1
    ok "the intact disk is kept after the VM has started from a damaged replica and migrated on"
}

case_early_consent() {
    start_vm local || return
    is "$(run node2 pvesr accept-copy "$vmid")" "*is running on node 'node1'*exit [!0]*" "a replica cannot be accepted while its VM runs"
}

diverge() { # the VM continues from its replica, and node1 keeps a later write
    within 60 on node1 pvesr run "$job" && on node1 pvesr disable "$job" && write '-P 1 1M 64k' && on node1 qm stop "$vmid" &&
        on node2 mv "/etc/pve/nodes/node1/qemu-server/$vmid.conf" /etc/pve/nodes/node2/qemu-server/ &&
        within 30 on node2 pvesr accept-copy "$vmid" && on node2 qm start "$vmid" && on node2 qm stop "$vmid" &&
        within 30 on node2 pvesr enable "$job" && within 60 on node2 pvesr run "$job"
}

case_export_linked() {
    guest_create_idle node1 900 --virtio0 local:0.015625,format=qcow2 > /dev/null &&
        on node1 qemu-io -c 'write -q -P 9 0 8M' "$(on node1 pvesm path local:900/vm-900-disk-0.qcow2)" &&
        on node1 sh -c "qm template 900 && qm clone 900 $vmid && qm start $vmid" > /dev/null &&
        on node1 pvesr create-local-job "$job" node2 --schedule yearly && diverge || return
    on node1 pvesr diverged export "$(sets node1 .name)" /run/out &&
        on node1 qemu-io -r -c 'read -q -P 9 0 1M' -c 'read -q -P 1 1M 64k' "/run/out/vm-$vmid-disk-0.qcow2"
    ok "the export of a linked clone is complete without its template"
}

case_btrfs_snapshot() {
    start_vm btrfs && on node1 qm snapshot "$vmid" early > /dev/null && diverge &&
        on node1 pvesr diverged restore "$(sets node1 .name)" > /dev/null && reads node1 "1 1M 64k" || return
    within 60 on node1 pvesr run "$job" && on node1 qm rollback "$vmid" early > /dev/null && is_intact node1
    ok "diverged data on btrfs keeps the VM's snapshots"
}

case_replica_checksum() {
    start_vm btrfs && corrupt node2 && lab_says "*differs from its source*" on node1 pvesr verify "$job" || return
    within 60 on node1 pvesr run "$job" && is_intact node2 && [ -z "$(sets node2 .name)" ]
    ok "a replica with a wrong checksum is overwritten"
}

case_source_checksum() {
    local remedy="*unreadable blocks on node 'node1'*qm migrate $vmid node2 --online*"
    start_vm btrfs && corrupt node1 || return
    is "$(run node1 pvesr verify "$job")" "${remedy}exit [!0]*" "a wrong checksum of the source is found"
    is "$(on node1 pvesr status)" "$remedy" "the status prints the command"
    within 30 is_finding "$remedy"; ok "and so does the verdict"
    write '-P 1 9M 64k' && within 60 on node1 pvesr run "$job" && reads node2 "1 9M 64k" && is_intact node2; ok "runs continue"
    on node1 qm migrate "$vmid" node2 --online > /dev/null && is_intact node2; ok "the VM migrates to the intact replica"
    within 60 job_has node2 "$job" '.target == "node1"' && within 60 on node2 pvesr run "$job" && is_intact node1
    ok "and its previous disk is repaired"
}

case_own_disk() {
    start_vm btrfs && on node1 ha-manager add "vm:$vmid" --failback 0 && within 60 ha_has_started node1 "$vmid" && corrupt node1 &&
        lab_says "*unreadable blocks*" on node1 pvesr verify "$job" && on node1 ha-manager set "vm:$vmid" --state stopped &&
        within 60 guest_is_nowhere "$vmid" && within 60 on node1 pvesr run "$job" && on node1 ha-manager set "vm:$vmid" --state started || return
    within 90 guest_runs_on "$vmid" node2 && is_intact node2; ok "HA starts the intact replica instead of the VM's damaged disk"
}

case_sync_scattered() {
    guest_create_idle node1 "$vmid" --virtio0 local:0.5,format=raw > /dev/null && disk=$(on node1 pvesm path "local:$vmid/vm-$vmid-disk-0.raw") &&
        on node1 qm start "$vmid" && on node1 pvesr create-local-job "$job" node2 --sync 1 && within 120 job_copied_since node1 "$job" 0 &&
        image_decays node2 "$disk" $((500 << 20)) $((2 << 20)) || return
    is "$(run node1 timeout 120 pvesr verify "$job")" "*differs from its source*exit !(124)" "the verification of a synchronous replica with scattered damage ends"
    within 90 state_is node1 repaired && reads node2 '0 0 500M'; ok "and the replica is repaired"
}

case_failover() {
    start_vm local && on node1 pvesr create-local-job "$vmid-1" node3 --schedule yearly && within 120 job_copied_since node1 "$vmid-1" 0 &&
        on node1 ha-manager add "vm:$vmid" --max-loss 3600 --failback 0 && within 60 ha_has_started node1 "$vmid" &&
        write '-P 1 9M 64k' && within 60 on node1 pvesr run "$job" && damage node2 || return
    soon 30 "*vm:$vmid *node1 -> node3*" "what-if prefers the older, intact replica" on node3 ha-manager what-if --fail node1
    lab power off node1 && within 120 guest_runs_on "$vmid" node3; ok "and so does HA"
    lab power on node1 && within 120 lab_is_whole
}

small=/var/lib/vz/small
for node in node1 node2; do on $node sh -c 'mkdir "$0" && mount -t tmpfs -o size=64m small "$0"' $small || exit; done
on node1 pvesm add dir small --path $small --content images --nodes node1,node2
vmid=100 cases=${*:2}
for name in ${cases:-kept kept_sync kept_btrfs kept_zfs consent space removed disk_moved disk_moved_waits moved_on \
    early_consent export_linked btrfs_snapshot replica_checksum source_checksum own_disk sync_scattered failover}; do
    job=$((++vmid))-0
    "case_$name" || { lab_result 1 "the case '$name'"; on node1 pvesr log "$job" | sed 's/^/# /'; }
done
