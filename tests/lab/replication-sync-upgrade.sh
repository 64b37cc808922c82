#!/bin/bash
# A target of release 0.3.0 applies a session's copy while the guest's writes wait, so ordinary runs send the bulk before.
# OLD_BUILD is a build directory of that release.
# shellcheck source=tests/lab/replication-sync-lib.sh
. "$(dirname "$0")/replication-sync-lib.sh"
[ -x "${OLD_BUILD:-}/quorate" ] || lab_skip "OLD_BUILD is not set"
lab_use_two_releases
QUORATE_TEST_KEYS='' lab_up 2 --profile steady

disk_sum() { on "$1" md5sum /var/lib/vz/images/100/vm-100-disk-0.raw; }

on node1 touch /var/lib/quorate/upgraded && lab shutdown node1 && lab power on node1 && caught_up node1
guest_create_idle node1 100 --virtio0 local:0.0625,format=raw > /dev/null && on node1 qm start 100 &&
    within 60 on node1 pvesr create-local-job 100-0 node2 --sync 1 --sync-timeout 30 && within 120 in_sync node1
ok "a new source is in sync with an old target" || exit
on node1 pvesr disable 100-0 && within 30 on node1 sh -c '! pgrep -f "[p]vesr run"'
on node1 pvesh create /nodes/node1/qemu/100/monitor --command 'qemu-io -d virtio0/virtio-backend "write -q -f -P 1 0 48M"' > /dev/null
on node1 pvesr enable 100-0
soon 120 "*48.0*MiB that had changed*sent +([0-9.])+([!0-9a-zA-Z])@(bytes|KiB) beside*is in sync" "a run sends the changes of an outage" on node1 pvesr log 100-0
same "$(disk_sum node2)" "$(disk_sum node1)" "the disks are equal"
