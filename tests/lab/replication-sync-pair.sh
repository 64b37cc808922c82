#!/bin/bash
# replication-sync-pair.sh BUILD [btrfs|zfs]: a synchronous job on two nodes with a witness, on a storage with snapshots.
# shellcheck source=tests/lab/replication-sync-lib.sh
. "$(dirname "$0")/replication-sync-lib.sh"
storage=${2:-btrfs}
[ "$storage" != zfs ] || command -v zfs-fuse > /dev/null || lab_skip "there is no zfs-fuse"
lab_up 2 --storage "$storage"
directory=${QUORATE_LAB_DIR:-/var/lib/quorate-lab}/$LAB_NAME

snapshots() { # NODE
    if [ "$storage" = zfs ]; then on "$1" zfs list -H -t snapshot -o name; else on "$1" ls -A /mnt/btrfs/images/100; fi |
        sed -n '/__replicate/d; s/.*vm-100-disk-0@//p' | sort | xargs
}
tpm_path() { on "$1" pvesm path "$(on "$1" cat /etc/pve/nodes/node1/qemu-server/100.conf | sed -n 's/^tpmstate0: \([^,]*\).*/\1/p' | head -n 1)"; }
# swtpm's file ends within a sector, which a write through QEMU fills with zeros.
tpm_sum() { on "$1" sh -c 'dd if="$0" bs=512 conv=sync status=none | cksum' "$(tpm_path "$1")"; }

read -r switch _ < "$directory/switch.pid"
witness=(nsenter --target "$switch" --net "$QUORATE_BUILD/quorate-witnessd" --state "$directory/witness")
token=$("${witness[@]}" setup 10.77.0.254)
setpriv --pdeathsig KILL "${witness[@]}" > "$directory/witness.log" 2>&1 < /dev/null &
within 30 on node1 pvecm qdevice setup "$token"; ok "two nodes have a witness" || exit

records_create node1 --virtio0 "$storage:0.03125" --virtio1 "$storage:0.03125" --tpmstate0 "$storage:1,version=v2.0"
on node1 pvesr create-local-job 100-0 node2 --sync 1 --sync-timeout 2 && on node1 ha-manager add vm:100 --max-loss 0
within 120 records_flow && within 60 in_sync node1; ok "the VM runs, and is in sync" || exit

session=$(sync_session node1)
on node1 qm snapshot 100 one > /dev/null && within 60 records_flow; ok "a snapshot"
same "$(sync_session node1) $(snapshots node2)" "$session one" "is on the target at once, in the same session"
on node1 qm snapshot 100 two --vmstate 1 > /dev/null && within 60 records_flow && during 2 in_sync node1; ok "a snapshot with memory"
same "$(sync_session node1) $(tpm_sum node2)" "$session $(tpm_sum node1)" "keeps the session, and its TPM state is copied"
same "$(snapshots node2)" "one two" "both are on the target"
resyncs node1 "one is deleted" on node1 qm delsnapshot 100 two
same "$(snapshots node2)" one "on the target too"
on node1 qm stop 100 > /dev/null && within 60 guest_is_nowhere 100 && within 60 in_sync node1; ok "the stopped VM is in sync"
resyncs node1 "a rollback, and a start" on node1 sh -c 'qm rollback 100 one && qm start 100'

resyncs node1 "the TPM's state changes" on node1 sh -c 'echo changed | dd of="$0" bs=1k seek=400 conv=notrunc' "$(tpm_path node1)"
on node2 grep -q changed "$(tpm_path node2)"; ok "and is copied"

lab power off node2
within 60 out_of_sync node1 && within 60 records_flow; ok "the target loses power: the VM continues alone"
lab power on node2
within 120 in_sync node1 && within 60 ha_sees_sync node2; ok "it is in sync when the target returns"

boots=$(records_boots)
lab power off node1
within 120 records_have_booted "$boots" && guest_runs_on 100 node2; ok "the source loses power: the VM is recovered"
same "$(records_verdict)" complete "with every record that it had reported"
lab power on node1
within 120 in_sync node2; ok "the job reverses"
same "$(snapshots node1)$(on node1 pvesr diverged list --output-format json)" "one[]" "with the snapshot, and without diverged data"
resyncs node1 "the VM migrates back" on node2 qm migrate 100 node1 --online
echo "# in sync $took_ms ms after the migration"
same "$(lab history --overlaps 100)" "" "it never ran twice"
