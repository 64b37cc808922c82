#!/bin/bash
# A VM with a synchronous job loses its node while it writes, and runs on the replica with every write that it had
# reported. replication-sync.sh has the other cases.
# shellcheck source=tests/lab/replication-sync-lib.sh
. "$(dirname "$0")/replication-sync-lib.sh"
lab_needs guest
lab_up 3

records_create node1 --virtio0 local:1,format=raw,cache=none --virtio1 local:1,format=qcow2 &&
    on node1 pvesr create-local-job 100-0 node2 --sync 1 --sync-timeout 30 > /dev/null && within 60 in_sync node1
ok "a stopped VM gets a synchronous job" || exit
session=$(sync_session node1)
on node1 ha-manager add vm:100 --max-loss 0 && within 120 records_flow && within 60 in_new_session node1 "$session"
ok "the VM starts, writes and is in sync" || exit
within 60 ha_sees_sync node3 && within 60 records_flow; ok "HA knows that"

edited_byte() { on node2 od -An -tu1 -j 900M -N 1 "$replica" | xargs; }
is_repaired() { [ "$(edited_byte)" = 0 ] && in_new_session node1 "$session" && ha_sees_sync node3; }
replica=/var/lib/vz/images/100/vm-100-disk-0.raw session=$(sync_session node1)
if [ -d /proc/sys/fs/fanotify ]; then
    on node2 sh -c "printf B | dd of=$replica bs=1M seek=900 conv=notrunc status=none" && within 90 is_repaired &&
        within 60 records_flow
    ok "another program's write to the replica is noticed and repaired"
else
    lab_result 0 "another program's write # SKIP optional: this kernel has no fanotify"
fi

boots=$(records_boots)
lab power off node1
within 180 records_have_booted "$boots" && guest_runs_on 100 node2; ok "after a power cut it runs on the replica"
same "$(records_verdict)" complete "with every record that it had reported"
soon 30 "*which was in sync: no write is lost*" "HA reports that" on node2 ha-manager explain vm:100
same "$(lab history --overlaps)" "" "it never ran twice"
