#!/bin/bash
# Synchronous replication of a zvol. Power cuts lose the hosts' page caches and ZFS's open transactions: first of the
# target, then of the source, then of both with only the target returning.
# shellcheck source=tests/host/lib.sh
. "$(dirname "$0")/lib.sh"
bed_up 3 --storage zfs

in_sync() { job_has "$1" 100-0 '."in-sync" == 1'; }
ha_sees_sync() { on node3 ha-manager explain vm:100 | grep -q 'that replica is in sync'; }
snapshots_on() { on "$1" zfs list -H -t snapshot -o name | grep -v __replicate; }
reads() { linux_is_up 100 && [ "$(guest_read 100)" = "$1" ]; }

on node1 pvesh set /cluster/options --ha profile=steady,grace=0
linux_create node1 100 zfs hb=/dev/vda --net0 virtio,bridge=vmbr0
on node1 pvesr create-local-job 100-0 node2 --sync 1 && on node1 ha-manager add vm:100 --max-loss 0
linux_is_up 100 && within 900 in_sync node1;     ok "the VM runs, and is in sync" || exit
on node1 qm snapshot 100 first > /dev/null && within 900 in_sync node1
same "$(snapshots_on node2)" tank/vm-100-disk-0@first "a snapshot is on the target when the job is in sync again"

boot=$(guest_boot_id 100)
lab power off node2
linux_continues 100 "$boot" && guest_write 100 alone && within 600 job_has node1 100-0 '."in-sync" == 0'
ok "the target loses power: the VM continues alone"
comes_back node2 && within 1200 in_sync node1;   ok "it is in sync when the target returns" || exit

within 600 ha_sees_sync && guest_write 100 first && lab power off node1
within 900 guest_runs_on 100 node2 && reads first
ok "the source loses power right after a write: the recovered VM has it" || exit
same "$(snapshots_on node2)" tank/vm-100-disk-0@first "and its snapshot"
comes_back node1 && within 1200 in_sync node2;   ok "the job reverses" || exit
same "$(on node1 pvesr diverged list --output-format json)" "[]" "without diverged data"

within 600 ha_sees_sync && guest_write 100 second && lab power off node1 node2
lab power on node1
within 1800 guest_runs_on 100 node1 && reads second
ok "both lose power right after a write, and only the target returns: the recovered VM has it"
same "$(lab history --overlaps)" ""              "the VM never ran twice"
