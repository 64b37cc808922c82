#!/bin/bash
# Y5 on a target that is mounted with nobarrier: it is reported, and its reboot voids the record of being in sync.
# shellcheck source=tests/lab/replication-sync-lib.sh
. "$(dirname "$0")/replication-sync-lib.sh"
lab_up 3 --storage btrfs

write() { on node1 pvesh create /nodes/node1/qemu/100/monitor --command "qemu-io -d virtio0/virtio-backend \"write -q -P $1 0 64k\"" > /dev/null; }
has_pattern() { on "$1" qemu-io -r -U -f raw -c "read -q -P $2 0 64k" "$path"; }
remount() { on node2 mount -o "remount,$1" /mnt/btrfs; }
is_reported() { job_has node1 100-0 ".\"in-sync\" == 1 and has(\"not-durable\") == $1"; }
stop_flushing() { remount nobarrier && within 60 is_reported true; }
boot_target() { lab power on node2 && within 120 node_has_booted node2 && caught_up node2; }

guest_create_idle node1 100 --virtio0 btrfs:0.03125 > /dev/null && on node1 qm start 100 > /dev/null
path=$(on node1 pvesm path btrfs:100/vm-100-disk-0.raw)
remount nobarrier
is "$(on node1 pvesr create-local-job 100-0 node2 --sync 1 2>&1)" "WARN: writes on node 'node2' are not durable: '/mnt/btrfs' is mounted with nobarrier*" \
    "creating the job warns"
soon 60 "*OK, in sync; the target is not durable: *nobarrier*" "the status reports it" on node1 pvesr status || exit
soon 30 "100-0 node2 *nobarrier" "the verdict reports it" findings node3 replica-durability job node reason
remount barrier
within 30 is_reported false; ok "the report ends with the option"
soon 30 "" "the verdict's too" findings node3 replica-durability
stop_flushing; ok "a change during a session is noticed"

# After two checkpoints no dirty bitmap has the write, which the target then loses.
write 1 && has_pattern node2 1 && sleep 12
daemons stop schedd node1
lab power off node2 && boot_target
on node2 qemu-io -f raw -c 'write -q -P 9 0 64k' "$path"
daemons start schedd node1
within 120 in_sync node1 && has_pattern node2 1; ok "after the target's reboot, a write that it has lost is sent again"

stop_flushing && on node1 qm stop 100 > /dev/null && within 60 in_sync node1; ok "the stopped VM is in sync"
session=$(sync_session node1)
lab power off node2 && boot_target
within 60 in_new_session node1 "$session"; ok "and is synchronized again after a reboot of the target"

on node1 ha-manager add vm:100 --max-loss 0
within 60 ha_has_started node1 100 && stop_flushing && within 60 ha_sees_sync node3; ok "HA sees the replica in sync"
write 2
lab power off node1 && lab power off node2 && boot_target
soon 120 "*accept-loss*" "after a power loss of both nodes, HA asks for consent" on node3 ha-manager explain vm:100
! ha_sees_sync node3 && guest_is_nowhere 100; ok "and does not call the replica in sync"
on node3 ha-manager accept-loss vm:100 > /dev/null
within 120 guest_runs_on 100 node2; ok "with consent the VM starts from it"
