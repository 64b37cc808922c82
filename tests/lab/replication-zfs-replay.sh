#!/bin/bash
# A target goes down just after the last write to a replica that is a file on ZFS. ZFS then replays that write from its intent log,
# which gives the file a later modification time. The replica must not count as modified.
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
command -v zfs-fuse > /dev/null || lab_skip "there is no zfs-fuse"
lab_up 2 --storage zfs

write() { on node1 qm monitor "$id" "qemu-io -d virtio0/virtio-backend \"write -q -f -P $1 0 64k\"" > /dev/null; }
in_sync() { job_has node1 "$id-0" '."in-sync" == 1'; }
record_has() { on node2 cat "/var/lib/quorate/replica/$id/$id-0.json" | holds "$1"; }
# The next transaction group is then seconds away.
commit_pool() { on node2 zfs set "test:time=$(now_ms)" tank; }
cut_target() { lab power off node2 && sleep 2 && lab power on node2 && within 120 node_has_booted node2 && caught_up node2 node1; }
set_aside() { cat "${QUORATE_LAB_DIR:-/var/lib/quorate-lab}/$LAB_NAME"/nodes/node2/disk/var-log/quorate/*.log | grep "VM $id: .*not overwritten"; }

id=100
guest_create_idle node1 $id --virtio0 zfs:0.01 > /dev/null && on node1 qm start $id > /dev/null &&
    on node1 pvesr create-local-job $id-0 node2 --sync 1 --sync-timeout 30 > /dev/null && within 90 in_sync &&
    within 60 on node2 sh -c 'zfs list -t snapshot | grep -v "_[01]__" | grep __replicate' && write 1
ok "a VM on ZFS is in sync" || exit
commit_pool && write 2 && on node1 qm stop $id > /dev/null && within 60 record_has '."in-session" | not' && cut_target
ok "its target loses power when the session has ended"
on node1 qm start $id > /dev/null && within 90 record_has '."in-session"' && within 90 in_sync; ok "the VM starts and gets in sync"
same "$(set_aside)" "" "without setting the replica aside"
on node1 qm stop $id > /dev/null

id=101
for node in node1 node2; do on $node zfs create tank/files; done
on node1 pvesm add dir files --path /mnt/zfs/tank/files --content images &&
    guest_create_idle node1 $id --virtio0 files:0.01,format=raw > /dev/null && on node1 qm start $id > /dev/null && write 1 &&
    on node1 pvesr create-local-job $id-0 node2 --schedule yearly > /dev/null && within 90 job_copied_since node1 $id-0 0 && jobs_rest node1
ok "a VM in a directory on ZFS has a scheduled replica" || exit
write 2 && commit_pool && on node1 pvesr run $id-0 > /dev/null && cut_target; ok "its target loses power after a run"
within 90 on node1 pvesr run $id-0; ok "the next run succeeds"
same "$(set_aside)" "" "without setting the replica aside"
on node1 qm stop $id > /dev/null
